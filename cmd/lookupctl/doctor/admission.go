package doctor

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/keyfile"
)

// checkAdmission looks for a certificate, a gossip key or a firewall that would keep this replica
// from joining a peer. joinEntry is the peer's -join entry, and resolvedAddr is the ip:port that
// the entry resolves to. That address is known to accept TCP connections.
func (m machine) checkAdmission(ctx context.Context, ip, resolvedAddr, joinEntry string) []Finding {
	const why = "this replica cannot join its cluster"
	secured := m.ClusterTLS.Mode != api.TLSOff
	if !secured {
		packet, err := m.ping()
		if err != nil || m.respondsToPing(ctx, resolvedAddr, packet) { // checkFiles reports the error.
			return nil
		}
	}
	if o := m.tlsProblem(ctx, ip, resolvedAddr); o.What != "" {
		return []Finding{{
			Severity: api.Problem,
			What:     "the TLS handshake with a peer fails: " + o.What,
			Why:      why,
			Do:       o.Do,
		}}
	}
	if secured {
		return nil // A replica with a valid certificate gets the gossip key from the cluster.
	}
	f := Finding{
		Severity: api.Problem,
		Why:      why,
		Do:       "start both replicas with the same -gossip-key-file, or with -cluster-tls",
	}
	switch kind, responded := m.pingByTCP(ctx, resolvedAddr); {
	case responded && kind == encrypted && m.ClusterTLS.GossipKeys == "":
		f.What = fmt.Sprintf("gossip is encrypted, but this replica has no key: "+
			"the peer at %s (-join %s) requires one",
			resolvedAddr, joinEntry)
	case responded && kind == encrypted:
		f.What = fmt.Sprintf("the gossip key is wrong, or UDP is blocked: "+
			"the peer at %s (-join %s) does not respond to a ping encrypted with the key in %s",
			resolvedAddr, joinEntry, m.ClusterTLS.GossipKeys)
		f.Do += "; if the keys already match, allow UDP traffic to the gossip port in both directions"
	case responded && m.ClusterTLS.GossipKeys != "":
		f.What = fmt.Sprintf("this replica encrypts gossip, but its peer does not: %s (-join %s)",
			resolvedAddr, joinEntry)
	default:
		f.What = fmt.Sprintf("a peer responds over TCP but not over UDP: %s (-join %s)", resolvedAddr, joinEntry)
		f.Why = "replicas detect failures late, and may declare live replicas dead"
		f.Do = "allow UDP traffic to the gossip port in both directions"
	}
	return []Finding{f}
}

// tlsProblem attempts a TLS handshake with a peer's cluster port. The peer's port number is not
// known, so tlsProblem tries two guesses: the number of this replica's own cluster port, and the
// peer's gossip port minus one.
func (m machine) tlsProblem(ctx context.Context, ip, address string) certs.TLSProblem {
	var own *certs.Peers
	if c := m.ClusterTLS; c.Mode != api.TLSOff {
		var err error
		if own, err = certs.NewPeers(certs.Files{Cert: c.Cert, Key: c.Key, CA: c.CA}, c.Name); err != nil {
			return certs.TLSProblem{} // checkFiles reports the error.
		}
	}
	_, gossip, _ := net.SplitHostPort(address)
	_, port, _ := net.SplitHostPort(m.ClusterAddress)
	before, _ := strconv.Atoi(gossip)
	for _, port := range []string{port, strconv.Itoa(before - 1)} {
		if o := own.Diagnose(ctx, m.host, net.JoinHostPort(ip, port)); o.What != "" {
			return o
		}
	}
	return certs.TLSProblem{}
}

// ping returns a gossip ping, encrypted with the first key of -gossip-key-file if that is set. The
// format is that of hashicorp/memberlist's security.go: the version byte 1, a nonce and the AES-GCM
// ciphertext.
func (m machine) ping() ([]byte, error) {
	if m.ClusterTLS.GossipKeys == "" {
		return []byte(ping), nil
	}
	keys, err := keyfile.Read(m.ClusterTLS.GossipKeys)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(keys[0])
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, err
	}
	return gcm.Seal([]byte{1}, nil, []byte(ping), nil), nil
}

// encrypted is memberlist's message type for encrypted messages.
const encrypted = 10

// pingByTCP sends a plaintext ping over TCP and returns the message type of the response. A peer
// that encrypts gossip responds with an encrypted error.
func (m machine) pingByTCP(ctx context.Context, address string) (kind byte, responded bool) {
	c, err := m.dial(ctx, address)
	if err != nil {
		return 0, false
	}
	defer func() { _ = c.Close() }()
	_ = c.SetDeadline(time.Now().Add(dialTimeout))
	_, _ = io.WriteString(c, ping)
	response := make([]byte, 1)
	_, err = io.ReadFull(c, response)
	return response[0], err == nil
}
