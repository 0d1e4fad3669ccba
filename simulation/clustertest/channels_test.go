package clustertest

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// checkChannels checks what a replica tells an nsqd that creates the topic "jobs".
func (w *world) checkChannels(r replica, want ...string) simulation.Response {
	response, err := r.Get("/channels?topic=jobs")
	w.Must(err)
	var got struct{ Channels []string }
	w.Must(errors.Join(response.Err(), json.Unmarshal(response.Body, &got)))
	if !slices.Equal(got.Channels, want) {
		w.Errorf("%s lists the channels %q, want %q", r, got.Channels, want)
	}
	return response
}

func (w *world) awaitFailingCommits(r replica) {
	w.awaitStatus(r, "commits are failing", func(s api.Status) bool { return s.Commit.State == api.CommitFailing })
}

// A new nsqd would create a deleted channel, and register it again for good.
func TestBadDiskDoesNotListDeletedChannels(t *testing.T) {
	withEachDiskFault(t, func(w *world, f diskFault) {
		c := w.startCluster(3, w.requireTLS()...)
		leader, sick := c.AwaitLeader(), follower(c)
		w.create(leader, "jobs/old", "jobs/work")
		w.agree(c)
		f.inject(sick)
		w.create(leader, "jobs/new")
		w.awaitUnready(sick, f)
		w.delete(leader, "jobs/old")
		w.connect(sick, 1, "REGISTER jobs own", "REGISTER other foreign")
		header := w.checkChannels(sick, "new", "own", "work").Header
		if header.Get("X-Raftlookup-Unconfirmed") != "" || header.Get("ETag") != "" {
			w.Errorf("the header is %v", header)
		}

		w.restartOnBadDisk(f, sick)
		w.checkChannels(sick, "new", "work")
		w.restart(leader) // The stored peer table does not know this start.
		w.awaitReady(c.Without(sick)...)
		time.Sleep(5 * time.Second)
		w.delete(leader, "jobs/new", "jobs/work")
		w.checkChannels(sick)

		sick.Disk.Repair()
		w.Await("the cluster is healthy", c.Healthy)
	})
}

// An nsqlookupd keeps a channel that an operator or a stopped nsqd has created, until it is deleted.
func TestPeersChannelsIncludeTheOverlays(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		leader, sick := c.AwaitLeader(), follower(c)
		sick.Disk.Fail(syscall.EROFS)
		w.create(leader, "jobs/work")
		w.awaitFailingCommits(sick)
		w.checkError(sick.Post(changePath("create", "jobs/created")))
		w.checkError(sick.Post(changePath("create", "jobs/undone")))
		w.checkError(sick.Post(changePath("delete", "jobs/undone")))
		disconnect(w.connect(sick, 1, "REGISTER jobs left", "REGISTER jobs tail#ephemeral"))
		w.connect(sick, 2, "REGISTER jobs marked")
		w.checkError(sick.Post(changePath("delete", "jobs/marked")))
		w.checkChannels(sick, "created", "left", "work")

		time.Sleep(time.Second)
		w.create(leader, "jobs/created", "jobs/left")
		w.delete(leader, "jobs/created", "jobs/left")
		w.checkChannels(sick, "work")
	})
}

// A deletion through another replica applies to what the nsqds of this one had registered by then.
func TestDeletedChannelOfAConnectedNsqdIsNotListed(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		leader, sick := c.AwaitLeader(), follower(c)
		w.connectToAll(c, 1, "REGISTER jobs old", "REGISTER jobs again", "REGISTER jobs work")
		w.agree(c)
		sick.Disk.Fail(syscall.EROFS)
		w.create(leader, "other/x")
		w.awaitFailingCommits(sick)
		time.Sleep(2 * time.Second)
		w.connect(sick, 2, "REGISTER jobs held", "REGISTER jobs own")
		time.Sleep(time.Second)
		w.create(leader, "jobs/held")
		w.delete(leader, "jobs/old", "jobs/again", "jobs/held")
		w.checkChannels(sick, "own", "work")
		time.Sleep(time.Second)
		w.connect(sick, 3, "REGISTER jobs again")
		w.checkChannels(sick, "again", "own", "work")

		sick.Disk.Repair()
		w.Await("the cluster is healthy", c.Healthy)
		w.checkChannels(leader, "again", "own", "work")
	})
}

func TestDeletedTopicOfAConnectedNsqdHasNoChannels(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		leader, sick := c.AwaitLeader(), follower(c)
		w.connectToAll(c, 1, "REGISTER jobs old")
		w.agree(c)
		sick.Disk.Fail(syscall.EROFS)
		w.create(leader, "other/x")
		w.awaitFailingCommits(sick)
		w.delete(leader, "jobs")
		w.checkChannels(sick)
	})
}

