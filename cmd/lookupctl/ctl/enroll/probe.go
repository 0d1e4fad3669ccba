package enroll

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// test proves that the nsqd reaches every live replica at that replica's own address. The sessions that
// it had before do not, because a session does not say which address was dialed, and may be half-open.
func (e *enrollment) test(ctx context.Context, probes []string, before []api.Session) error {
	if len(probes) == 0 {
		return nil
	}
	if err := e.set(ctx, slices.Concat(e.all, probes)); err != nil {
		return err
	}
	isNew := func(s api.Session) bool { return !slices.Contains(before, s) }
	// A probe adds a session. A new one that is alone is a reconnect, perhaps through an old address.
	hasProbe := func(live []api.Session) bool { return len(live) > 1 && slices.ContainsFunc(live, isNew) }
	return e.wait(ctx, func(c connections) (bool, error) {
		info, err := e.Nsqds.Info(ctx, e.Node)
		switch {
		case err != nil:
			return false, err
		case info.StartTime != e.info.StartTime: // All its sessions are new, so they prove nothing.
			return true, fmt.Errorf("nsqd %s has restarted, so its old addresses were kept; "+
				"try again, and if that fails, %w", e.Node, ErrNotConnected)
		}
		err = e.checkConnected(c, hasProbe)
		return err == nil, err
	})
}

// probes returns another spelling of each live replica's address, such as lookup1:04160. nsqd dials
// every new spelling, and so tries an address without closing anything.
func (e *enrollment) probes(sessions []api.Session) (probes []string) {
	// Only its remote address tells a new session from an old one.
	canTell := slices.ContainsFunc(sessions, func(s api.Session) bool { return s.RemoteAddress != "" })
	if e.Keep || !canTell {
		return nil
	}
	for _, r := range e.Replicas {
		probe, port := r.TCP, strings.LastIndex(r.TCP, ":")+1
		for slices.Contains(e.all, probe) { // A run that was killed leaves its probes behind.
			probe = probe[:port] + "0" + probe[port:]
		}
		if r.Alive {
			probes = append(probes, probe)
		}
	}
	return probes
}
