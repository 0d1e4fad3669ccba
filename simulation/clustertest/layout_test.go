package clustertest

import (
	"net/http"
	"slices"
	"testing"
	"time"
)

// learningTime is more than a replica needs to learn how its nsqds connect.
const learningTime = 70 * time.Second

// The last replica's registry shows each nsqd with one session, as it would behind a load balancer.
func TestLastReplicaToStopRemembersSharingItsNsqds(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		sessions := w.connectToAll(c, 1, "REGISTER orders")
		time.Sleep(learningTime)
		for i, r := range c[:2] {
			disconnect(sessions[i])
			w.agree(c[i:])
			w.stop(r)
		}
		last := c[2]
		w.stop(last)
		w.Must(last.Start())
		w.connect(last, 1, "REGISTER orders")
		time.Sleep(25 * time.Second)
		w.keepConn(last).get("/readyz?for=lookups", http.StatusOK)
	})
}

// An nsqd that comes to a replica that has just started looks like one that connects to every replica.
func TestRestartedReplicaRemembersItsPartialView(t *testing.T) {
	for name, shared := range map[string]bool{"shared address": true, "separate addresses": false} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.AddCluster("r", 3)
				if shared {
					for _, r := range c {
						r.Flags = append(r.Flags, "-broadcast-address=balancer",
							"-cluster-advertise-address="+r.Name(), "-gossip-advertise-address="+r.Name())
					}
				}
				w.form(c)
				if !shared {
					w.connect(c[1], 1, "REGISTER orders")
				}
				time.Sleep(learningTime)
				for _, r := range slices.Backward(c) {
					r.Kill()
				}
				w.Must(c[0].Start())
				w.connect(c[0], 1, "REGISTER orders")
				time.Sleep(25 * time.Second)
				w.keepConn(c[0]).get("/readyz?for=lookups", http.StatusServiceUnavailable)
			})
		})
	}
}

// Gossip still lists the replaced machine, which had the same broadcast address, as replicas behind a balancer do.
func TestReplacementDoesNotShareItsPredecessorsAddress(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		w.connectToAll(c[:2], 1, "REGISTER orders")
		replaced := c[2]
		replaced.PowerCut()
		replaced.Wipe()
		replaced.Move()
		w.Must(replaced.Start())
		w.connect(replaced, 1, "REGISTER orders")
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			if state, _ := replaced.Inspect(); state.PartialView {
				w.Fatalf("%s takes its view for partial", replaced)
			}
		}
	})
}
