//go:build unix

package storage

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"syscall"
	"testing"
)

// powerLoss computes what a power loss may leave of a data path. Each file is as it was last synced, under the names
// that the folder had when that was last synced. Any of the later changes of names may be there too.
type powerLoss struct {
	t      *testing.T
	dir    string
	synced map[uint64]string            // what files held, by inode
	names  map[string]uint64            // inodes
	check  func(left map[string]string) // by name; called for each state that might be left
}

// watchSyncs returns a powerLoss for which all present files are synced.
func watchSyncs(t *testing.T, d *DataPath, check func(left map[string]string)) *powerLoss {
	t.Helper()
	p := &powerLoss{t: t, dir: d.Dir, synced: make(map[uint64]string), check: check}
	p.names = p.listed()
	for name, inode := range p.names {
		raw, _ := os.ReadFile(filepath.Join(p.dir, name)) // a folder has no content
		p.synced[inode] = string(raw)
	}
	d.fsync = p.sync
	return p
}

func inodeOf(t *testing.T, path string) uint64 {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Sys().(*syscall.Stat_t).Ino
}

func (p *powerLoss) listed() map[string]uint64 {
	p.t.Helper()
	entries, err := os.ReadDir(p.dir)
	if err != nil {
		p.t.Fatal(err)
	}
	names := make(map[string]uint64)
	for _, e := range entries {
		names[e.Name()] = inodeOf(p.t, filepath.Join(p.dir, e.Name()))
	}
	return names
}

// left returns the synced contents of the files with the given names.
func (p *powerLoss) left(names map[string]uint64) map[string]string {
	left := make(map[string]string)
	for name, inode := range names {
		left[name] = p.synced[inode]
	}
	return left
}

func (p *powerLoss) sync(f *os.File) error {
	if f.Name() != p.dir {
		raw, err := os.ReadFile(f.Name())
		p.synced[inodeOf(p.t, f.Name())] = string(raw)
		return err
	}
	now := p.listed()
	for _, name := range slices.Concat(slices.Collect(maps.Keys(now)), slices.Collect(maps.Keys(p.names))) {
		one := maps.Clone(p.names) // with one change only
		if delete(one, name); now[name] != 0 {
			one[name] = now[name]
		}
		p.check(p.left(one))
	}
	p.names = now
	return nil
}

func identityIn(t *testing.T, left map[string]string) Identity {
	t.Helper()
	var is Identity
	if err := json.Unmarshal([]byte(left[IdentityFile]), &is); err != nil {
		t.Errorf("a power loss leaves an identity of %q", left[IdentityFile])
	}
	return is
}

// Update returns after the identity is on disk, because no incarnation may be used twice.
func TestIdentityOutlivesAPowerLoss(t *testing.T) {
	d, err := OpenDataPath(t.TempDir(), "r1", false)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	p := watchSyncs(t, d, func(left map[string]string) { identityIn(t, left) })
	for n := range uint64(3) {
		if err := d.Update(func(me *Identity) { me.Incarnation = n + 1 }); err != nil {
			t.Fatal(err)
		}
		if got := identityIn(t, p.left(p.names)).Incarnation; got != n+1 {
			t.Errorf("a power loss takes incarnation %d back to %d", n+1, got)
		}
	}
}

// A data path that is reset never has its new id beside the old log, because the votes there belong to the old id.
func TestPowerLossWhileADataPathIsMadeBlank(t *testing.T) {
	d, err := OpenDataPath(t.TempDir(), "r1", false)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	old := d.Identity()
	old.Phase, old.Given, old.Peers = Leaving, []string{"a:1"}, []string{"b:1"}
	err = errors.Join(d.assign(old), os.Mkdir(d.Path(SnapshotDir), 0o755))
	for _, file := range []string{LogFile, StartsFile, BookFile} {
		err = errors.Join(err, os.WriteFile(d.Path(file), []byte("{}"), 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	p := watchSyncs(t, d, func(left map[string]string) {
		_, log := left[LogFile]
		if is := identityIn(t, left); is.ID != old.ID && log {
			t.Error("a power loss leaves the old log under the new id")
		}
	})
	if err := d.reset(); err != nil {
		t.Fatal(err)
	}
	left := p.left(p.names)
	want := Identity{
		Format: identityFormat,
		ID:     d.ID,
		Name:   old.Name,
		Phase:  Joining,
		Given:  old.Given,
		Peers:  old.Peers,
	}
	if is := identityIn(t, left); is.ID == old.ID || !reflect.DeepEqual(is, want) {
		t.Errorf("it is %+v, want %+v", is, want)
	}
	if delete(left, IdentityFile); len(left) != 1 { // the lock
		t.Errorf("left are %v", slices.Collect(maps.Keys(left)))
	}
}
