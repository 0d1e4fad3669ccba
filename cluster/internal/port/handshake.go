package port

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
)

// Each connection of the cluster port begins with a greeting:
//
//	dialer:   kind byte | version byte | cluster id | id that it wants to reach | its own id | Hello
//	accepter: reply, with its Hello and its signature
//	dialer:   reply, with its signature
//	accepter: reply
//
// Each side signs the other's challenge with the keys of the cluster, see claim. It judges the other only after that.
//
// An id is a text: its length in one byte, then its bytes. The connection ends if the accepter has
// another id or is of another cluster, because addresses move between machines. A Raft server obeys
// any message of a higher term: see hashicorp/raft issue 643, and TestPlainRaftObeysAnotherCluster
// in package librarybugs. It also ends if one side refuses the data path of the other, see
// peers.Table.Meet.
//
// A replica of release 0.1.0 greets with version 1, which has no Hello. It is refused with a text, as it expects.
const (
	handshakeVersion byte = 2
	legacyVersion    byte = 1
)

// greeting is the first message of a dialer.
type request struct {
	kind   byte
	target string
	from   Peer
	hello  peers.Hello
}

// encode returns the bytes that readRequest reads.
func (g request) encode() ([]byte, error) {
	b := appendString(appendString(appendString([]byte{g.kind, handshakeVersion}, g.from.Cluster), g.target), g.from.ID)
	return appendMessage(b, g.hello)
}

// errSilent is the end of a connection that has sent nothing. It comes from a health check, a port
// scan or certs.Peers.Obstacle.
var errSilent = errors.New("it has sent nothing")

// errLegacyVersion refuses a replica of release 0.1.0.
var errLegacyVersion = errors.New(
	"release 0.1.0 cannot be part of a cluster with this version: upgrade it to 0.2.0 first")

// readRequest reads the first message of a dialer, and no further.
func readRequest(r io.Reader) (g request, err error) {
	var start [2]byte
	if _, err := io.ReadFull(r, start[:]); errors.Is(err, io.EOF) {
		return g, errSilent
	} else if err != nil {
		return g, fmt.Errorf("read greeting: %w", err)
	}
	var version byte
	g.kind, version = start[0], start[1]
	if what := describeForeign(g.kind, version); what != "" {
		return g, errors.New(what)
	}
	if version != legacyVersion && version != handshakeVersion {
		return g, fmt.Errorf("greeting of version %d: upgrade the older of the two replicas", version)
	}
	for _, field := range []*string{&g.from.Cluster, &g.target, &g.from.ID} {
		if *field, err = readString(r); err != nil {
			return g, fmt.Errorf("read greeting: %w", err)
		}
	}
	if version == legacyVersion {
		return g, errLegacyVersion
	}
	if err := readMessage(r, &g.hello); err != nil {
		return g, err
	}
	g.hello, err = g.hello.Checked()
	return g, err
}

// maxMessage bounds each JSON message of the greeting, in bytes.
const maxMessage = 4096

// reply is each message of a greeting but the first. With it one side accepts or refuses the other.
type reply struct {
	Reason    string       `json:"reason,omitempty"`    // of a refusal, "" to accept
	History   bool         `json:"history,omitempty"`   // refuses the data path of the other side, which must end
	Another   bool         `json:"another,omitempty"`   // another replica listens here than the dialer wants to reach
	Hello     *peers.Hello `json:"hello,omitempty"`     // of the accepter
	Signature string       `json:"signature,omitempty"` // of the claim
}

// historyError refuses the data path of a replica.
type historyError struct{ reason string }

// Error returns the reason.
func (e *historyError) Error() string { return e.reason }

// err returns the refusal as an error, nil if the answer accepts.
func (a reply) err() error {
	switch {
	case a.Reason == "":
		return nil
	case a.History:
		return &historyError{a.Reason}
	case a.Another:
		return &wrongTargetError{rejectedPrefix + a.Reason}
	}
	return fmt.Errorf("%s%s", rejectedPrefix, a.Reason)
}

// checkReply returns the refusal of the other side, nil for none. If that refuses the data path of this replica, the
// replica ends. A refusal without a due proof of membership does not count.
func (p *Port) checkReply(theirs reply, cluster string, from trust) error {
	err := theirs.err()
	if me := p.local.Self(); (from == authenticated || from == trusted) && theirs.History && me.Cluster != "" &&
		me.Cluster == cluster {
		p.Close() // A vote from this replica could elect a leader that lacks an acknowledged change.
		p.local.DataRefused(theirs.Reason)
	}
	return err
}

// rejectedPrefix is the beginning of the error of a greeting that the other side has refused.
const rejectedPrefix = "refused: "

// rejectionReply returns the reply that refuses a replica for a reason. A refusal of its
// data path counts only within one cluster.
func rejectionReply(err error, me, other Peer) reply {
	var h *historyError
	var another *wrongTargetError
	return reply{
		Reason:  err.Error(),
		Another: errors.As(err, &another),
		History: errors.As(err, &h) && me.Cluster != "" && me.Cluster == other.Cluster,
	}
}

// sendReply sends a message of the greeting.
func sendReply(to io.Writer, a reply) error {
	b, err := appendMessage(nil, a)
	if err == nil {
		_, err = to.Write(b)
	}
	return err
}

// appendMessage appends m as JSON, and its length in two bytes before it.
func appendMessage(b []byte, m any) ([]byte, error) {
	raw, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("encode greeting: %w", err)
	}
	if len(raw) > maxMessage {
		return nil, fmt.Errorf("encode greeting: %d bytes", len(raw))
	}
	return append(binary.BigEndian.AppendUint16(b, uint16(len(raw))), raw...), nil
}

// readMessage reads what appendMessage has appended, and no further.
func readMessage(r io.Reader, m any) error {
	var length [2]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint16(length[:])
	if n > maxMessage {
		return fmt.Errorf("read greeting: %d bytes", n)
	}
	raw := make([]byte, n)
	if _, err := io.ReadFull(r, raw); err != nil {
		return err
	}
	if err := json.Unmarshal(raw, m); err != nil {
		return fmt.Errorf("read greeting: %w", err)
	}
	return nil
}

// appendString appends a text of at most 255 bytes, and its length before it. It cuts a longer one.
func appendString(b []byte, s string) []byte {
	s = s[:min(len(s), 255)]
	return append(append(b, byte(len(s))), s...)
}

// readString reads what appendString has appended, and no further.
func readString(r io.Reader) (string, error) {
	var buf [255]byte
	if _, err := io.ReadFull(r, buf[:1]); err != nil {
		return "", err
	}
	n := buf[0]
	if _, err := io.ReadFull(r, buf[:n]); err != nil {
		return "", err
	}
	return string(buf[:n]), nil
}
