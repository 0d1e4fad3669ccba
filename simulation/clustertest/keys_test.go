package clustertest

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

const (
	keysFile   = "keys.json"
	rotateKeys = "/cluster/keyring?action=rotate"
	installKey = "/cluster/keyring?action=install"
)

func (w *world) awaitKeyring(r replica, what string, holds func(api.Keyring) bool) (k api.Keyring) {
	w.Await(what, func() error {
		k = api.Keyring{}
		if err := r.GetJSON("/cluster/keyring", &k); err != nil {
			return err
		}
		if !holds(k) {
			return fmt.Errorf("the keyring is %+v", k)
		}
		return nil
	})
	return k
}

// awaitKeys waits until every member uses the same keys and no rotation is in progress. It returns
// their fingerprints.
func (w *world) awaitKeys(c cluster) (fingerprints []string) {
	k := w.awaitKeyring(c.Running()[0], "all replicas use the same keys", func(k api.Keyring) bool {
		return len(k.Keys) > 0 && !k.Replacing && len(k.Waiting) == 0 &&
			!slices.ContainsFunc(k.Keys, func(key api.SharedKey) bool { return key.UsedBy != k.Replicas })
	})
	for _, key := range k.Keys {
		fingerprints = append(fingerprints, key.Fingerprint)
	}
	return fingerprints
}

// awaitGossipKey is like awaitKeys for a cluster with TLS, which has a gossip key next to its
// membership key.
func (w *world) awaitGossipKey(c cluster) []string {
	w.awaitKeyring(c[0], "gossip has a key", func(k api.Keyring) bool { return len(k.Keys) == 2 })
	return w.awaitKeys(c)
}

// checkReplaced checks that a rotation has replaced every key.
func (w *world) checkReplaced(before, after []string) {
	if len(after) != len(before) || slices.ContainsFunc(after, func(k string) bool {
		return slices.Contains(before, k)
	}) {
		w.Errorf("the keys are %q, and were %q", after, before)
	}
}

// A rotation waits for a replica that is down, does not lock it out, and survives a change of leader.
func TestKeyRotation(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		before := w.awaitKeys(c)
		down := follower(c)
		w.Must(down.Stop())
		response, err := follower(c).Send(http.MethodPost, rotateKeys, nil)
		w.Must(err)
		var k api.Keyring
		if err := json.Unmarshal(response.Body, &k); err != nil || !k.Replacing || k.Replicas != 3 {
			w.Fatalf("the keyring is %+v, error %v", k, err)
		}
		w.awaitKeyring(c.AwaitLeader(), "the rotation waits for one replica", func(k api.Keyring) bool {
			return len(k.Waiting) == 1 && k.Waiting[0].Name == down.Name() && len(k.Keys) == 2 &&
				k.Keys[1].Installed == 2
		})
		if c.AwaitLeader().Post(installKey) == nil {
			w.Errorf("a key was added during the rotation")
		}
		w.Await("another replica leads", func() error { return c.AwaitLeader().Post("/cluster/transfer") })
		w.start(down)
		w.checkReplaced(before, w.awaitKeys(c))
		w.agree(c)
		w.checkError(c.AwaitLeader().Post(installKey), "REFUSED", "TLS") // A gossip key is never sent in plaintext.
	})
}

// With TLS, the cluster creates a gossip key. A new replica fetches it before it can gossip, and so
// does a member that has lost its keys.
func TestGossipIsEncryptedWithTLS(t *testing.T) {
	simulate(t, func(w *world) {
		tls := w.requireTLS()
		c := w.startCluster(3, tls...)
		first := w.awaitGossipKey(c)
		w.Must(c.AwaitLeader().Post(rotateKeys))
		w.checkReplaced(first, w.awaitKeys(c))

		c = append(c, w.startJoining("r4", tls...))
		w.awaitVoter(c[3], c[0])
		w.awaitGossipKey(c)

		w.Must(c[1].Stop())
		w.Must(os.Remove(filepath.Join(c[1].DataPath(), keysFile)))
		w.start(c[1])
		w.awaitGossipKey(c)
		w.agree(c)
	})
}

