package e2e

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"
)

// TestDashboardPicture draws the picture of docs/monitoring.md from three minutes of a cluster:
// nsqds come, one of them goes, and the leader is killed and started again. The queries are tested
// elsewhere, so this runs only with E2E_UPDATE=1.
func TestDashboardPicture(t *testing.T) {
	if os.Getenv(updateWalk) != "1" {
		t.Skipf("%s=1 draws the picture", updateWalk)
	}
	c := lookups(t)
	c.form(t, certificate(t, 90)...)
	p := startPrometheus(t, c)
	leader, consume := c.settle(t), c.consumers()
	var nsqds []*client
	queue := func() {
		first, topic := len(nsqds)%3, fmt.Sprintf("queue%d", len(nsqds))
		addresses := slices.Concat(c.tcp()[first:], c.tcp()[:first])
		nsqds = append(nsqds, startClient(t, topic, addresses, "orders archive", "orders mail",
			"payments archive", topic+" archive", topic+" mail"))
	}
	queue()
	throughout(t, 25*time.Second, consume) // until rates are known, and nothing of the start is in them
	start := time.Now()
	for range 8 {
		queue()
		throughout(t, 5*time.Second, consume)
	}
	nsqds[0].stop()
	for range 10 {
		refused(t, leader.lookupd)
		throughout(t, 2*time.Second, consume)
	}
	throughout(t, 20*time.Second, consume)
	leader.Kill()
	throughout(t, 40*time.Second, consume)
	leader.launch(t)
	throughout(t, time.Minute, consume)

	d := p.fillsDashboard(t, start)
	if err := os.WriteFile("../docs/images/dashboard.svg", []byte(d.Draw()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// consumers returns a check that asks every replica as consumers do, and now and then adds and
// removes a channel. It never fails, because a replica may just be killed.
func (c *cluster) consumers() func() error {
	ticks := 0
	return func() error {
		ticks++
		for _, r := range c.up() {
			if ticks%10 == 0 {
				_ = r.get("/lookup?topic=orders", nil)
			}
			if ticks%50 == 0 {
				_ = r.post("/channel/create?topic=orders&channel=tail")
				_ = r.post("/channel/delete?topic=orders&channel=tail")
			}
		}
		return nil
	}
}

// refused registers a topic with a name that NSQ does not allow.
func refused(t *testing.T, l *lookupd) {
	t.Helper()
	conn, err := open(l.tcp)
	if err == nil {
		defer conn.Close()
		_, err = conn.command("REGISTER no!topic")
	}
	if err != nil {
		t.Fatal(err)
	}
}
