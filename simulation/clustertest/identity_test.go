package clustertest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// awaitProblem waits until the replica reports a problem whose text and advice contain all parts.
func (w *world) awaitProblem(r replica, parts ...string) {
	w.awaitStatus(r, fmt.Sprintf("a problem with %q", parts), func(s api.Status) bool {
		return slices.ContainsFunc(s.Findings, func(f api.Finding) bool {
			return f.Severity == api.Problem && containsAll(f.What+f.Do, parts...)
		})
	})
}

// awaitAllWell waits until the replicas form one healthy cluster, and report nothing.
func (w *world) awaitAllWell(c cluster) {
	w.AwaitWithin(time.Minute, "the cluster is healthy", c.Healthy)
	for _, r := range c {
		w.awaitStatus(r, "all is well", func(s api.Status) bool { return s.Summary.Title == "All is well" })
	}
}

// reset restarts a replica with an empty data path.
func (w *world) reset(r replica) {
	w.Must(r.Stop())
	r.Wipe()
	w.launch(r)
}

// checkClones clones three machines from an image in which a replica has run with imageFlags. Each clone
// must report that with the given advice, and the clones must form a cluster once all have been reset.
func (w *world) checkClones(imageFlags, cloneFlags []string, advice string) {
	image := w.AddReplica("image", imageFlags...)
	w.launch(image)
	time.Sleep(time.Second)
	w.Must(image.Stop())
	var c cluster
	for _, name := range []string{"r1", "r2", "r3"} {
		r := w.AddReplica(name, append(slices.Clone(cloneFlags), "-bootstrap-expect=3")...)
		r.RestoreData(image.CopyData())
		c = append(c, r)
	}
	w.launch(c...)
	for _, r := range c {
		w.awaitProblem(r, "several machines run the same replica", advice, "cd "+r.DataPath())
	}
	w.checkError(join(c[1], "r1"), "copies of the data path")
	for _, r := range slices.Backward(c) {
		w.reset(r)
		time.Sleep(8 * time.Second)
	}
	w.awaitAllWell(c)
}

func TestMachinesClonedFromAnImage(t *testing.T) {
	const imports = "run lookupctl --addr KEPT import --from OTHER1,OTHER2, " +
		"which omits topics that it may not read without a token; only once KEPT has all topics"
	inPlainAndTLS(t, func(w *world, flags ...string) { w.checkClones(nil, append(flags, "-join=r1,r2,r3"), imports) })
	t.Run("one join address", func(t *testing.T) {
		simulate(t, func(w *world) { w.checkClones(nil, []string{"-join=r1"}, imports) })
	})
	t.Run("image without a cluster", func(t *testing.T) {
		simulate(t, func(w *world) {
			w.checkClones([]string{"-bootstrap-expect=3"}, []string{"-join=r1,r2,r3"}, "original machine; stop every")
		})
	})
}

// startAround starts r1 with the given flags but without -join, and r2 and r3 with r1 as their -join.
func (w *world) startAround(expect string, flags ...string) cluster {
	c := cluster{w.AddReplica("r1", append(slices.Clone(flags), expect)...)}
	for _, name := range []string{"r2", "r3"} {
		c = append(c, w.AddReplica(name, append(slices.Clone(flags), "-bootstrap-expect=3", "-join=r1")...))
	}
	return w.form(c)
}

func TestFounderThatFormsASecondClusterReportsTheFirst(t *testing.T) {
	inPlainAndTLS(t, func(w *world, flags ...string) {
		c := w.startAround("-bootstrap-expect=1", flags...)
		w.reset(c[0])
		w.awaitProblem(c[0], "another cluster keeps contacting r1", "expects r1", "lookupctl join 10.")
		w.Must(join(c[0], "r2"))
		w.AwaitWithin(time.Minute, "the cluster is healthy", c.Healthy)
		w.restart(c[0], "-join=r2")
		w.awaitAllWell(c)
	})
}

func TestResetReplicaWithoutJoinRejoins(t *testing.T) {
	inPlainAndTLS(t, func(w *world, flags ...string) {
		c := w.startAround("-bootstrap-expect=3", flags...)
		w.reset(c[0])
		w.AwaitWithin(time.Minute, "the cluster is healthy", c.Healthy)

		c[0].Flags = append(c[0].Flags, "-join=r1")
		w.reset(c[0])
		w.awaitAllWell(c)
	})
}

// A new replica at a dead member's address stays out of that member's cluster if it has another name,
// or if its -join leads to other replicas.
func TestHeirOfAnAddressStaysOut(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startAround("-bootstrap-expect=3")
		w.launch(w.AddReplica("elsewhere", "-bootstrap-expect=3"))
		for _, flag := range []string{"-name=other", "-join=elsewhere"} {
			w.Must(c[0].Stop())
			c[0].Wipe()
			w.Must(c[0].Start(flag))
			time.Sleep(45 * time.Second)
			if s := w.status(c[0]); s.ClusterID != "" {
				w.Errorf("with %s, the replica has joined the cluster", flag)
			}
		}
	})
}
