package doctor

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/host"
)

// lockedOut looks for what keeps a replica here from the one whose gossip has an address (ip:port)
// and accepts connections. That is a certificate, a key, or a firewall. seed is what -join has for
// it.
func (m machine) lockedOut(ctx context.Context, ip, address, seed string) []Finding {
	const why = "this replica cannot join its cluster"
	secured := m.ClusterTLS.Mode != api.TLSOff
	if secured {
		if o := m.obstacle(ctx, ip, address); o.What != "" {
			return []Finding{{Severity: api.Problem, What: o.What, Why: why, Do: o.Do}}
		}
		return nil // the cluster gives the key of gossip to a replica with a certificate
	}
	packet, err := m.ping()
	if err != nil || answersPing(ctx, address, packet) { // another check reports the error
		return nil
	}
	if o := m.obstacle(ctx, ip, address); o.What != "" {
		return []Finding{{Severity: api.Problem, What: o.What, Why: why, Do: o.Do}}
	}
	f := Finding{Severity: api.Problem, Why: why, Do: "start both with the same -gossip-key-file, or with -cluster-tls"}
	switch kind, answered := answerByTCP(ctx, address); {
	case answered && kind == encrypted && m.ClusterTLS.GossipKeys == "":
		f.What = fmt.Sprintf("gossip at %s of -join (%s) is encrypted, and this replica has no key", address, seed)
	case answered && kind == encrypted:
		f.What = fmt.Sprintf("gossip at %s of -join (%s) has another key than %s, or its UDP packets are lost",
			address, seed, m.ClusterTLS.GossipKeys)
	case answered && m.ClusterTLS.GossipKeys != "":
		f.What = fmt.Sprintf("gossip at %s of -join (%s) is not encrypted, and that of this replica is", address, seed)
	default:
		f.What = fmt.Sprintf("%s of -join (%s) answers by TCP, but not by UDP", address, seed)
		f.Why, f.Do = "replicas notice the loss of each other late, and may call living ones dead",
			"let UDP packets pass in both directions"
	}
	return []Finding{f}
}

// obstacle shakes hands at the cluster port of a replica. That is taken to be the same port as
// here, or the one before that of gossip.
func (m machine) obstacle(ctx context.Context, ip, address string) certs.Obstacle {
	var own *certs.Peers
	if c := m.ClusterTLS; c.Mode != api.TLSOff {
		var err error
		if own, err = certs.NewPeers(certs.Files{Cert: c.Cert, Key: c.Key, CA: c.CA}, c.Name); err != nil {
			return certs.Obstacle{} // another check reports it
		}
	}
	_, gossip, _ := net.SplitHostPort(address)
	_, port, _ := net.SplitHostPort(m.ClusterAddress)
	before, _ := strconv.Atoi(gossip)
	for _, port := range []string{port, strconv.Itoa(before - 1)} {
		if o := own.Obstacle(ctx, host.Host{}, net.JoinHostPort(ip, port)); o.What != "" {
			return o
		}
	}
	return certs.Obstacle{}
}

// ping returns a packet with a ping, encrypted with the first key of -gossip-key-file
// (hashicorp/memberlist, security.go): the version 1, a nonce, and the result of AES-GCM.
func (m machine) ping() ([]byte, error) {
	if m.ClusterTLS.GossipKeys == "" {
		return []byte(ping), nil
	}
	keys, err := readGossipKeys(m.ClusterTLS.GossipKeys)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(keys[0])
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	packet := make([]byte, 1+gcm.NonceSize())
	packet[0] = 1
	_, _ = rand.Read(packet[1:]) // never fails
	return gcm.Seal(packet, packet[1:], []byte(ping), nil), nil
}

// encrypted is the type of an encrypted message of gossip.
const encrypted = 10

// answerByTCP sends a plain ping by TCP, and returns the type of the answer. Encrypted gossip
// answers it with an encrypted error.
func answerByTCP(ctx context.Context, address string) (kind byte, answered bool) {
	c, err := (&net.Dialer{Timeout: dialWait}).DialContext(ctx, "tcp", address)
	if err != nil {
		return 0, false
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(dialWait))
	_, _ = io.WriteString(c, ping)
	answer := make([]byte, 1)
	_, err = io.ReadFull(c, answer)
	return answer[0], err == nil
}
