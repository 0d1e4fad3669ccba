package clustertest

import (
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

func TestReinstalledReplicaJoinsIfNothingIsLost(t *testing.T) {
	inPlainAndTLS(t, func(w *world, flags ...string) {
		c := w.startAround("-bootstrap-expect=1", flags...)
		w.awaitWarning(time.Minute, c[1], diag.NoJoin, "r1")
		w.startNsqd("shared", c...).Create("orders", "billing")
		w.startNsqd("sole", c[0]).Create("orders", "audit")
		w.agree(c)
		w.reset(c[0])
		time.Sleep(30 * time.Second) // An nsqd reconnects at its second ping.
		w.awaitNsqd(c[0], "shared")
		w.awaitNsqd(c[0], "sole")
		w.awaitProblem(c[0], "another cluster keeps contacting r1", "lookupctl join 10.")

		// Each rejection changes nothing, and its command removes the obstacle.
		own := w.status(c[0]).ClusterID
		rejects := func(lacks string) {
			_, err := c[0].Lookupctl("join", "r2")
			w.checkError(err, "nothing was changed", "lacks: "+lacks)
			if s := w.status(c[0]); s.ClusterID != own || !s.Ready {
				w.Fatalf("after the rejection, r1 has the status %+v", s)
			}
			_, command, _ := strings.Cut(err.Error(), "repeat join: lookupctl ")
			_, err = w.Lookupctl(w.Operator, strings.Fields(command)...)
			w.Must(err)
		}
		w.Must(c[0].Post("/channel/create?topic=orders&channel=late"))
		rejects("channel late of orders")
		_, err := c[0].Lookupctl("drain", "shared")
		w.Must(err)
		rejects("the drain of ")
		stranger := w.startNsqd("staging", c[0])
		_, err = c[0].Lookupctl("join", "r2")
		w.checkError(err, "lacks: the nsqd ", "enroll --keep")
		stranger.SetLookupds(c.TCPAddresses()...)
		w.awaitNsqd(c[1], "staging")

		_, err = c[0].Lookupctl("join", "r2")
		w.Must(err)
		w.AwaitWithin(time.Minute, "the cluster is healthy", c.Healthy)
		w.awaitNsqd(c[1], "sole")
		if got, err := c[0].Lookupctl("channels", "orders"); err != nil || got != "audit\nbilling\nlate\n" {
			w.Errorf("r1 has the channels %q, error %v", got, err)
		}
	})
}
