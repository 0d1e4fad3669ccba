package gossip

import (
	"bytes"
	"compress/lzw"
	"encoding/binary"
	"hash/crc32"
	"io"
	"math"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// aliveNode is memberlist's alive message.
type aliveNode struct {
	Incarnation uint32
	Node        string
	Addr        []byte
	Port        uint16
	Meta        []byte
	Vsn         []uint8
}

// accusation is memberlist's suspect or dead message.
type accusation struct {
	Incarnation uint32
	Node, From  string
}

// versions returns the protocol versions that each replica announces.
func versions() []uint8 { return []uint8{1, 5, 2, 0, 0, 0} }

// message encodes a message as memberlist does.
func message(t testing.TB, kind byte, content ...any) []byte {
	t.Helper()
	out := bytes.NewBuffer([]byte{kind})
	enc := codec.NewEncoder(out, new(codec.MsgpackHandle))
	for _, c := range content {
		if err := enc.Encode(c); err != nil {
			t.Fatal(err)
		}
	}
	return out.Bytes()
}

// deflated returns a compressed message whose content is b followed by the given number of zero
// bytes.
func deflated(t testing.TB, b []byte, zeros int64) []byte {
	t.Helper()
	var out bytes.Buffer
	w := lzw.NewWriter(&out, lzw.LSB, 8)
	_, err := w.Write(b)
	for block := make([]byte, 1<<16); err == nil && zeros > 0; zeros -= int64(len(block)) {
		_, err = w.Write(block)
	}
	if err == nil {
		err = w.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
	return message(t, compressMsg, compressed{Buf: out.Bytes()})
}

// compound returns a compound message.
func compound(parts ...[]byte) []byte {
	b := []byte{compoundMsg, byte(len(parts))}
	for _, p := range parts {
		b = binary.BigEndian.AppendUint16(b, uint16(len(p)))
	}
	return append(b, bytes.Join(parts, nil)...)
}

func withCRC(b []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{crcMsg}, crc32.ChecksumIEEE(b)), b...)
}

// However a packet is nested and compressed, it never unpacks to more than a replica would send.
func TestSplitPacket(t *testing.T) {
	now := time.Now()
	ping := message(t, pingMsg, struct{ SeqNo uint32 }{1})
	honest := compound(ping, message(t, suspectMsg, accusation{1, "a-1", "b-1"}))
	for name, c := range map[string]struct {
		packet []byte
		parts  int
		fails  bool
	}{
		"ping":                   {ping, 1, false},
		"typical":                {withCRC(deflated(t, honest, 0)), 2, false},
		"wrong checksum":         {append(withCRC(ping), 1), 0, true},
		"a bomb":                 {deflated(t, ping, 1<<17), 0, true},
		"compressed twice":       {deflated(t, deflated(t, ping, 0), 0), 0, true},
		"compressed in compound": {compound(ping, deflated(t, ping, 0)), 1, true},
		"nested":                 {compound(compound(ping), ping), 1, true},
		"truncated":              {honest[:len(honest)-1], 1, false},
		"truncated header":       {honest[:4], 0, true},
		"empty":                  {[]byte{compoundMsg, 0}, 0, true},
		"no bytes":               {nil, 0, true},
		"a truncated claim":      {[]byte{suspectMsg}, 0, true},
		"user message":           {[]byte{userMsg, 1}, 0, true},
		"last incarnation": {compound(ping, message(t, suspectMsg, accusation{math.MaxUint32, "a-1", "b-1"})),
			1, true},
	} {
		if parts, err := splitPacket(c.packet, now); len(parts) != c.parts || (err != nil) != c.fails {
			t.Errorf("%s: %d parts, error %v", name, len(parts), err)
		}
	}
}

// A member list loses the nodes that no replica would send, and a malformed stream is rejected.
func TestReadStream(t *testing.T) {
	list := func(vsn ...uint8) []byte { return message(t, pushPullMsg, stateHeader{Nodes: 1}, nodeState{Vsn: vsn}) }
	empty := message(t, pushPullMsg, stateHeader{})
	for name, c := range map[string]struct{ in, want []byte }{
		"a replica":             {list(versions()...), list(versions()...)},
		"too few versions":      {list(1, 5, 2), empty},
		"its newest is too old": {list(1, 1, 2, 0, 0, 0), empty},
		"a delegate protocol":   {list(1, 5, 2, 0, 1, 1), empty},
		"a negative count":      {message(t, pushPullMsg, stateHeader{Nodes: -1}), nil},
		"no bytes":              {nil, nil},
		"a truncated label":     {[]byte{labelMsg, 2, 'l'}, nil},
	} {
		var got []byte
		checked, err := readStream(bytes.NewReader(c.in), time.Now())
		if err == nil {
			got, err = io.ReadAll(checked)
		}
		if !bytes.Equal(got, c.want) || (err != nil) != (c.want == nil) {
			t.Errorf("%s: %x, error %v", name, got, err)
		}
	}
}
