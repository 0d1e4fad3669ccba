package features

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"net/http"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/browser"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// TestConsolePictures takes the screenshots in docs/images, after five minutes of traffic have filled
// the charts. It runs only with E2E_UPDATE=1, because other tests cover the console itself.
func TestConsolePictures(t *testing.T) {
	if os.Getenv(harness.UpdateEnv) != "1" {
		t.Skipf("%s=1 takes the pictures", harness.UpdateEnv)
	}
	c := &harness.Cluster{}
	for i := range 3 {
		c.Replicas = append(c.Replicas, harness.NewReplica(t, fmt.Sprintf("lookup%d", i+1)))
	}
	// The long timeout prevents elections that a busy machine would add to the picture.
	c.JoinAll([]string{"-bootstrap-expect", "3", "-raft-timeout", "5s", "-tombstone-lifetime", "10m"})
	for _, r := range c.Replicas {
		r.Launch(t)
	}
	c.WaitForLeader(t)

	const pictures = "../../docs/images/console"
	p := browser.Open(t, "http://"+c.Replicas[0].HTTP+"/#/topics/orders", 1366, 768)
	playTraffic(t, c, map[int]func(){
		280: func() {
			p.Shows("#nsqds", "Tombstoned", "Former")
			p.Shows("#delivery", "orders-worker: paused")
			p.Picture(pictures + "-topic.png")
			p.Visit("#/")
			p.Shows("#banner", "All is well")
			p.Picture(pictures + ".png")
		},
		282: func() { c.Replicas[2].Stop(t, syscall.SIGKILL) },
		305: func() {
			p.Shows("#banner", "lookup3 is down")
			p.Shows("#findings", "destructive")
			p.Picture(pictures + "-degraded.png")
		},
	})
}

// playTraffic sends lookups for five minutes, while nsqds are added and an operator makes changes.
// It also runs the extra steps, each at its second.
func playTraffic(t *testing.T, c *harness.Cluster, extra map[int]func()) {
	r := c.Replicas[0]
	topics := []string{"orders", "clicks", "payments", "orders", "emails", "invoices", "searches", "signups"}
	var nsqds [][]*nsqdconn.Conn
	addNsqds := func(n int) {
		for range n {
			var registrations []string
			for _, topic := range []string{topics[len(nsqds)%len(topics)], topics[len(nsqds)%3]} {
				registrations = append(registrations, topic+" archive", topic+" "+topic+"-worker")
			}
			nsqds = append(nsqds, playNsqd(t, c, len(nsqds)+1, registrations))
		}
	}
	post := func(path string) {
		if err := r.Post(path); err != nil {
			t.Fatal(err)
		}
	}
	script := map[int]func(){
		0:   func() { addNsqds(16) },
		20:  func() { post("/channel/create?topic=orders&channel=fraud-check") },
		75:  func() { addNsqds(4) },
		100: func() { addNsqds(4) },
		160: func() { r.Lookupctl(t, "transfer") },
		190: func() { post("/producer/drain?node=queue04:4151&reason=retired") },
		215: func() {
			for _, conn := range nsqds[3] {
				conn.Close()
			}
		},
		245: func() { post("/channel/delete?topic=orders&channel=fraud-check") },
		275: func() { post("/topic/tombstone?topic=orders&node=queue07:4151") },
	}
	maps.Copy(script, extra)
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for second := range 306 {
		if step := script[second]; step != nil {
			step()
		}
		if second%15 == 0 {
			for _, conns := range nsqds {
				for _, conn := range conns {
					conn.ExpectOK("PING") // This fails for the connections that were closed.
				}
			}
		}
		for range 2*len(nsqds) + int(8*math.Sin(float64(second)/17)) {
			if err := r.Get("/lookup?topic=orders", new(any)); err != nil {
				t.Fatal(err)
			}
		}
		<-ticker.C
	}
}

// playNsqd connects the nsqd with the given number to every replica. It has a loopback address of its own, because
// replicas call an nsqd only at the address from which it has connected. Its /stats know only the topic orders, whose
// channel orders-worker is paused on queue09.
func playNsqd(t *testing.T, c *harness.Cluster, number int, registrations []string) (conns []*nsqdconn.Conn) {
	name, ip := fmt.Sprintf("queue%02d", number), net.IPv4(127, 0, 1, byte(number))
	worker := `"depth":0,"in_flight_count":3`
	if name == "queue09" {
		worker = `"depth":1582,"paused":true`
	}
	routes := http.NewServeMux()
	for path, body := range map[string]string{
		"/info":                      fmt.Sprintf(`{"hostname":%[1]q,"broadcast_address":%[1]q}`, name),
		"/config/broadcast_tcp_port": "4150",
		"/stats": `{"topics":[{"topic_name":"orders","channels":[{"channel_name":"archive","depth":4,` +
			`"in_flight_count":20,"client_count":1},` +
			`{"channel_name":"orders-worker","client_count":2,` + worker + `}]}]}`,
	} {
		routes.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) })
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: ip, Port: 4151})
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: routes}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })

	for _, to := range c.Replicas {
		raw, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: ip}}).Dial("tcp", to.TCP)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { raw.Close() })
		conn := &nsqdconn.Conn{Conn: raw, Timeout: nsqdconn.ResponseTimeout}
		_, err = conn.Exchange(nsqdconn.Handshake(nsqdconn.Identity(name, 4150, 4151)))
		for _, r := range registrations {
			err = errors.Join(err, conn.ExpectOK("REGISTER "+r))
		}
		if err != nil {
			t.Fatal(err)
		}
		conns = append(conns, conn)
	}
	return conns
}
