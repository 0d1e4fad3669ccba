package reach

import (
	"errors"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// An nsqd on a replica's machine connects from 127.0.0.1 whichever address it listens on, and another nsqd may have
// the same ports at 127.0.0.1.
func TestWhereAnNsqdIsCalled(t *testing.T) {
	for _, c := range []struct{ source, broadcast, want string }{
		{"192.0.2.1", "192.0.2.1", "192.0.2.1"},
		{"127.0.0.1", "127.0.0.1", "127.0.0.1"},
		{"127.0.0.1", "127.0.0.2", "127.0.0.2"},
		{"::1", "127.0.0.1", "127.0.0.1"},
		{"192.0.2.1", "127.0.0.1", ""},
		{"192.0.2.1", "192.0.2.2", ""},
	} {
		s := Session{
			SawStranger: new(atomic.Bool),
			Nsqd:        fsm.ProducerInfo{BroadcastAddress: c.broadcast},
			Source:      netip.MustParseAddr(c.source),
		}
		s.SawStranger.Store(true) // This keeps it from probing the source.
		got, err := Rule{}.locate(t.Context(), s)
		if want, _ := netip.ParseAddr(c.want); got != want || errors.Is(err, ErrElsewhere) == want.IsValid() {
			t.Errorf("%s, connected from %s, is called at %s with error %v, want %q",
				c.broadcast, c.source, got, err, c.want)
		}
	}
}
