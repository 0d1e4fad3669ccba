package keys

import (
	"encoding/base64"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
)

func TestStore(t *testing.T) {
	data, err := storage.OpenDataPath(t.TempDir(), "r1", false)
	if err != nil {
		t.Fatal(err)
	}
	defer data.Close()
	open := func() *Store {
		s, err := Open(data)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := open()
	want := Keys{Cluster: "c", Members: Ring{}.With(New())}
	if err := s.Update(func(Keys) (Keys, error) { return want, nil }); err != nil {
		t.Fatal(err)
	}
	s.Subscribe(func() { t.Error("a subscriber was called without a change") })
	if err := s.Update(func(Keys) (Keys, error) { return want, nil }); err != nil {
		t.Fatal(err)
	}
	if err := s.Update(func(Keys) (Keys, error) { return Keys{}, errors.New("no") }); err == nil {
		t.Error("Update did not return the error")
	}
	for name, s := range map[string]*Store{"immediately": s, "after a restart": open()} {
		if !s.Get("c").Equal(want) || !s.Get("").Equal(Keys{}) || !s.Get("other").Equal(Keys{}) {
			t.Errorf("%s: %+v", name, s.Get("c"))
		}
	}
	file := data.Path(storage.KeysFile)
	if at, err := os.Stat(file); err != nil || at.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, error %v", at.Mode(), err)
	}
	// A file from before checksums gets one, unless the data path must not change.
	const old = `{"cluster_id":"c"}`
	for _, data.Unchanged = range []bool{true, false} {
		if err := os.WriteFile(file, []byte(old), 0o600); err != nil {
			t.Fatal(err)
		}
		cluster := open().Cluster()
		if text, _ := os.ReadFile(file); cluster != "c" || (string(text) == old) != data.Unchanged {
			t.Errorf("unchanged %v: cluster %q, %s", data.Unchanged, cluster, text)
		}
	}
	before, _ := os.Stat(file)
	open()
	if after, _ := os.Stat(file); !os.SameFile(before, after) {
		t.Error("a file with a checksum was rewritten")
	}
	if err := os.WriteFile(file, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(data); err == nil || !strings.Contains(err.Error(), storage.KeysFile) {
		t.Errorf("a damaged file: %v", err)
	}
}

// The operator hears once that the cluster no longer uses the key in the file.
func TestReplacedKeyFileIsLogged(t *testing.T) {
	used, path := New(), filepath.Join(t.TempDir(), "key")
	var s Store
	s.current.Store(&Keys{Gossip: Ring{}.With(used)})
	replaced := New()
	for i, c := range []struct {
		key             Key
		changed, logged bool
	}{{used, true, false}, {replaced, true, true}, {replaced, false, false}, {nil, true, false}} {
		if err := os.WriteFile(path, []byte(base64.StdEncoding.EncodeToString(c.key)), 0o600); err != nil {
			t.Fatal(err)
		}
		if c.key == nil {
			path = ""
		}
		var log strings.Builder
		changed, err := s.ReadFile(path, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil || changed != c.changed || (log.Len() > 0) != c.logged {
			t.Errorf("step %d: changed %v, %v, log %q", i, changed, err, log.String())
		}
	}
	s.SetFile(Ring{}.With(replaced))
	if _, err := s.ReadFile(t.TempDir()+"/missing", nil); err == nil || s.File().Primary() != replaced.Fingerprint() {
		t.Errorf("a missing file has changed the keys to %v, error %v", s.File(), err)
	}
	if got := s.Gossip(); !got.equal(Ring{}.With(used)) {
		t.Errorf("gossip accepts %v, want only %v", got, used)
	}
}
