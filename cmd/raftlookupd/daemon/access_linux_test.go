package daemon

import (
	"io/fs"
	"syscall"
	"testing"
)

func TestShortageOfDescriptorsDecidesNothing(t *testing.T) {
	for _, before := range []error{nil, fs.ErrInvalid} {
		f := accessFile{path: "auth"}
		f.recordReload(before)
		if f.recordReload(&fs.PathError{Err: syscall.EMFILE}); f.isRejected != (before != nil) {
			t.Errorf("after %v, the file counts as rejected: %t", before, f.isRejected)
		}
	}
}