// Any replica that can commit will do.
func TestChannelsComeFromAFollower(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		reader := w.startJoining("reader", "-reader")
		w.awaitReady(reader)
		leader := c.AwaitLeader()
		w.create(reader, "jobs/old", "jobs/work")
		w.Net.SetLink(leader.Machine, reader.Machine, simnet.Link{Down: true})
		w.delete(leader, "jobs/old")
		time.Sleep(time.Second)
		w.checkChannels(reader, "work")
	})
}

// Without a peer that can commit, a replica lists what it knows, and does not keep publishers waiting.
func TestChannelsWithoutAHealthyPeer(t *testing.T) {
	t.Parallel()
	readOnly := diskFaults[len(diskFaults)-1]
	for name, fault := range map[string]func(w *world, c cluster){
		"cut off":       func(w *world, c cluster) { w.Partition(c[0]) },
		"all disks bad": func(_ *world, c cluster) { readOnly.inject(c...) },
		"cut off while waiting for its disk": func(w *world, c cluster) {
			w.restartOnBadDisk(readOnly, c[0])
			w.Partition(c[0])
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c := w.startCluster(3)
				w.create(c[0], "jobs/work")
				w.agree(c)
				fault(w, c)
				time.Sleep(10 * time.Second)
				began := time.Now()
				header := w.checkChannels(c[0], "work").Header
				took := time.Since(began)
				if took > 50*time.Millisecond || header.Get("X-Raftlookup-Unconfirmed") == "" {
					w.Errorf("the response took %s, and has the header %v", took, header)
				}
			})
		})
	}
}

// A key file from before 0.4.0 lacks a checksum. Adding one on a hung disk would hold back the stored registry.
func TestWaitingReplicaDoesNotRewriteItsKeys(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		sick := follower(c)
		w.create(sick, "jobs/work")
		w.agree(c)
		w.stop(sick)
		file := filepath.Join(sick.DataPath(), "keys.json")
		content, err := os.ReadFile(file)
		w.Must(err)
		old := regexp.MustCompile(`,\s*"checksum": "\w+"`).ReplaceAll(content, nil)
		w.Must(os.WriteFile(file, old, 0o600))
		sick.Disk.Hang()
		w.Must(sick.Start())
		time.Sleep(5 * time.Second)
		w.checkChannels(sick, "work")
		if now, err := os.ReadFile(file); err != nil || !slices.Equal(now, old) {
			w.Errorf("the key file has been rewritten (error %v)", err)
		}
		sick.Disk.Repair()
		w.Await("the cluster is healthy", c.Healthy)
	})
}

// The replica trusts the nsqd because of -tls-root-ca-file, and presents -tls-cert to it.
func TestMissingChannelIsCreatedOnAnNsqdThatRequiresTLS(t *testing.T) {
	simulate(t, func(w *world) {
		ours, theirs := w.issueFor("r1"), w.issueFor("nsqd-1")
		r := w.startOne("-tls-root-ca-file="+theirs.CA, "-tls-cert="+ours.Cert, "-tls-key="+ours.Key)
		w.create(r, "jobs/work")
		w.connect(r, 1, "PING", "REGISTER jobs")

		settings := w.clientTLS(certs.Files{Cert: theirs.Cert, Key: theirs.Key, CA: ours.CA})
		settings.ClientAuth, settings.ClientCAs = tls.RequireAndVerifyClientCert, settings.RootCAs
		var request atomic.Value
		server := &http.Server{Handler: http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
			if r.TLS == nil {
				http.Error(rw, `{"message":"TLS_REQUIRED","https_port":4152}`, http.StatusForbidden)
				return
			}
			switch r.URL.Path {
			case "/info", "/stats":
				_, _ = io.WriteString(rw, `{"topics":[{"topic_name":"jobs"}]}`)
			case "/config/broadcast_tcp_port":
				_, _ = io.WriteString(rw, "4150")
			default:
				request.Store(r.URL.Path + "?" + r.URL.Query().Encode())
			}
		})}
		defer func() { _ = server.Close() }()
		plain, err := w.nsqds[1].Host().Listen("tcp", ":4151")
		w.Must(err)
		secure, err := w.nsqds[1].Host().Listen("tcp", ":4152")
		w.Must(err)
		go func() { _ = server.Serve(plain) }()
		go func() { _ = server.Serve(tls.NewListener(secure, settings)) }()

		time.Sleep(5 * time.Second)
		if got, want := request.Load(), changePath("create", "jobs/work"); got != want {
			w.Errorf("the nsqd got the request %v, want %s", got, want)
		}
	})
}
