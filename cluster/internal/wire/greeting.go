package wire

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
//	accepter: greetingAnswer, with its Hello and its signature
//	dialer:   greetingAnswer, with its signature
//	accepter: greetingAnswer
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
	greetingVersion byte = 2
	firstVersion    byte = 1
)

// greeting is the first message of a dialer.
type greeting struct {
	kind   byte
	target string
	from   Peer
	hello  peers.Hello
}

// encode returns the bytes that readGreeting reads.
func (g greeting) encode() ([]byte, error) {
	b := appendText(appendText(appendText([]byte{g.kind, greetingVersion}, g.from.Cluster), g.target), g.from.ID)
	return appendMessage(b, g.hello)
}

// errSilent is the end of a connection that has sent nothing. It comes from a health check, a port
// scan or certs.Peers.Obstacle.
var errSilent = errors.New("it has sent nothing")

// errFirstRelease refuses a replica of release 0.1.0.
var errFirstRelease = errors.New(
	"release 0.1.0 cannot be part of a cluster with this version: upgrade it to 0.2.0 first")

// readGreeting reads the first message of a dialer, and no further.
func readGreeting(r io.Reader) (g greeting, err error) {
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
	if version != firstVersion && version != greetingVersion {
		return g, fmt.Errorf("greeting of version %d: upgrade the older of the two replicas", version)
	}
	for _, field := range []*string{&g.from.Cluster, &g.target, &g.from.ID} {
		if *field, err = readText(r); err != nil {
			return g, fmt.Errorf("read greeting: %w", err)
		}
	}
	if version == firstVersion {
		return g, errFirstRelease
	}
	if err := readMessage(r, &g.hello); err != nil {
		return g, err
	}
	g.hello, err = g.hello.Checked()
	return g, err
}

// maxHello bounds each JSON message of the greeting, in bytes.
const maxHello = 4096

// greetingAnswer is each message of a greeting but the first. With it one side accepts or refuses the other.
type greetingAnswer struct {
	Reason    string       `json:"reason,omitempty"`    // of a refusal, "" to accept
	History   bool         `json:"history,omitempty"`   // refuses the data path of the other side, which must end
	Another   bool         `json:"another,omitempty"`   // another replica listens here than the dialer wants to reach
	Hello     *peers.Hello `json:"hello,omitempty"`     // of the accepter
	Signature string       `json:"signature,omitempty"` // of the claim
}

// errHistory refuses the data path of a replica.
type errHistory struct{ reason string }

// Error returns the reason.
func (e *errHistory) Error() string { return e.reason }

// err returns the refusal as an error, nil if the answer accepts.
func (a greetingAnswer) err() error {
	switch {
	case a.Reason == "":
		return nil
	case a.History:
		return &errHistory{a.Reason}
	case a.Another:
		return &errAnother{refusedBy + a.Reason}
	}
	return fmt.Errorf("%s%s", refusedBy, a.Reason)
}

// checkAnswer returns the refusal of the other side, nil for none. If that refuses the data path of this replica, the
// replica ends. A refusal without a due proof of membership does not count.
func (p *Port) checkAnswer(theirs greetingAnswer, cluster string, from trust) error {
	err := theirs.err()
	if me := p.self.Self(); (from == proved || from == trusted) && theirs.History && me.Cluster != "" &&
		me.Cluster == cluster {
		p.self.DataRefused(theirs.Reason)
	}
	return err
}

// refusedBy is the beginning of the error of a greeting that the other side has refused.
const refusedBy = "refused: "

// refusalAnswer returns the greetingAnswer that refuses a replica for a reason. A refusal of its
// data path counts only within one cluster.
func refusalAnswer(err error, me, other Peer) greetingAnswer {
	var h *errHistory
	var another *errAnother
	return greetingAnswer{
		Reason:  err.Error(),
		Another: errors.As(err, &another),
		History: errors.As(err, &h) && me.Cluster != "" && me.Cluster == other.Cluster,
	}
}

// sendAnswer sends a message of the greeting.
func sendAnswer(to io.Writer, a greetingAnswer) error {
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
	if len(raw) > maxHello {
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
	if n > maxHello {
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

// appendText appends a text of at most 255 bytes, and its length before it. It cuts a longer one.
func appendText(b []byte, s string) []byte {
	s = s[:min(len(s), 255)]
	return append(append(b, byte(len(s))), s...)
}

// readText reads what appendText has appended, and no further.
func readText(r io.Reader) (string, error) {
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
