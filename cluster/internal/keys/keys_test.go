package keys

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

// During a rotation, replicas that are one step apart accept each other's signatures and can
// decrypt each other's gossip.
func TestAdjacentRotationStepsAreCompatible(t *testing.T) {
	first := Keys{Cluster: "c"}
	first.Members = first.Members.With(New())
	first.Gossip = first.Gossip.With(New())
	before := first
	steps := 0
	for k := first.Rotated(); ; steps++ {
		for _, pair := range [][2]Keys{{before, k}, {k, before}} {
			if !pair[0].Verify(pair[1].Sign("text"), "text") {
				t.Errorf("step %d: a signature was rejected", steps)
			}
			if pair[0].Gossip.Find(pair[1].Gossip.Keys[0].Fingerprint()) < 0 {
				t.Errorf("step %d: gossip cannot be decrypted", steps)
			}
		}
		next, more := k.Next()
		if !more {
			if k.Rotating() || !k.Required || len(k.Members.Keys) != 1 || len(k.Gossip.Keys) != 1 ||
				k.Verify(first.Sign("text"), "text") || k.Gossip.Primary() == first.Gossip.Primary() {
				t.Errorf("the rotation ended with %+v", k)
			}
			break
		}
		if steps > 9 {
			t.Fatal("the rotation does not end")
		}
		before, k = k, next
	}
}

func TestSignature(t *testing.T) {
	k := Keys{Cluster: "c"}
	if k.Sign("text") != "" || k.Verify("", "text") {
		t.Error("signed without a key")
	}
	k.Members = k.Members.With(New())
	signature := k.Sign("ab", "c")
	if !k.Verify(signature, "ab", "c") {
		t.Error("a valid signature was rejected")
	}
	for _, other := range [][]string{{"a", "bc"}, {"abc"}, {"ab", "c", ""}, nil} {
		if k.Verify(signature, other...) {
			t.Errorf("the signature is also valid for %q", other)
		}
	}
	k.Gossip = k.Gossip.With(New())
	for _, wrong := range []string{"", signature[:19], signature[:19] + "!", signature + "A",
		Keys{Members: k.Gossip}.Sign("ab", "c"), Keys{Members: Ring{}.With(nil)}.Sign("ab", "c")} {
		if k.Verify(wrong, "ab", "c") {
			t.Errorf("%q passes for %q", wrong, signature)
		}
	}
}

func TestKeysAreNotPrinted(t *testing.T) {
	key := New()
	k := Keys{Cluster: "c", Gossip: Ring{}.With(key)}
	var out bytes.Buffer
	for _, v := range []any{key, k.Gossip, k, &k} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x", "%q", "%d"} {
			_, _ = fmt.Fprintf(&out, verb+"\n", v)
		}
		slog.New(slog.NewJSONHandler(&out, nil)).Info("text", "value", v)
		slog.New(slog.NewTextHandler(&out, nil)).Info("text", "value", v)
	}
	for _, secret := range []string{string(key), hex.EncodeToString(key), base64.StdEncoding.EncodeToString(key),
		fmt.Sprint(key[0], key[1], key[2])} {
		if strings.Contains(strings.ToLower(out.String()), strings.ToLower(secret)) {
			t.Errorf("%q is in:\n%s", secret, out.String())
		}
	}
}

// A replica has confirmed the keys only if its own are the same in every respect.
func TestEqual(t *testing.T) {
	k := First("c")
	for name, change := range map[string]func(*Keys){
		"cluster":  func(k *Keys) { k.Cluster = "other" },
		"step":     func(k *Keys) { k.Step++ },
		"required": func(k *Keys) { k.Required = true },
		"members":  func(k *Keys) { k.Members = Ring{}.With(New()) },
		"sole":     func(k *Keys) { k.Members.Sole = k.Members.Primary() },
		"gossip":   func(k *Keys) { k.Gossip = k.Members },
	} {
		other := k
		if change(&other); k.Equal(other) {
			t.Errorf("a difference in %s is ignored", name)
		}
	}
}