// Without TLS, a member that has lost its keys is rejected. No log may seem to blame a healthy replica.
func TestLostKeysAreBlamedOnTheRightReplica(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		w.awaitKeys(c)
		w.Must(c[1].Stop())
		w.Must(os.Remove(filepath.Join(c[1].DataPath(), keysFile)))
		w.Must(c[1].Start())
		const matchedByPeers = "it does not prove that it is part of the cluster"
		w.awaitLine(c[1], "refused: "+matchedByPeers, "stop this replica")
		w.awaitLine(c[0], matchedByPeers, "the replica that opened the connection lacks")
		if countLines(c[0], "stop this replica") > 0 {
			w.Errorf("a healthy replica advises its own reset")
		}
	})
}

// A replica that has formed its own cluster, or has left one, lacks the gossip key of the cluster
// that it is told to join.
func TestJoinAClusterWithADifferentGossipKey(t *testing.T) {
	simulate(t, func(w *world) {
		tls := w.requireTLS()
		first, second := w.startSingle("r1", tls...), w.startSingle("r2", tls...)
		w.awaitGossipKey(cluster{first})
		w.awaitGossipKey(cluster{second})
		w.checkError(join(second, "r1:1"), "NO_ANSWER", "r1:1")
		disconnect(w.connect(second, 1)) // It still accepts nsqds.
		w.awaitApplied(second)

		w.Must(join(second, first.GossipAddress()))
		w.awaitVoter(second, first)
		w.leave(second)
		w.Must(join(second, first.GossipAddress()))
		w.awaitVoter(second, first)
		w.agree(cluster{first, second})
	})
}

// A blank replica at the address of a missing member is contacted by that member's cluster. It may
// belong to another cluster with the same CA, so it fetches the keys only when it is told to join.
func TestLostKeysWithoutAnAddress(t *testing.T) {
	simulate(t, func(w *world) {
		tls := w.requireTLS()
		c := w.startCluster(3, tls...)
		w.awaitGossipKey(c)
		blank := c[2]
		w.Must(blank.Stop())
		blank.Wipe()
		blank.Flags = append(tls, "-join=operator:1")
		w.Must(blank.Start())
		w.awaitLine(blank, "rejected a connection", "meant for replica")
		time.Sleep(2 * time.Second)
		if _, err := os.Stat(filepath.Join(blank.DataPath(), keysFile)); !errors.Is(err, os.ErrNotExist) {
			w.Fatalf("it has taken the keys of a cluster that its -join does not name (%v)", err)
		}
		w.Must(join(blank, c[0].GossipAddress()))
		w.awaitVoter(blank, c[0])
		w.awaitReady(c...)
	})
}

// newGossipKey returns the content of a key file, and the key's fingerprint.
func newGossipKey() (content, fingerprint string) {
	key := make([]byte, 32)
	_, _ = rand.Read(key)
	sum := sha256.Sum256(key)
	return base64.StdEncoding.EncodeToString(key) + "\n", fmt.Sprintf("%x", sum[:4])
}

// keyFile returns the path of a new gossip key file.
func (w *world) keyFile(content string) string {
	file := filepath.Join(w.TempDir(), "keys")
	w.write(file, content)
	return file
}

// Without TLS, the gossip key comes from a file. A replica with the wrong key reports both
// fingerprints, and joins when the file is corrected.
func TestGossipKeyFile(t *testing.T) {
	simulate(t, func(w *world) {
		right, rightFingerprint := newGossipKey()
		wrong, wrongFingerprint := newGossipKey()
		first := w.startOne("-gossip-key-file=" + w.keyFile(right))
		file := w.keyFile(wrong)
		newcomer := w.startJoining("r2", "-gossip-key-file="+file)
		w.awaitWaitingFor(newcomer, rightFingerprint, wrongFingerprint)

		w.write(file, right)
		newcomer.Reload()
		w.awaitLine(newcomer, "reloaded the gossip keys", "changed=true")
		w.awaitVoter(newcomer, first)

		w.write(file, "hunter2")
		newcomer.Reload()
		w.awaitLine(newcomer, "cannot reload the gossip keys")
		if countLines(newcomer, "hunter2") > 0 {
			w.Errorf("the content of the key file was logged")
		}
	})
}

