package keys

import (
	"errors"
	"os"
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
	if err := os.WriteFile(file, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(data); err == nil || !strings.Contains(err.Error(), storage.KeysFile) {
		t.Errorf("a damaged file: %v", err)
	}
}
