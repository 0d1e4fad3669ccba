package contract

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

// noCluster sends every request to a replica that has not found its cluster.
func noCluster(c client) {
	r := c.AddReplica("r1", "-join=r2")
	c.Must(r.Start())
	time.Sleep(5 * time.Second)
	c.expect(r, "GET /lookup?topic=orders", "NOT_READY")
	c.expect(r, "POST /cluster/join?address=nowhere", "NO_ANSWER")
	c.sendAll(r, nil)
}

// noQuorum sends every request to a replica that has lost the majority.
func noQuorum(c client) {
	cluster := c.startWithNsqd(3)
	r := cluster.AwaitLeader()
	snapshot := c.expect(r, "GET /cluster/snapshot", "200").Body

	for _, follower := range cluster.Without(r) {
		follower.PowerCut()
	}
	time.Sleep(5 * time.Second)

	c.StartNsqd(c.AddMachine("web2"), r.TCPAddress()).Create("payments", "")
	c.awaitProducer(r, "payments")
	c.expect(r, "GET /channels?topic=orders", "200")
	c.expect(r, "GET /channels?topic=none", "NOT_CONFIRMED")
	c.expect(r, "GET /topics?max_stale=1s", "STALE")
	c.expect(r, "GET /watch?max_stale=1s", "STALE")
	c.expect(r, "GET /readyz?verbose=1", "200")
	c.readViews(r)
	c.expect(r, "POST /topic/create?topic=late", "NO_LEADER")
	c.sendAll(r, snapshot)
}

// partialView asks a replica without a quorum for an nsqd that knows only another replica.
func partialView(c client) {
	cluster := c.StartCluster(3)
	r := cluster[0]
	c.StartNsqd(c.AddMachine("web1"), cluster[1].TCPAddress()).Create("orders", "")
	c.awaitProducer(r, "orders")
	for _, other := range cluster.Without(r) {
		other.PowerCut()
	}
	time.Sleep(5 * time.Second)
	if view := c.expect(r, "GET /lookup?topic=orders", "200").Header.Get("X-Raftlookup-View"); view != "partial" {
		c.Errorf("the view is %q", view)
	}
}

// badDisk sends a change to a follower whose disk hangs, and every request while its disk is full.
func badDisk(c client) {
	cluster := c.startWithNsqd(3)
	leader := cluster.AwaitLeader()
	r := cluster.Without(leader)[0]
	snapshot := c.expect(r, "GET /cluster/snapshot", "200").Body

	// The follower still knows the leader, but cannot apply the change.
	r.Disk.Hang()
	c.expect(r, "POST /topic/create?topic=slow", "NOT_COMMITTED")
	r.Disk.Repair()
	c.Await("the cluster is healthy", cluster.Healthy)

	r.Disk.Fail(syscall.ENOSPC)
	c.expect(leader, "POST /topic/create?topic=first", "200")
	time.Sleep(time.Second)
	c.expect(r, "POST /topic/create?topic=second", "DISK_FULL")
	c.expect(r, "POST /cluster/leave", "DISK_FULL")
	c.sendAll(r, snapshot)
}

// tlsAndTokens checks the permission of every operation, and the status of a replica with TLS.
func tlsAndTokens(c client) {
	permissions := []string{"read", "write", "admin", "debug"}
	var entries []byte
	for _, permission := range permissions {
		entries = fmt.Appendf(entries, "[[entry]]\nname = '%s'\ntoken_sha256 = '%x'\nmay = ['%[1]s']\n",
			permission, sha256.Sum256([]byte(permission)))
	}
	authFile := filepath.Join(c.TempDir(), "auth.toml")
	c.Must(os.WriteFile(authFile, entries, 0o600))
	ca := certstest.New(c.T, "ca")
	files := ca.Replica(c.T)
	certstest.Write(c.T, files, ca.Issue(c.T, time.Now(), certs.RoleOf(certstest.Cluster), "r1"), nil)
	trust, err := certs.Files{CA: files.CA}.Client()
	c.Must(err)

	r := c.AddCluster("r", 1, "-auth-file="+authFile, "-cluster-tls=off",
		"-tls-cert="+files.Cert, "-tls-key="+files.Key)[0]
	c.Must(r.Start())
	c.Await("the replica is ready", r.Ready)
	for _, o := range c.operations() {
		if o.Security != nil { // The operation is open to all.
			c.expect(r, o.String(), "200")
			continue
		}
		c.expect(r, o.String(), "401")
		for _, permission := range permissions {
			if permission != o.Extensions["x-permission"] {
				c.expect(r, o.String()+"?access_token="+permission, "403")
			}
		}
	}
	r.Token = "read"
	c.expect(r, "GET /openapi.json", "200")
	c.expect(r, "GET /cluster/status", "200") // It lists this client as one that uses plain HTTP.

	c.Must(r.Stop())
	c.Must(r.Start("-tls-required=true"))
	c.Await("the replica is ready", r.Ready)
	c.expect(r, "GET /lookup?topic=orders", "TLS_REQUIRED")
	c.expect(r, "GET /info", "TLS_REQUIRED")
	r.TLS = trust
	c.expect(r, "GET /cluster/status", "200")
}
