package gate

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
	"github.com/raftlookupd/raftlookupd/internal/logging"
)

const firstAcceptDelay, maxAcceptDelay = 5 * time.Millisecond, time.Second

// Retry returns a listener whose Accept waits out temporary errors, such as a shortage of file
// descriptors, with exponential backoff. It logs them once a minute under the name of the port.
func Retry(l net.Listener, name string, log *slog.Logger) net.Listener {
	r := &retrying{Listener: l, name: name, log: log}
	r.open, r.stop = context.WithCancel(context.Background())
	return r
}

type retrying struct {
	net.Listener
	name    string
	log     *slog.Logger
	repeats logging.Repeats
	open    context.Context
	stop    context.CancelFunc
}

// Accept implements net.Listener.
func (l *retrying) Accept() (net.Conn, error) {
	for delay := firstAcceptDelay; ; delay = min(2*delay, maxAcceptDelay) {
		c, err := l.Listener.Accept()
		var t interface{ Temporary() bool }
		if temporary := errors.As(err, &t) && t.Temporary(); !temporary && !platform.IsShortage(err) {
			return c, err
		}
		if left, ok := l.repeats.Pass(time.Now(), ""); ok {
			l.log.Warn(l.name+": accept failed, retrying", "error", err, "left_out", left)
		}
		if !await.Sleep(l.open, delay) {
			return nil, net.ErrClosed
		}
	}
}

// Close implements net.Listener.
func (l *retrying) Close() error {
	l.stop()
	return l.Listener.Close()
}
