package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/raftlookupd/raftlookupd/e2e/internal/raftlog"
	"github.com/raftlookupd/raftlookupd/simulation/storeddata"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// scenarios holds the ways in which a release leaves data behind. Each fills one directory of the archive.
var scenarios = []struct {
	name     string
	replicas int
	onlyFor  string
	play     func(*cluster) error
}{
	{"stopped", 1, "", stopped},
	{"killed", 3, "", killed},
	{"snapshot", 1, "", snapshot},
	{"hole", 3, "v0.1.0", hole},
}

// steps runs each function in turn, until one fails.
func steps(all ...func() error) error {
	for _, step := range all {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func stopped(c *cluster) error {
	return steps(c.startAll, c.fill, c.saveFiles, func() error { return c.finish(syscall.SIGTERM) })
}

func killed(c *cluster) error {
	return steps(c.startAll, c.fill, c.shareNsqds, func() error { return c.finish(os.Kill) })
}

// snapshot leaves a snapshot that holds nearly everything, and a few entries after it.
func snapshot(c *cluster) error {
	r := c.replicas[0]
	return steps(c.expireEphemeralTopic, c.startAll, c.fill,
		func() error { return c.stop(syscall.SIGTERM) },
		// Recovery is the only way to get a snapshot without thousands of entries.
		func() error { return run(c.program, "recover", "-data-path", r.dataPath, "-yes") },
		c.startAll,
		func() error { return r.post("/channel/create?topic=orders&channel=after-the-snapshot") },
		func() error { return c.finish(syscall.SIGTERM) })
}

// hole lets r3 catch up from a snapshot. 0.1.0 keeps the entries that it had before, so its log has a hole.
func hole(c *cluster) error {
	const entries = 21000 // more than a leader keeps behind its snapshot
	stay, away := c.replicas[:2], c.replicas[2:]
	hasSnapshots := func(replicas []*replica) error {
		for _, r := range replicas {
			if found, _ := filepath.Glob(filepath.Join(r.dataPath, "snapshots", "*[0-9]")); len(found) == 0 {
				return fmt.Errorf("%s has no snapshot", r.name)
			}
		}
		return nil
	}
	return steps(c.startAll, c.fill,
		func() error { return c.stop(syscall.SIGTERM) },
		func() error { return raftlog.Lengthen(entries, stay[0].dataPath, stay[1].dataPath) },
		func() error { return c.start(stay) },
		func() error { return await(func() error { return hasSnapshots(stay) }) },
		func() error { return c.start(away) },
		func() error { return hasSnapshots(away) },
		func() error { return stay[0].post("/channel/create?topic=orders&channel=after-the-hole") },
		func() error { return c.finish(syscall.SIGTERM) })
}

func (c *cluster) startAll() error { return c.start(c.replicas) }

// connect plays an nsqd that sends the given commands.
func (r *replica) connect(name string, commands ...string) (*nsqdconn.Conn, error) {
	conn, err := nsqdconn.Open(r.tcp)
	if err != nil {
		return nil, err
	}
	_, err = conn.Identify(nsqdconn.Identity(name, 4150, 4151))
	for _, line := range commands {
		err = errors.Join(err, conn.ExpectOK(line))
	}
	return conn, err
}

// fill gives the registry every kind of content that the release has. The nsqds web1 and web2 stay connected.
func (c *cluster) fill() error {
	first, last := c.replicas[0], c.replicas[len(c.replicas)-1]
	web1, err1 := first.connect("web1", "REGISTER orders billing", "REGISTER orders archive", "REGISTER clicks")
	web2, err2 := last.connect("web2", "REGISTER orders billing", "REGISTER clicks tail#ephemeral",
		"REGISTER dropped", "UNREGISTER dropped")
	gone, err3 := first.connect("gone", "REGISTER idle waiting")
	c.nsqds = append(c.nsqds, web1, web2)
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	changes := []string{
		"/topic/create?topic=empty",
		"/channel/create?topic=orders&channel=declared",
		"/channel/create?topic=declared%23ephemeral&channel=durable",
		"/channel/create?topic=deleted&channel=one",
		"/channel/create?topic=deleted&channel=two",
		"/topic/delete?topic=deleted",
		"/topic/tombstone?topic=clicks&node=web1:4151",
	}
	if c.isAtLeast(0, 2) {
		changes = append(changes, "/producer/drain?node=web2:4151&reason=old+disk")
	}
	if c.isAtLeast(1, 5) {
		// The pause stays recorded, because these replicas call no nsqd.
		changes = append(changes, "/topic/record-pause?topic=orders&id=frozen&node=web1:4151")
	}
	if err := errors.Join(gone.Close(), first.post(changes...)); err != nil {
		return err
	}
	return await(func() error {
		var idle struct{ Producers []any }
		err := first.request(http.MethodGet, "/lookup?topic=idle", &idle)
		if err == nil && len(idle.Producers) > 0 {
			err = errors.New("a disconnected nsqd is still listed")
		}
		return err
	})
}

// shareNsqds connects web1 and web2 to every replica, and waits until each has stored that layout, as it does
// since 1.5.0.
func (c *cluster) shareNsqds() error {
	if !c.isAtLeast(1, 5) {
		return nil
	}
	for name, others := range map[string][]*replica{"web1": c.replicas[1:], "web2": c.replicas[:len(c.replicas)-1]} {
		for _, r := range others {
			conn, err := r.connect(name, "REGISTER orders billing")
			if err != nil {
				return err
			}
			c.nsqds = append(c.nsqds, conn)
		}
	}
	return await(func() error {
		for _, r := range c.replicas {
			layout, err := storeddata.Layout(os.DirFS(r.dataPath))
			if layout != "shared" {
				return errors.Join(err, fmt.Errorf("%s has stored the layout %q", r.name, layout))
			}
		}
		return nil
	})
}

// expireEphemeralTopic makes the leader prune a topic, which the history marks since 1.0.0.
func (c *cluster) expireEphemeralTopic() error {
	if !c.isAtLeast(1, 0) {
		return nil
	}
	const topic = "expired#ephemeral"
	r := c.replicas[0]
	if err := c.start(c.replicas, "-replica-grace=4s", "-isolation-timeout=3s"); err != nil {
		return err
	}
	conn, err := r.connect("brief", "REGISTER "+topic)
	if err != nil {
		return err
	}
	isListed := func(want bool) error {
		return await(func() error {
			var listing struct{ Topics []string }
			err := r.request(http.MethodGet, "/topics", &listing)
			if err == nil && slices.Contains(listing.Topics, topic) != want {
				err = fmt.Errorf("the topics are still %q", listing.Topics)
			}
			return err
		})
	}
	return errors.Join(isListed(true), conn.Close(), isListed(false), c.stop(syscall.SIGTERM))
}

// saveFiles lets lookupctl write a backup, and the state file of enroll.
func (c *cluster) saveFiles() error {
	if err := c.lookupctl("snapshot", "save", filepath.Join(c.dir, "backup.snap")); err != nil || !c.isAtLeast(0, 5) {
		return err
	}
	err := await(func() error {
		_, err := os.Stat(filepath.Join(c.replicas[0].dataPath, "backup.json"))
		return err
	})
	if err != nil || !c.isAtLeast(1, 0) {
		return err
	}
	// The command fails, because the nsqds have no HTTP API, but records the replicas first.
	state := filepath.Join(c.dir, "enroll-state")
	failure := c.lookupctl("enroll", "--all", "--state-file", state)
	if _, err := os.Stat(state); err != nil {
		return errors.Join(err, failure)
	}
	return nil
}
