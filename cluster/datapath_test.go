package cluster

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
)

// A replica does not start if it cannot store the number of the start, because two starts would have the same number.
func TestStartThatCannotBeWrittenDown(t *testing.T) {
	for _, file := range []string{storage.IdentityFile, storage.StartsFile} {
		runInBubble(t, file, func(t *testing.T) {
			dir := storagetest.New(t)
			if err := os.Mkdir(filepath.Join(dir, file+".tmp"), 0o755); err != nil {
				t.Fatal(err)
			}
			r, err := openListening(t, configAt(t, dir))
			if err == nil {
				_ = r.Close()
				t.Fatal("it has started")
			}
			checkDataError(t, err, dir, "cannot write "+file)
		})
	}
}
