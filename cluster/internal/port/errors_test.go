package port

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestErrorClassification(t *testing.T) {
	for _, c := range []struct {
		err              error
		absent, rejected bool
	}{
		{nil, false, false},
		{syscall.EHOSTUNREACH, false, false},
		{errors.New("timeout"), false, false},
		{fmt.Errorf("dial: %w", handshakeReply{Reason: "no", Misdirected: true}.err()), true, true},
		{fmt.Errorf("dial: %w", handshakeReply{Reason: "no"}.err()), false, true},
		{fmt.Errorf("dial: %w", handshakeReply{Reason: "old", History: true}.err()), false, true},
	} {
		if absent, rejected := isAbsentAt(c.err), IsRejected(c.err); absent != c.absent || rejected != c.rejected {
			t.Errorf("%v: absent is %v, rejected is %v", c.err, absent, rejected)
		}
		if why := FailureOf(c.err).Why; why != diag.Silent {
			t.Errorf("%v: the reason is %s", c.err, why)
		}
	}
}

// Only a replica that hangs up is suspected of requiring TLS.
func TestTimeoutIsNoHangUp(t *testing.T) {
	for err, want := range map[error]bool{
		io.EOF:                   true,
		os.ErrDeadlineExceeded:   false,
		context.DeadlineExceeded: false,
	} {
		if errors.Is(hungUp(err), errHungUp) != want {
			t.Errorf("%v: want %v", err, want)
		}
	}
}
