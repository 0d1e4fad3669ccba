package port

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

// No input may make the readers of a handshake panic or accept an invalid Hello.
func FuzzHello(f *testing.F) {
	f.Add([]byte(`{"name":"a","start":3,"nonces":[1,2,3],"last":9,"new":{"x":1}}`))
	f.Add([]byte(`{"reason":"no","history":true,"hello":{"start":1,"nonces":[1]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		framed := append([]byte{byte(len(data) >> 8), byte(len(data))}, data...)
		var h peers.Hello
		if err := readMessage(strings.NewReader(string(framed)), &h); err == nil {
			b := peers.NewTable()
			b.Update("id", func(r *peers.Record) {
				r.Start = storage.Start{Number: 2, Nonce: 2}
				r.Acked = 5
			})
			checked, invalid := h.Checked()
			if known, v := b.CheckHello("id", checked); invalid == nil && v.Rejects() &&
				v.Explain(known, checked) == "" {
				t.Error("rejected without an explanation")
			}
			if raw, err := json.Marshal(h); err != nil || len(raw) == 0 {
				t.Error(err)
			}
		}
		var a handshakeReply
		if readMessage(strings.NewReader(string(framed)), &a) == nil {
			_ = a.err()
		}
	})
}

func TestMessagesAreBounded(t *testing.T) {
	long := append(binary.BigEndian.AppendUint16(nil, maxMessage+1), make([]byte, maxMessage+1)...)
	if err := readMessage(bytes.NewReader(long), new(peers.Hello)); err == nil ||
		!strings.Contains(err.Error(), "4097 bytes") {
		t.Errorf("an oversized message was read: %v", err)
	}
	if _, err := appendMessage(nil, peers.Hello{
		Replica: peers.Replica{Name: string(make([]byte, maxMessage))},
	}); err == nil {
		t.Error("an oversized message was written")
	}
}

// The previous release reads these bytes and signs these strings.
func TestHandshakeFormatIsStable(t *testing.T) {
	req := request{
		kind:   KindRaft,
		target: "to",
		from:   Peer{ID: "from", Cluster: "c"},
		hello:  peers.Hello{Replica: peers.Replica{Name: "n"}, Challenge: "x"},
	}
	b, err := req.encode()
	want := "R\x02\x01c\x02to\x04from\x00Y" +
		`{"name":"n","start":0,"nonces":null,"last":0,"address":"","reader":false,"challenge":"x"}`
	if err != nil || string(b) != want {
		t.Errorf("%q, %v, want %q", b, err, want)
	}
	if got, err := readRequest(bytes.NewReader(b)); err != nil || !reflect.DeepEqual(got, req) {
		t.Errorf("%+v, %v, want %+v", got, err, req)
	}
	if got := strings.Join(req.claim("to", "y").signedBy(byDialer), " "); got != "greeting dialer R c from to x y" {
		t.Errorf("the dialer signs %q", got)
	}
}

func FuzzRequest(f *testing.F) {
	f.Add([]byte("R\x02\x01c\x01i\x01o\x00\x23" + `{"name":"a","start":1,"nonces":[1]}`))
	f.Add([]byte("R\x01\x01c\x01i\x01o"))
	f.Fuzz(func(t *testing.T, data []byte) {
		req, err := readRequest(bytes.NewReader(data))
		if err == nil && (len(req.from.ID) > 255 || len(req.from.Cluster) > 255 ||
			len(req.hello.Nonces) > storage.MaxStarts) {
			t.Errorf("accepted an oversized request: %+v", req)
		}
	})
}
