package nsqds

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// test has the nsqd dial each live replica's own address, and waits for a further session. Existing sessions
// may use another address, or be half-open. A network outage during the test can let a bad address pass.
func (e *reconfiguration) test(ctx context.Context, before []api.Session) error {
	probes := e.probes(before)
	if len(probes) == 0 {
		return nil
	}
	isUnwanted := func(address string) bool { return slices.Contains(e.unwanted, address) }
	isNew := func(s api.Session) bool { return !slices.Contains(before, s) }
	// A probe adds a session. A new one that is alone is a reconnect, perhaps through an old address.
	hasProbe := func(live []api.Session) bool { return len(live) > 1 && slices.ContainsFunc(live, isNew) }
	return e.wait(ctx, func(c connections) (bool, error) {
		if err := e.refresh(ctx); err != nil {
			return false, err
		}
		info, err := e.Nsqds.Info(ctx, e.Node)
		switch {
		case err != nil:
			return false, err
		case info.StartTime != e.info.StartTime: // All its sessions are new, so they prove nothing.
			return true, fmt.Errorf("nsqd %s %w, and has the addresses of its flags; "+
				"try again, and if that fails, %w", e.Node, errRestarted, ErrNotConnected)
		case !slices.ContainsFunc(e.After, isUnwanted): // Another run has done the removal.
			return true, nil
		}
		// Each poll adds any missing probes for the next, because a run that fails removes everyone's.
		if err := e.set(ctx, union(e.After, probes)); err != nil {
			return true, err
		}
		err = e.checkConnected(c, hasProbe)
		return err == nil, err
	})
}

// probes returns another spelling of each live replica's address, such as lookup1:04160. nsqd dials
// every new spelling, and so tries an address without closing anything.
func (e *reconfiguration) probes(sessions []api.Session) (probes []string) {
	// Only its remote address tells a new session from an old one.
	canTell := slices.ContainsFunc(sessions, func(s api.Session) bool { return s.RemoteAddress != "" })
	if e.Keep || !canTell {
		return nil
	}
	for _, r := range e.Replicas {
		// Another run's probe may be connected already, even if it is no longer listed. Its session raises
		// this count, and so changes the spelling.
		zeros := len(sessionsAt(r.Name, sessions))
		for slices.Contains(e.all, withZeros(r.TCP, zeros)) {
			zeros++
		}
		if r.Alive {
			probes = append(probes, withZeros(r.TCP, zeros))
		}
	}
	return probes
}

// withoutProbes omits the probes of all runs. Unlike an address that the user wrote with a leading zero,
// a probe is listed beside its plain spelling.
func withoutProbes(addresses []string) []string {
	return slices.DeleteFunc(slices.Clone(addresses), func(address string) bool {
		plain := withZeros(address, 0)
		return address != plain && slices.Contains(addresses, plain)
	})
}

// withZeros spells the port of an address with that many leading zeros.
func withZeros(address string, zeros int) string {
	port := strings.LastIndex(address, ":") + 1
	return address[:port] + strings.Repeat("0", zeros) + strings.TrimLeft(address[port:], "0")
}
