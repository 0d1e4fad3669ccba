package cluster

import (
	"errors"
	"os"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/testkit/eventually"
	"github.com/raftlookupd/raftlookupd/internal/testkit/trees"
)

// replaceData replaces the data path of the i-th replica by a copy. The replica must be stopped.
func (c *testCluster) replaceData(i int, copied string) {
	c.t.Helper()
	dir := c.dataPath(i)
	if err := os.RemoveAll(dir); err != nil {
		c.t.Fatal(err)
	}
	if err := os.CopyFS(dir, os.DirFS(copied)); err != nil {
		c.t.Fatal(err)
	}
}

// copyPath copies the data path of the i-th replica.
func (c *testCluster) copyPath(i int) string {
	return trees.Copy(c.t, c.dataPath(i))
}

// checkRefused opens the i-th replica. It must end with an error of one line that contains all parts.
func (c *testCluster) checkRefused(i int, parts ...string) {
	c.t.Helper()
	c.checkEndsRefused(i, c.dataPath(i), parts...)
}

func (c *testCluster) checkEndsRefused(i int, dir string, parts ...string) {
	c.t.Helper()
	r, err := c.tryOpen(i, dir)
	if err == nil {
		defer func() { _ = r.Close() }()
		select {
		case err = <-r.Failed():
		case <-time.After(eventually.Soon):
			c.t.Fatal("the copy goes on")
		}
	}
	for _, part := range append(parts, "refused by its cluster", "data path") {
		if !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "\n") {
			c.t.Errorf("it does not say %q on one line: %v", part, err)
		}
	}
}

// tryOpen opens the i-th replica as start does, on any data path.
func (c *testCluster) tryOpen(i int, dir string) (*Replica, error) {
	cfg := c.config(i, dir)
	if c.alter != nil {
		c.alter(i, &cfg)
	}
	return openListening(c.t, cfg)
}

// awaitKnownStart waits until the other replicas know the present start of a replica.
func (c *testCluster) awaitKnownStart(of *Replica, by ...*Replica) {
	c.t.Helper()
	for _, r := range by {
		eventually.True(c.t, eventually.Soon, "the start is known", func() error {
			if known := r.peers.Get(of.ID()); known.Start != of.self.start.starts.NewestStart() {
				return errors.New("it is not")
			}
			return nil
		})
	}
}
