package gossip

import (
	"bufio"
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"github.com/raftlookupd/raftlookupd/cluster/internal/keys"
)

// Joining with memberlist merges both member lists before either side can see whom it is talking to. A
// peek is the same push/pull exchange with an empty list. A peek returns what the other side knows, and
// changes nothing on either side. memberlist has no API for a peek, so this file implements memberlist's
// stream format.

// encryptionVersion is the format of encrypted messages in memberlist's protocol version 2: AES-GCM
// with the nonce in front, and no padding.
const encryptionVersion = 1

var (
	errEncrypted    = errors.New("its gossip is encrypted with a key that this replica does not have")
	errNotEncrypted = errors.New("its gossip is not encrypted, but this replica's is")
)

// pullMembers asks the replica at the other end of conn for its members; see decodeMembers.
func pullMembers(ctx context.Context, conn net.Conn, ring keys.Ring) ([]Member, error) {
	if err := conn.SetDeadline(time.Now().Add(seedTimeout)); err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	request, err := emptyPushPull(ring)
	if err != nil {
		return nil, err
	}
	if _, err := conn.Write(request); err != nil {
		return nil, err
	}
	response := bufio.NewReader(conn)
	first, err := response.Peek(1)
	if err != nil {
		return nil, err
	}
	if first[0] == encryptMsg {
		plain, err := decryptStream(response, ring)
		if err != nil {
			return nil, err
		}
		members, err := decodeMembers(bytes.NewReader(plain))
		if errors.Is(err, errRejected) {
			// This replica has keys from the middle of a rotation. It can read the response, but the
			// other side has already dropped the key that encrypted the request.
			err = errEncrypted
		}
		return members, err
	}
	members, err := decodeMembers(response)
	if len(ring.Keys) > 0 && (err == nil || errors.Is(err, errRejected)) {
		return nil, errNotEncrypted
	}
	return members, err
}

// emptyPushPull returns a push/pull request without nodes. If the ring has a primary key, the
// request is encrypted with that key.
func emptyPushPull(ring keys.Ring) ([]byte, error) {
	plain := bytes.NewBuffer([]byte{pushPullMsg})
	if err := codec.NewEncoder(plain, new(codec.MsgpackHandle)).Encode(stateHeader{}); err != nil {
		return nil, err
	}
	if len(ring.Keys) == 0 {
		return plain.Bytes(), nil
	}
	aead, err := newAEAD(ring.Keys[0])
	if err != nil {
		return nil, err
	}
	header := binary.BigEndian.AppendUint32([]byte{encryptMsg}, uint32(1+plain.Len()+aead.Overhead()))
	sealed := aead.Seal([]byte{encryptionVersion}, nil, plain.Bytes(), header)
	return append(header, sealed...), nil
}

// decryptStream reads one encrypted message, and decrypts it with any key of the ring.
func decryptStream(in io.Reader, ring keys.Ring) ([]byte, error) {
	header := make([]byte, 5)
	if _, err := io.ReadFull(in, header); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(header[1:])
	if size == 0 || size > maxStream {
		return nil, fmt.Errorf("%w: an encrypted message of %d bytes", errForeign, size)
	}
	sealed := make([]byte, size)
	if _, err := io.ReadFull(in, sealed); err != nil {
		return nil, err
	}
	for _, key := range ring.Keys {
		aead, err := newAEAD(key)
		if err != nil {
			return nil, err
		}
		if plain, err := aead.Open(nil, nil, sealed[1:], header); err == nil {
			return plain, nil
		}
	}
	return nil, errEncrypted
}

func newAEAD(key keys.Key) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}

// errRejected means that memberlist responded with an error. memberlist does so when it cannot
// decrypt a request.
var errRejected = errors.New("it rejected the request")

// decodeMembers decodes a push/pull response, and returns the valid nodes that are alive or have left.
func decodeMembers(response io.Reader) ([]Member, error) {
	checked, err := readStream(response, time.Now())
	if err != nil {
		return nil, err
	}
	in := bufio.NewReader(checked)
	switch kind, err := in.ReadByte(); {
	case err != nil:
		return nil, err
	case kind == errMsg:
		return nil, errRejected
	case kind != pushPullMsg:
		return nil, fmt.Errorf("%w: first byte is %d", errForeign, kind)
	}
	dec := codec.NewDecoder(in, new(codec.MsgpackHandle))
	var header stateHeader
	if err := dec.Decode(&header); err != nil {
		return nil, err
	}
	var members []Member
	for range header.Nodes {
		var n nodeState
		if err := dec.Decode(&n); err != nil {
			return nil, err
		}
		ip, validIP := netip.AddrFromSlice(n.Addr)
		meta, err := decodeMeta(n.Meta)
		state := memberlist.NodeStateType(n.State)
		if err != nil || !validIP || (state != memberlist.StateAlive && state != memberlist.StateLeft) {
			continue
		}
		members = append(members, Member{
			Meta:         meta,
			Node:         n.Name,
			Gossip:       netip.AddrPortFrom(ip.Unmap(), n.Port).String(),
			Alive:        state == memberlist.StateAlive,
			announcement: string(n.Meta),
		})
	}
	return members, nil
}
