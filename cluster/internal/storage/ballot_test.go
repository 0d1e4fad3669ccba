package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"testing"
)

func TestBallot(t *testing.T) {
	for _, b := range []ballot{{}, {term: 1}, {
		term:      1 << 62,
		votedIn:   7,
		ceiling:   1<<62 + termsAhead,
		candidate: strings.Repeat("r", maxCandidate),
	}} {
		raw, err := b.encode(9)
		if err != nil {
			t.Fatal(err)
		}
		if got, sequence, err := decodeBallot(append(raw, 0, 0)); got != b || sequence != 9 || err != nil {
			t.Errorf("%+v decodes as %+v, sequence %d, error %v", b, got, sequence, err)
		}
		for i := range raw {
			raw[i] ^= 1
			if _, _, err := decodeBallot(raw); !errors.Is(err, errBallot) {
				t.Errorf("%+v with a wrong byte %d: error %v", b, i, err)
			}
			raw[i] ^= 1
		}
		if _, _, err := decodeBallot(raw[:len(raw)-1]); !errors.Is(err, errBallot) {
			t.Errorf("%+v without its last byte: error %v", b, err)
		}
		raw[5] = ballotFormat + 1
		binary.BigEndian.PutUint32(raw, crc32.Checksum(raw[4:], castagnoli))
		if _, _, err := decodeBallot(raw); !errors.Is(err, errBallot) {
			t.Errorf("%+v in a later format: error %v", b, err)
		}
	}
	if _, err := (ballot{candidate: strings.Repeat("r", maxCandidate+1)}).encode(1); !errors.Is(err, errCandidate) {
		t.Errorf("a record that does not fit: error %v", err)
	}
}

func FuzzBallot(f *testing.F) {
	raw, _ := ballot{term: 3, votedIn: 2, ceiling: termsAhead, candidate: "r1"}.encode(4)
	f.Add(raw)
	f.Fuzz(func(t *testing.T, raw []byte) {
		b, sequence, err := decodeBallot(raw)
		if err != nil {
			return
		}
		if again, err := b.encode(sequence); err != nil || !bytes.HasPrefix(raw, again) {
			t.Errorf("%x is %+v, which becomes %x, error %v", raw, b, again, err)
		}
	})
}
