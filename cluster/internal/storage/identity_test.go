package storage

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestIdentityPredicates(t *testing.T) {
	for name, c := range map[string]struct {
		is          Identity
		blank, left bool
	}{
		"new":                       {Identity{}, true, false},
		"told to join":              {Identity{Phase: Joining, GivenAddrs: []string{"a:1"}}, true, false},
		"it has left":               {Identity{Phase: Joining}, true, true},
		"of a cluster":              {Identity{Cluster: "c", Phase: Member}, false, false},
		"taken in a moment ago":     {Identity{Cluster: "c", Phase: Admitted}, false, false},
		"of a cluster that it left": {Identity{Cluster: "c", Phase: Leaving}, true, false},
	} {
		if c.is.isBlank() != c.blank || c.is.HasLeft() != c.left {
			t.Errorf("%s: isBlank = %v, HasLeft = %v", name, c.is.isBlank(), c.is.HasLeft())
		}
	}
}

func TestExpects(t *testing.T) {
	for name, c := range map[string]struct {
		is           Identity
		expect, want int
	}{
		"new, alone":             {Identity{}, 1, 1},
		"told to join, alone":    {Identity{Phase: Joining}, 1, 0},
		"told to join, of three": {Identity{Phase: Joining}, 3, 3},
	} {
		if got := c.is.Expects(c.expect); got != c.want {
			t.Errorf("%s: forms a cluster of %d, want %d", name, got, c.want)
		}
	}
}

// A replica that has never joined a cluster can be renamed, and the new name persists.
func TestBlankReplicaIsRenamed(t *testing.T) {
	dir := t.TempDir()
	for _, c := range []struct {
		name  string
		given bool
		want  string
	}{{"r1", true, "r1"}, {"r2", true, "r2"}, {"host", false, "r2"}} {
		d, err := OpenDataPath(dir, c.name, c.given)
		if err != nil {
			t.Fatal(err)
		}
		if d.Close(); d.Name != c.want {
			t.Errorf("started as %s, given %v: name = %s, want %s", c.name, c.given, d.Name, c.want)
		}
	}
}

// readIdentity returns the identity that is on disk.
func readIdentity(t *testing.T, dir string) (id Identity) {
	t.Helper()
	raw, err := os.ReadFile(filepath.Join(dir, IdentityFile))
	if err := errors.Join(err, json.Unmarshal(raw, &id)); err != nil {
		t.Fatal(err)
	}
	return id
}

// A failed write leaves the identity in memory unchanged too.
func TestIdentityThatCannotBeWritten(t *testing.T) {
	d, err := OpenDataPath(t.TempDir(), "r1", false)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	d.fsync = func(*os.File) error { return errors.New("the disk is broken") }
	if err := d.Update(func(me *Identity) { me.Cluster = "c" }); !errors.Is(err, ErrData) {
		t.Errorf("error %v", err)
	}
	if on := readIdentity(t, d.Dir).Cluster; on != "" || d.Identity().Cluster != "" {
		t.Errorf("cluster = %q in memory and %q on disk, want none", d.Identity().Cluster, on)
	}
	d.fsync = func(*os.File) error { return nil }
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err == nil && d.writeSynced(full, []byte("x")) == nil {
		t.Error("a write to a full disk succeeded")
	}
}

// Neither a copy nor a deletion counts until it is synced.
func TestCopyAndResetNeedTheirSyncs(t *testing.T) {
	d, err := OpenDataPath(t.TempDir(), "r1", false)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	id := d.ID
	for _, failing := range []string{"copy", filepath.Join("copy", IdentityFile), "."} {
		d.fsync = func(f *os.File) error {
			if f.Name() == d.Path(failing) {
				return errors.New("the disk is broken")
			}
			return nil
		}
		if failing != "." && d.copyTo("copy") == nil {
			t.Errorf("the copy succeeded without a sync of %s", failing)
		}
	}
	if err := d.reset(); err == nil || readIdentity(t, d.Dir).ID != id {
		t.Errorf("the replica has a new ID before its old data is gone; error %v", err)
	}
}

// Files of earlier releases have no checksum, so only their fields show that they are damaged.
func TestMissingFields(t *testing.T) {
	for _, c := range []struct {
		file, content string
		valid         bool
	}{
		{IdentityFile, `{"format":1,"id":"a","name":"r1"}`, true},
		{IdentityFile, `{"id":"a","name":"r1"}`, false},
		{IdentityFile, `{"format":1,"name":"r1"}`, false},
		{IdentityFile, `{"format":1,"id":"a"}`, false},
		{StartsFile, `{"format":1,"nonces":[1]}`, true},
		{StartsFile, `{"nonces":[1]}`, false},
		{StartsFile, `{"format":1}`, false},
	} {
		d := &DataPath{Dir: t.TempDir(), fsync: func(*os.File) error { return nil }}
		err := d.Replace(c.file, []byte(c.content))
		if err != nil {
			t.Fatal(err)
		}
		if _, err = d.CountStart(); c.file == IdentityFile {
			_, err = d.readIdentity()
			if other := CheckIdentity(d.Dir, "b"); (other != nil) != c.valid {
				t.Errorf("%s: a damaged identity is no other replica's, but the fault is %v", c.content, other)
			}
		}
		if (err == nil) != c.valid {
			t.Errorf("%s: error %v", c.content, err)
		}
	}
	if newest := (Starts{Count: 1}).NewestStart(); newest != (Start{}) {
		t.Errorf("without nonces, the newest start is %+v", newest)
	}
}
