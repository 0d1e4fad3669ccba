package rpc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
)

// reservationTime is how long a replica of no cluster takes keys only of the cluster that has given it
// some. Otherwise two clusters that find it at once could both add it.
const reservationTime = 10 * time.Second

// keyServer answers the calls of KeysPath.
type keyServer struct {
	keys    *keys.Store
	self    func() port.Peer
	leader  func() string
	mayJoin func(ctx context.Context, cluster string) error

	// These are used only during an update of the keys.
	reserved string // the cluster that is about to take in this replica of none
	until    time.Time
}

// ServeKeys returns the handler of KeysPath. leader returns the id of the leader that this replica
// knows, "" for none. joins returns an error if this replica, which is of no cluster, is not to
// join the given one. It may block for a second.
func ServeKeys(
	p *port.Port,
	store *keys.Store,
	leader func() string,
	mayJoin func(ctx context.Context, cluster string) error,
) http.Handler {
	s := &keyServer{keys: store, self: p.Self, leader: leader, mayJoin: mayJoin}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+KeysPath, s.serve)
	mux.HandleFunc("POST "+KeysPath, s.receive)
	return mux
}

// take stores the keys of the cluster that the leader sends. A replica of no cluster gets those of
// the one that is about to take it in.
func (s *keyServer) receive(w http.ResponseWriter, req *http.Request) {
	var k keys.Keys
	err := json.NewDecoder(io.LimitReader(req.Body, MaxKeys)).Decode(&k)
	if err != nil || k.Cluster == "" || len(k.Members.Keys) == 0 {
		http.Error(w, "these are no keys of a cluster", http.StatusBadRequest)
		return
	}
	if s.self().Cluster == "" {
		if err := s.mayJoin(req.Context(), k.Cluster); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
	}
	caller := callerOf(req.Context())
	newer := false
	err = s.keys.Update(func(now keys.Keys) (keys.Keys, error) {
		own := s.self().Cluster // a replica of no cluster may have old keys, from an attempt to join
		from := keySender{
			Remote:       caller,
			cluster:      k.Cluster,
			own:          own,
			leader:       s.leader(),
			requiresAuth: own != "" && now.Cluster == k.Cluster && now.Required,
		}
		if time.Now().Before(s.until) {
			from.reserved = s.reserved
		}
		if err := from.check(); err != nil {
			return now, err
		}
		if newer = own != "" && now.Cluster == k.Cluster && now.Step > k.Step; newer {
			return now, nil
		}
		s.reserved = k.Cluster
		s.until = time.Now().Add(reservationTime)
		return k, nil
	})
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusForbidden)
	case newer:
		s.answer(w, caller, k.Cluster)
	}
}

// tell answers with the keys of this replica's cluster, for a replica that has shown a certificate.
func (s *keyServer) serve(w http.ResponseWriter, req *http.Request) {
	caller, cluster := callerOf(req.Context()), s.self().Cluster
	switch {
	case !caller.Encrypted:
		http.Error(w, keys.ErrPlain.Error(), http.StatusForbidden)
	case s.keys.Get(cluster).Cluster == "":
		http.Error(w, "this replica has no keys", http.StatusNotFound)
	default:
		s.answer(w, caller, cluster)
	}
}

// answer answers with the keys of a cluster. Those of gossip go only over TLS.
func (s *keyServer) answer(w http.ResponseWriter, to port.Remote, cluster string) {
	k := s.keys.Get(cluster)
	if len(k.Gossip.Keys) > 0 && !to.Encrypted {
		http.Error(w, keys.ErrPlain.Error(), http.StatusForbidden)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(k)
}

// keySender has the values that decide whether a replica may send keys.
type keySender struct {
	port.Remote
	cluster      string // of the keys
	own          string // this replica's cluster, "" for none
	reserved     string // the cluster that is about to take in a replica of none, "" for none
	leader       string // the id of its leader, "" for none
	requiresAuth bool   // this replica has keys of the cluster, and every server has
}

// check returns an error unless the keys come from the leader of this replica's cluster, or from
// that which takes it in.
func (s keySender) check() error {
	switch {
	case s.own != "" && s.own != s.cluster:
		return fmt.Errorf("this replica is already part of cluster %.8s…", s.own)
	case s.own == "" && s.reserved != "" && s.reserved != s.cluster:
		return fmt.Errorf("cluster %.8s… is about to take this replica in: its -join addresses are of two clusters",
			s.reserved)
	case s.requiresAuth && !s.Authenticated && !s.Encrypted:
		return errors.New("the sender does not prove that it is part of the cluster")
	case s.own != "" && s.leader != "" && s.leader != s.ID: // a former leader may have older keys
		return fmt.Errorf("replica %.8s… is not the leader that this replica knows", s.ID)
	}
	return nil
}
