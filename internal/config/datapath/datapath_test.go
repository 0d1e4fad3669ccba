package datapath

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

func TestChoose(t *testing.T) {
	const here, root, state = "/srv/raftlookupd.data", "/raftlookupd.data", "/var/lib/nsqlookupd"
	free := func(path string) Place { return Place{Path: path, Writable: true} }
	old := func(path string) Place { return Place{Path: path, Writable: true, Exists: true} }
	used := func(path string) Place { return Place{Path: path, Writable: true, Exists: true, InUse: true} }
	full := Place{Path: here, Writable: true, Full: true}
	shut := func(path string) Place { return Place{Path: path} }
	for name, c := range map[string]struct {
		places          Places
		alone, together string // "" for a temporary directory
	}{
		"a shell":                     {Places{free(here), Place{}, shut(system)}, here, here},
		"root in a shell":             {Places{free(here), Place{}, free(system)}, here, here},
		"data of an earlier start":    {Places{old(here), free(state), old(system)}, here, here},
		"such data in the root":       {Places{old(root), free(state), old(system)}, root, root},
		"such data that is shut":      {Places{Place{Path: here, Exists: true}, free(state), free(system)}, here, here},
		"a unit with StateDirectory":  {Places{shut(root), old(state), shut(system)}, state, state},
		"the same in a directory":     {Places{free(here), old(state), free(system)}, state, state},
		"a unit of root":              {Places{free(root), Place{}, free(system)}, system, system},
		"a unit of another user":      {Places{shut(root), Place{}, shut(system)}, "", root},
		"its StateDirectory is shut":  {Places{shut(root), shut(state), old(system)}, system, system},
		"a full disk":                 {Places{full, Place{}, free(system)}, "", here},
		"a second one in a directory": {Places{used(here), Place{}, free(system)}, "", here},
		"a second one as a service":   {Places{free(root), Place{}, used(system)}, "", system},
		"a second one with its state": {Places{free(here), used(state), free(system)}, "", state},
	} {
		for alone, want := range map[bool]string{true: c.alone, false: c.together} {
			got, temporary := c.places.Choose(alone)
			if temporary != (want == "") || want != "" && got != want {
				t.Errorf("%s, alone %v: %s, temporary %v; want %q", name, alone, got, temporary, want)
			}
		}
	}
}

func TestFind(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	working, state := filepath.Join(dir, dirName), filepath.Join(dir, "state")
	check := func(when string, path string, want Place) {
		t.Helper()
		want.Path = path
		p := Find(state + string(filepath.ListSeparator) + dir)
		if got := map[string]Place{working: p.Working, state: p.State}[path]; got != want {
			t.Errorf("%s: %+v, want %+v", when, got, want)
		}
	}
	check("nothing there", working, Place{Writable: true})
	check("nothing there", state, Place{Writable: true})
	if err := os.Mkdir(working, 0o700); err != nil {
		t.Fatal(err)
	}
	check("there", working, Place{Exists: true, Writable: true})
	f, err := os.Create(filepath.Join(working, lock))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	check("unlocked", working, Place{Exists: true, Writable: true})
	if err := platform.Lock(f); err != nil {
		t.Fatal(err)
	}
	check("locked", working, Place{Exists: true, Writable: true, InUse: true})
	if err := os.WriteFile(state, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	check("a file", state, Place{})
	left, err := os.ReadDir(dir)
	if err != nil || len(left) != 2 {
		t.Errorf("left behind: %v (%v)", left, err)
	}
}

// A folder that refuses locks or memory maps is passed over, even if a failed start has left files in
// it. A replica's data is never passed over.
func TestFolderThatCannotHoldADataPath(t *testing.T) {
	shared, state := t.TempDir(), t.TempDir()
	t.Chdir(shared)
	original := checkFileSystem
	t.Cleanup(func() { checkFileSystem = original })
	checkFileSystem = func(f *os.File) error {
		if strings.HasPrefix(f.Name(), shared) {
			return errors.ErrUnsupported
		}
		return original(f)
	}
	working := filepath.Join(shared, dirName)
	for _, c := range []struct{ identity, want string }{
		{"", filepath.Join(state, "new")},
		{`{"id":"a","cluster_id":""}`, filepath.Join(state, "new")},
		{`{"id":"a","cluster_id":"c"}`, working},
		{`{"id":"a","clu`, working},
	} {
		if c.identity != "" {
			writeIdentity(t, working, c.identity)
		}
		places := Find("")
		places.System = look(filepath.Join(state, "new"))
		if got, temporary := places.Choose(true); got != c.want || temporary {
			t.Errorf("identity %q: chose %s, temporary %v; want %s", c.identity, got, temporary, c.want)
		}
	}
}

func writeIdentity(t *testing.T, dir, text string) {
	t.Helper()
	err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, identityFile), []byte(text), 0o600))
	if err != nil {
		t.Fatal(err)
	}
}

func TestDeletedWorkingDirectory(t *testing.T) {
	gone, state := t.TempDir(), t.TempDir()
	t.Chdir(gone)
	if err := os.Remove(gone); err != nil {
		t.Skip(err) // Windows does not allow it.
	}
	if got, temporary := Find(state).Choose(true); got != state || temporary {
		t.Errorf("chose %s, temporary %v", got, temporary)
	}
}

func TestStoredPeers(t *testing.T) {
	dir := t.TempDir()
	writeIdentity(t, dir, `{"given":["a:1"],"peers":["b:1"],"former":[{"addresses":["c:1"]}]}`)
	if used, peers := Stored(dir); !used || !slices.Equal(peers, []string{"a:1", "b:1", "c:1"}) {
		t.Errorf("used %v, peers %q", used, peers)
	}
}
