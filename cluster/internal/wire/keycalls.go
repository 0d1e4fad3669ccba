package wire

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
)

const (
	// KeysPath is where a replica accepts the keys of its cluster from the leader (POST). With GET it gives them to
	// replicas that have shown a certificate.
	KeysPath = "/keys"
	// MaxKeys bounds the encoded keys, in bytes.
	MaxKeys = 4 << 10
)

// keysWait bounds GiveKeys. The other replica writes the keys to its disk, which may be slow.
const keysWait = 5 * time.Second

// GiveKeys implements keys.Replicas. It opens a connection of its own, because whether that is encrypted matters.
func (p *Port) GiveKeys(ctx context.Context, id string, k keys.Keys) (has keys.Keys, err error) {
	ctx, cancel := context.WithTimeout(ctx, p.Book.ScaleTimeout(keysWait))
	defer cancel()
	c, err := p.Reach(ctx, KindCall, id)
	if err != nil {
		return has, err
	}
	defer func() { _ = c.Close() }()
	if len(k.Gossip.Keys) > 0 && !isEncrypted(c) {
		return has, keys.ErrPlain
	}
	body, err := json.Marshal(k)
	if err != nil {
		return has, err
	}
	answer, err := exchange(ctx, c, http.MethodPost, body)
	if err != nil || len(answer) == 0 {
		return k, err
	}
	return has, json.Unmarshal(answer, &has)
}

// AskKeys returns the keys of the cluster that a replica at an address is part of, and what that
// replica says of itself. This replica needs no key for that, but a certificate: it fails with
// keys.ErrPlain without TLS.
func AskKeys(ctx context.Context, p *Port, address string) (k keys.Keys, other peers.Hello, err error) {
	other, err = p.Probe(ctx, "", address)
	if err != nil {
		return k, other, err
	}
	c, err := p.Dial(ctx, KindCall, other.ID, address)
	if err != nil {
		return k, other, err
	}
	defer func() { _ = c.Close() }()
	if !isEncrypted(c) {
		return k, other, keys.ErrPlain
	}
	body, err := exchange(ctx, c, http.MethodGet, nil)
	if err != nil {
		return k, other, err
	}
	return k, other, json.Unmarshal(body, &k)
}

// exchange makes one call of KeysPath over a connection, and returns the body of the answer. A
// status but 200 is an error.
func exchange(ctx context.Context, c net.Conn, method string, body []byte) ([]byte, error) {
	defer context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })()
	req, err := http.NewRequestWithContext(ctx, method, "http://replica"+KeysPath, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Close = true
	if err := req.Write(c); err != nil {
		return nil, fmt.Errorf("ask for keys: %w", err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(c), req)
	if err != nil {
		return nil, fmt.Errorf("ask for keys: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, MaxKeys))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, strings.TrimSpace(string(answer)))
	}
	return answer, err
}
