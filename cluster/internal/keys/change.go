package keys

import (
	"cmp"
	"errors"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// ErrPlain means that keys of gossip are not sent, because the connection is not encrypted.
var ErrPlain = errors.New("gossip keys travel only over TLS: start every replica with -cluster-tls")

// Change changes the keys of the cluster, and returns what it has then. action is "" to change nothing, or one of:
//   - rotate: every key is replaced by a new one, in steps; no effect while that is going on
//   - install: a new key of gossip is made, and accepted by all; if it is the first one, it is used at once
//   - use: the key of gossip with the fingerprint encrypts from now on
//   - remove: the key of gossip with the fingerprint is accepted no more
//
// A refusal is one that api.AsPermanent knows. Change blocks until the disk has the keys.
func (k *Keeper) Change(action, fingerprint string) (api.Keyring, error) {
	cluster := k.cluster.ClusterID()
	if k.store.Get(cluster).Cluster == "" {
		return api.Keyring{}, api.Errorf(api.ErrRefused,
			"the cluster has no keys yet: its leader makes them now, so try again")
	}
	if action != "" {
		k.stepping.Lock()
		defer k.stepping.Unlock()
		if err := k.store.Update(func(now Keys) (Keys, error) {
			return k.changed(now, action, fingerprint)
		}); err != nil {
			return api.Keyring{}, err
		}
	}
	return k.describe(k.store.Get(cluster)), nil
}

// changed returns the keys after an action.
func (k *Keeper) changed(now Keys, action, fingerprint string) (Keys, error) {
	c := change{now: now, file: k.store.File(), encrypted: k.tls != certs.NoTLS}
	for _, m := range k.describe(now).Waiting {
		c.waiting = append(c.waiting, m.Name)
	}
	next, err := c.decide(action, fingerprint)
	if err == nil {
		next, _ = now.Changed(next)
	}
	return next, err
}

// change has the values that decide how the keys may change.
type change struct {
	now       Keys
	file      Ring     // of -gossip-key-file
	encrypted bool     // replicas speak TLS, so that keys of gossip can travel
	waiting   []string // names of the replicas that have not confirmed the present keys
}

func (c change) decide(action, fingerprint string) (Keys, error) {
	i := c.now.Gossip.Find(fingerprint)
	next := c.now
	switch {
	case action == "rotate":
		if c.now.Rotating() {
			return c.now, nil
		}
		if !c.encrypted && len(c.now.Gossip.Keys) > 0 { // TLS was turned off again
			return c.now, api.Errorf(api.ErrRefused, "%s", ErrPlain)
		}
		return c.now.Rotated(), nil
	case c.now.Rotating():
		return next, api.Errorf(api.ErrRefused, "all keys are being replaced: see 'lookupctl keyring status'")
	case action == "install":
		if !c.encrypted {
			return next, api.Errorf(api.ErrRefused, "%s", ErrPlain)
		}
		if len(next.Gossip.Keys) == 0 {
			next.Gossip = c.file // takes over from -gossip-key-file
		}
		next.Gossip = next.Gossip.With(New())
		return next, nil
	case action != "use" && action != "remove":
		return next, api.Errorf(api.ErrRefused, "the leader does not know how to %q keys: is it of an older version?",
			action)
	case i < 0:
		return next, api.Errorf(api.ErrRefused, "no key of gossip has the fingerprint %q: the ring has %s",
			fingerprint, cmp.Or(strings.Join(c.now.Gossip.Fingerprints(), ", "), "none"))
	case len(c.waiting) > 0:
		return next, api.Errorf(api.ErrRefused,
			"%s has not confirmed the present keys, and would be locked out: start it first, or remove it from the cluster",
			strings.Join(c.waiting, ", "))
	case action == "use":
		next.Gossip = next.Gossip.Using(i)
		return next, nil
	case i == 0:
		return next, api.Errorf(api.ErrRefused, "key %s is in use: use another one first", fingerprint)
	}
	next.Gossip = next.Gossip.Without(i)
	return next, nil
}

// describe returns what the cluster has.
func (k *Keeper) describe(now Keys) api.Keyring {
	servers := k.cluster.OtherServers()
	d := api.Keyring{
		Keys:      []api.SharedKey{},
		Replicas:  len(servers) + 1,
		Replacing: now.Rotating(),
		Waiting:   []api.KeysMissing{},
	}
	for _, ring := range []struct {
		purpose api.KeyPurpose
		of      func(Keys) Ring
	}{{api.KeyOfMembers, func(k Keys) Ring {
		return k.Members
	}}, {api.KeyOfGossip, func(k Keys) Ring { return k.Gossip }}} {
		for i, fingerprint := range ring.of(now).Fingerprints() {
			is := api.SharedKey{Purpose: ring.purpose, Fingerprint: fingerprint, InUse: i == 0}
			for _, has := range append(k.rounds.all(servers), now) {
				switch at := ring.of(has).Find(fingerprint); {
				case at == 0:
					is.UsedBy++
					fallthrough
				case at > 0:
					is.Installed++
				}
			}
			d.Keys = append(d.Keys, is)
		}
	}
	for _, id := range k.rounds.lacking(servers, now) {
		d.Waiting = append(d.Waiting, api.KeysMissing{Name: k.cluster.NameOf(id), Reason: k.rounds.why(id)})
	}
	return d
}
