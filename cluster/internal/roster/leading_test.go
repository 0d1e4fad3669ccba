package roster

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/leadership"
	"github.com/raftlookupd/raftlookupd/cluster/internal/leadertest"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// leading is a Leader in a scripted cluster.
type leading struct {
	*Leader
	*leadertest.Cluster
}

// leads returns the replica "me" as the leader of the given other voters.
func leads(t *testing.T, voters ...string) *leading {
	t.Helper()
	c := leadertest.Start(t, voters...)
	coordinator := leadership.NewCoordinator(leadership.Config{
		Settings:  c.Settings,
		ID:        "me",
		Paused:    func(time.Time) bool { return false },
		Fail:      func(err error) { t.Errorf("closed: %v", err) },
		Raft:      c.Raft.Raft,
		Transport: c.Transport,
		Disk:      new(storage.DiskWatch),
		Servers:   c.Servers,
		Terms:     c.Terms,
		Directory: c.Directory,
		Peers:     c.Peers,
		Detector:  c.Detector,
		Dialer:    c.Dialed,
		Client:    c.Client,
		Log:       slog.New(slog.DiscardHandler),
	})
	return &leading{Cluster: c, Leader: New(Config{
		Settings:   c.Settings,
		Data:       &storage.DataPath{ID: "me", Name: "me"},
		Disk:       coordinator.Disk,
		Keys:       new(keys.Store),
		Raft:       c.Raft.Raft,
		Servers:    c.Servers,
		Terms:      c.Terms,
		Leadership: coordinator,
		Registry:   c.Registry,
		Applied:    c.Applied,
		Directory:  c.Directory,
		Members:    c.Members,
		Peers:      c.Peers,
		Detector:   c.Detector,
		Dialer:     c.Dialed,
		Client:     c.Client,
		Membership: joinAdvice(""),
		Log:        coordinator.Log,
	})}
}

// handles scripts how another replica, as the leader, handles requests.
func (l *leading) handles(id string, handle func(Request) (string, error)) {
	l.Others[id].Respond = func(req *http.Request) any {
		var r Request
		if err := json.NewDecoder(req.Body).Decode(&r); err != nil {
			return replyOf("", err)
		}
		return replyOf(handle(r))
	}
}

// joinAdvice implements Membership.
type joinAdvice string

func (j joinAdvice) JoinsOtherCluster() string { return string(j) }

func (joinAdvice) Copied() string { return "" }

// copied implements Membership for a replica whose data path runs on another machine too.
type copied struct{ joinAdvice }

func (copied) Copied() string { return "copied" }

// hasKeys gives the cluster an ID and keys.
func (l *leading) hasKeys(t *testing.T) {
	t.Helper()
	data, err := storage.OpenDataPath(t.TempDir(), "me", false)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(data.Close)
	data.ID = "me"
	l.Data = data
	l.distributor = keys.NewDistributor(l.Keys, keyHolders{data, l.Servers, l.Directory}, rejectsKeys{},
		certs.NoTLS, l.Log)
	err = errors.Join(data.Enter(storage.Admitted, func(me *storage.Identity) { me.Cluster = "mine" }),
		l.Keys.Update(func(keys.Keys) (keys.Keys, error) { return keys.First("mine"), nil }))
	if err != nil {
		t.Fatal(err)
	}
}

// rejectsKeys implements keys.Replicas for replicas that never accept any keys.
type rejectsKeys struct{}

func (rejectsKeys) GiveKeys(context.Context, string, keys.Keys) (keys.Keys, error) {
	return keys.Keys{}, errors.New("connection refused")
}