// A broken key file does not keep a new certificate from being used.
func TestReloadWithABrokenKeyFile(t *testing.T) {
	simulate(t, func(w *world) {
		key, _ := newGossipKey()
		ca, keyFile := certstest.New(w.T, "ours"), w.keyFile(key)
		files := ca.Replica(w.T)
		r := w.startOne(append(tlsFlags(api.TLSPrefer, files), "-gossip-key-file="+keyFile)...)
		before := w.status(r).Members[0].ClusterTLS
		time.Sleep(time.Second) // The new certificate expires a second later.
		w.reissue(files, ca, ca.Cert)
		w.write(keyFile, "broken")
		r.Reload()
		w.awaitLine(r, "cannot reload", keyFile)
		w.awaitStatus(r, "the new certificate is in use", func(s api.Status) bool {
			return s.Members[0].ClusterTLS.Until.After(before.Until)
		})
		w.Must(r.Stop())
	})
}

// A failure to store the keys is retried, and is logged only once.
func TestStoringKeysIsRetried(t *testing.T) {
	simulate(t, func(w *world) {
		const failure = "cannot store the cluster's keys"
		r := w.AddReplica("r1")
		unblock := w.blockWrites(r, keysFile)
		w.Must(r.Start())
		w.awaitLine(r, failure)
		time.Sleep(2 * time.Second)
		unblock()
		w.awaitKeys(cluster{r})
		if n := countLines(r, failure); n != 1 {
			w.Errorf("the failure was logged %d times", n)
		}
	})
}

// A replica that was removed while it was down, and has missed a key rotation, reports that its
// keys are outdated. Otherwise the operator might assume that the other replicas are dead.
func TestRemovedReplicaWithOldKeys(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(4, "-dead-after=1h")
		gone := follower(c)
		w.Must(gone.Stop())
		w.Await("it is removed", func() error { return c.AwaitLeader().Post("/cluster/remove?name=" + gone.Name()) })
		w.Must(c.AwaitLeader().Post(rotateKeys))
		w.awaitKeys(c)
		w.Must(gone.Start())
		w.awaitWaitingFor(gone, "use different keys")
	})
}

// Raft works without the gossip key, so the symptom is that of a blocked gossip port.
func TestMissedChangeOfTheGossipKeyFile(t *testing.T) {
	t.Parallel()
	old, oldFingerprint := newGossipKey()
	next, nextFingerprint := newGossipKey()
	for name, steps := range map[string][]string{
		"the others still accept the old key": {old + next, next + old},
		"the others have removed the old key": {old + next, next + old, next},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(w *world) {
				c, files := w.AddCluster("r", 3), []string{w.keyFile(old), w.keyFile(old), w.keyFile(old)}
				for i, r := range c {
					r.Flags = append(r.Flags, "-gossip-key-file="+files[i])
				}
				w.form(c)
				for _, content := range steps {
					for i, r := range c[:2] {
						w.write(files[i], content)
						w.reload(r)
					}
				}
				time.Sleep(time.Minute)
				for _, r := range c {
					found := w.status(r).Findings
					if len(found) != 1 || found[0].Kind != diag.KeyMismatch ||
						!slices.Equal(found[0].Where, []string{"r3"}) ||
						!containsAll(found[0].What+found[0].Do, oldFingerprint, nextFingerprint, "-gossip-key-file") {
						w.Errorf("%s reports %+v", r, found)
					}
				}
				w.write(files[2], next)
				w.reload(c[2])
				w.awaitAllWell(c)
			})
		})
	}
}
