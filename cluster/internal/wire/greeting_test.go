package wire

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/peers"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

// No input makes the readers of a greeting panic or accept an invalid Hello.
func FuzzHello(f *testing.F) {
	f.Add([]byte(`{"name":"a","start":3,"nonces":[1,2,3],"last":9,"new":{"x":1}}`))
	f.Add([]byte(`{"reason":"no","history":true,"hello":{"start":1,"nonces":[1]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		framed := append([]byte{byte(len(data) >> 8), byte(len(data))}, data...)
		var h peers.Hello
		if err := readMessage(strings.NewReader(string(framed)), &h); err == nil {
			b := peers.NewTable()
			b.Update("id", func(r *peers.Record) { r.Start, r.Acked = storage.Start{Number: 2, Nonce: 2}, 5 })
			said, unsound := h.Checked()
			if known, v := b.Judge("id", said); unsound == nil && v.Refuses() && v.Explain(known, said) == "" {
				t.Error("refused without a word")
			}
			if raw, err := json.Marshal(h); err != nil || len(raw) == 0 {
				t.Error(err)
			}
		}
		var a greetingAnswer
		if readMessage(strings.NewReader(string(framed)), &a) == nil {
			_ = a.err()
		}
	})
}

func TestMessagesAreBounded(t *testing.T) {
	long := append(binary.BigEndian.AppendUint16(nil, maxHello+1), make([]byte, maxHello+1)...)
	if err := readMessage(bytes.NewReader(long), new(peers.Hello)); err == nil ||
		!strings.Contains(err.Error(), "4097 bytes") {
		t.Errorf("a longer message was read: %v", err)
	}
	if _, err := appendMessage(nil, peers.Hello{
		Replica: peers.Replica{Name: string(make([]byte, maxHello))},
	}); err == nil {
		t.Error("a longer message was written")
	}
}

// Replicas of release 0.2.0 read these bytes, and sign these texts.
func TestGreetingIsThatOfEarlierReleases(t *testing.T) {
	g := greeting{
		kind:   KindRaft,
		target: "to",
		from:   Peer{ID: "from", Cluster: "c"},
		hello:  peers.Hello{Replica: peers.Replica{Name: "n"}, Challenge: "x"},
	}
	b, err := g.encode()
	if want := "R\x02\x01c\x02to\x04from\x00J" +
		`{"name":"n","start":0,"nonces":null,"last":0,"address":"","challenge":"x"}`; err != nil || string(b) != want {
		t.Errorf("%q, %v, want %q", b, err, want)
	}
	if got, err := readGreeting(bytes.NewReader(b)); err != nil || !reflect.DeepEqual(got, g) {
		t.Errorf("%+v, %v, want %+v", got, err, g)
	}
	if got := strings.Join(g.claim("to", "y").by(byDialer), " "); got != "greeting dialer R c from to x y" {
		t.Errorf("the dialer signs %q", got)
	}
}
