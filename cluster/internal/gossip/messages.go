package gossip

import (
	"bufio"
	"bytes"
	"compress/lzw"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// The first byte of a message, which memberlist does not export (its net.go).
const (
	pingMsg     = 0
	suspectMsg  = 3
	aliveMsg    = 4
	deadMsg     = 5
	ackMsg      = 2
	pushPullMsg = 6
	compoundMsg = 7
	userMsg     = 8
	compressMsg = 9
	encryptMsg  = 10
	crcMsg      = 12
	errMsg      = 13
	labelMsg    = 244
)

const (
	// maxPacket bounds a packet. memberlist fills up to 1,402 bytes, the label and the encryption
	// included, and then adds a checksum of 5.
	maxPacket = 1500
	// maxNodes and maxStream bound a list of nodes that a replica sends over TCP. A node takes up
	// to 700 bytes. A replica knows the servers of its cluster, maxNonServers others, and those
	// that died within a minute.
	maxNodes  = 512
	maxStream = 512 << 10
)

// Messages of memberlist, as far as a replica looks at them. The names of the fields are part of the format.
type (
	compressed struct {
		Algo uint8 // 0 is LZW, the only one
		Buf  []byte
	}
	claim struct{ Incarnation uint32 } // of a node that is alive, suspect or dead
	// stateHeader is followed by so many nodeStates.
	stateHeader struct {
		Nodes        int
		UserStateLen int
		Join         bool
	}
	nodeState struct {
		Name        string
		Addr        []byte
		Port        uint16
		Meta        []byte
		Incarnation uint32
		State       int
		Vsn         []uint8
	}
)

// newestIncarnation returns the greatest incarnation of memberlist that is believed at that time: the seconds since
// 1970. A replica counts from 1 at each start, and refutes what is wrong about it by a greater incarnation. No replica
// could refute the greatest uint32. This limit grows, so that a second later there is a greater one.
func newestIncarnation(now time.Time) uint32 {
	const least = 1 << 20 // for a clock that is not set yet
	// wall clock: it only has to grow over the years
	return uint32(min(max(now.Unix(), least), math.MaxUint32-1))
}

// errForeign means that a connection is from another program than a replica.
var errForeign = errors.New("no replica sends this")

// splitPacket returns the messages in a packet that memberlist may see, each without checksum,
// compression and label. It returns an error if no replica sends such a packet. An encrypted packet
// begins with 0 or 1, and is returned as it is.
func splitPacket(b []byte, now time.Time) ([][]byte, error) {
	if len(b) > 5 && b[0] == crcMsg {
		if crc32.ChecksumIEEE(b[5:]) != binary.BigEndian.Uint32(b[1:]) {
			return nil, errors.New("its checksum is wrong")
		}
		b = b[5:]
	}
	if len(b) > 0 && b[0] == compressMsg {
		inflated, err := inflate(codec.NewDecoderBytes(b[1:], new(codec.MsgpackHandle)), maxPacket)
		if err != nil {
			return nil, err
		}
		if b, err = io.ReadAll(inflated); err != nil {
			return nil, err
		}
	}
	parts := [][]byte{b}
	if len(b) > 1 && b[0] == compoundMsg {
		parts = splitCompound(b[1:])
	}
	all := len(parts)
	parts = slices.DeleteFunc(parts, func(part []byte) bool { return !believable(part, now) })
	if len(parts) < all || all == 0 {
		return parts, errors.New("it has a message that no replica sends")
	}
	return parts, nil
}

// splitCompound returns the messages of a compound message: their number, their lengths in two bytes each, and they
// themselves. It leaves out those that are cut off.
func splitCompound(b []byte) (parts [][]byte) {
	n := int(b[0])
	lengths, rest := b[1:], b[min(len(b), 1+2*n):]
	for i := 0; i < n && len(lengths) >= 2*n; i++ {
		length := int(binary.BigEndian.Uint16(lengths[2*i:]))
		if length > len(rest) {
			break
		}
		parts, rest = append(parts, rest[:length:length]), rest[length:]
	}
	return parts
}

// believable reports whether a replica may have sent a message in a packet. Replicas send no messages of users, and do
// not nest compressed and compound ones.
func believable(message []byte, now time.Time) bool {
	if len(message) == 0 {
		return false
	}
	switch message[0] {
	case suspectMsg, aliveMsg, deadMsg:
		var c claim
		err := codec.NewDecoderBytes(message[1:], new(codec.MsgpackHandle)).Decode(&c)
		return err == nil && c.Incarnation <= newestIncarnation(now)
	case compoundMsg, compressMsg, crcMsg, userMsg:
		return false
	}
	return true
}

// inflate decodes a compressed message, and returns a reader of its content. That fails after limit bytes.
func inflate(dec *codec.Decoder, limit int64) (*bufio.Reader, error) {
	var c compressed
	if err := dec.Decode(&c); err != nil {
		return nil, fmt.Errorf("decode a compressed message: %w", err)
	}
	if c.Algo != 0 {
		return nil, fmt.Errorf("its compression %d is unknown", c.Algo)
	}
	const litWidth = 8
	return bufio.NewReader(&bounded{lzw.NewReader(bytes.NewReader(c.Buf), lzw.LSB, litWidth), limit}), nil
}

// readStream reads the beginning of what comes in over a TCP connection, and returns what
// memberlist may read of it. A list of nodes is read as a whole. An encrypted message is returned
// as it is, because only a holder of the key can make one that memberlist opens.
func readStream(conn io.Reader, now time.Time) (io.Reader, error) {
	in := bufio.NewReader(&bounded{conn, maxStream})
	var out bytes.Buffer
	kind, err := in.ReadByte()
	if err == nil && kind == labelMsg {
		var size byte
		if size, err = in.ReadByte(); err == nil {
			out.Write([]byte{kind, size})
			_, err = io.CopyN(&out, in, int64(size))
		}
		if err == nil {
			kind, err = in.ReadByte()
		}
	}
	if err == nil && kind == compressMsg {
		if in, err = inflate(codec.NewDecoder(in, new(codec.MsgpackHandle)), maxStream); err == nil {
			kind, err = in.ReadByte()
		}
	}
	if err != nil {
		return nil, err
	}
	out.WriteByte(kind)
	switch kind {
	case pushPullMsg:
		return &out, copyState(&out, in, now)
	case pingMsg, ackMsg, errMsg, encryptMsg:
		return io.MultiReader(&out, in), nil
	}
	return nil, fmt.Errorf("%w: its first byte is %d", errForeign, kind)
}

// copyState copies a list of nodes without those that no replica announces. memberlist would reserve memory for as many
// nodes as the header says, and would refuse the whole list because of one with wrong versions.
func copyState(out io.Writer, in io.Reader, now time.Time) error {
	var handle codec.MsgpackHandle
	dec, enc := codec.NewDecoder(in, &handle), codec.NewEncoder(out, &handle)
	var header stateHeader
	if err := dec.Decode(&header); err != nil {
		return fmt.Errorf("decode a list of nodes: %w", err)
	}
	if header.Nodes < 0 || header.Nodes > maxNodes || header.UserStateLen != 0 {
		return fmt.Errorf("a list of %d nodes and %d other bytes: at most %d nodes are read",
			header.Nodes, header.UserStateLen, maxNodes)
	}
	var nodes []nodeState
	for range header.Nodes {
		var n nodeState
		if err := dec.Decode(&n); err != nil {
			return fmt.Errorf("decode a node: %w", err)
		}
		if n.Incarnation <= newestIncarnation(now) && len(n.Vsn) == 6 && checkVersions([6]uint8(n.Vsn)) == nil {
			nodes = append(nodes, n)
		}
	}
	header.Nodes = len(nodes)
	err := enc.Encode(&header)
	for i := range nodes {
		err = errors.Join(err, enc.Encode(&nodes[i]))
	}
	return err
}

// checkVersions returns an error unless a node speaks the protocol of all replicas, version 2. The
// versions are those of memberlist (least, greatest, spoken) and of its delegate.
func checkVersions(v [6]uint8) error {
	const spoken = memberlist.ProtocolVersion2Compatible
	if v[0] < 1 || v[0] > spoken || v[1] < spoken || v[2] != spoken || v[3] != 0 || v[5] != 0 {
		return fmt.Errorf("its protocol versions are %v, and replicas speak %d", v, spoken)
	}
	return nil
}

// bounded reads up to left bytes, and then fails.
type bounded struct {
	io.Reader
	left int64
}

// Read implements io.Reader.
func (b *bounded) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, errors.New("it is longer than any that a replica sends")
	}
	n, err := b.Reader.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	return n, err
}
