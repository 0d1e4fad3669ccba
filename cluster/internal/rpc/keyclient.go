package rpc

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
	"github.com/raftlookupd/raftlookupd/cluster/internal/port"
)

const (
	// KeysPath is where the leader POSTs the cluster's keys to a replica, and where a replica that
	// has presented a certificate can GET them.
	KeysPath = "/keys"
	// MaxKeys bounds the size of the encoded keys, in bytes.
	MaxKeys = 4 << 10
)

// keysTimeout bounds GiveKeys. The other replica writes the keys to its disk, which may be slow.
const keysTimeout = 5 * time.Second

// GiveKeys implements keys.Replicas. GiveKeys opens a dedicated connection, because it has to know
// that the connection is encrypted before it sends gossip keys.
func (c *Client) GiveKeys(ctx context.Context, id string, k keys.Keys) (has keys.Keys, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.peers.ScaleTimeout(keysTimeout))
	defer cancel()
	conn, err := c.port.Dial(ctx, port.KindCall, id)
	if err != nil {
		return has, err
	}
	defer func() { _ = conn.Close() }()
	if len(k.Gossip.Keys) > 0 && !port.IsEncrypted(conn) {
		return has, keys.ErrPlain
	}
	body, err := json.Marshal(k)
	if err != nil {
		return has, err
	}
	// Once the replica has these keys, it closes the connections that they revoke.
	if err := c.port.AwaitReplacements(ctx, id); err != nil {
		return has, err
	}
	response, err := exchange(ctx, conn, http.MethodPost, body)
	if err != nil || len(response) == 0 {
		return k, err
	}
	return has, json.Unmarshal(response, &has)
}

// FetchedKeys is the response to a GET request for KeysPath.
type FetchedKeys struct {
	keys.Keys
	// FromLeader is set if the replica that responded is the leader.
	FromLeader bool `json:"from_leader,omitempty"`
}

// AskKeys fetches the cluster's keys from the replica at an address, and also returns that
// replica's Hello. The caller authenticates with its certificate, so AskKeys fails with
// keys.ErrPlain without TLS.
func (c *Client) AskKeys(ctx context.Context, address string) (k FetchedKeys, other peers.Hello, err error) {
	other, err = c.port.Probe(ctx, "", address)
	if err != nil {
		return k, other, err
	}
	conn, err := c.port.DialAddress(ctx, port.KindCall, other.ID, address)
	if err != nil {
		return k, other, err
	}
	defer func() { _ = conn.Close() }()
	if !port.IsEncrypted(conn) {
		return k, other, keys.ErrPlain
	}
	body, err := exchange(ctx, conn, http.MethodGet, nil)
	if err != nil {
		return k, other, err
	}
	return k, other, json.Unmarshal(body, &k)
}

// exchange sends one request for KeysPath over conn and returns the response body. Any status other
// than 200 is an error.
func exchange(ctx context.Context, conn net.Conn, method string, body []byte) ([]byte, error) {
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	req, err := http.NewRequestWithContext(ctx, method, "http://replica"+KeysPath, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Close = true
	if err := req.Write(conn); err != nil {
		return nil, fmt.Errorf("exchange keys: %w", err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), req)
	if err != nil {
		return nil, fmt.Errorf("exchange keys: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	response, err := io.ReadAll(io.LimitReader(resp.Body, MaxKeys))
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", resp.Status, strings.TrimSpace(string(response)))
	}
	return response, err
}
