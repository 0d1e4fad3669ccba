package storage_test

import (
	"bytes"
	"encoding/json"
	"hash/crc64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/cluster/internal/storage"
	"github.com/raftlookupd/raftlookupd/cluster/internal/storage/storagetest"
	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/testkit/trees"
)

// compacted returns a data path with a snapshot, and a log that holds only the last entry.
func compacted(t testing.TB) string {
	t.Helper()
	dir := storagetest.New(t)
	storagetest.Snapshot(t, dir, 1)
	return dir
}

// onlySnapshot returns the directory of the only snapshot.
func onlySnapshot(t testing.TB, dir string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, storage.SnapshotDir, "*"))
	if err != nil || len(found) != 1 {
		t.Fatalf("snapshots %v, error %v", found, err)
	}
	return found[0]
}

// alter changes a file of the only snapshot.
func alter(t testing.TB, dir, file string, change func([]byte) []byte) {
	t.Helper()
	path := filepath.Join(onlySnapshot(t, dir), file)
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	storagetest.Overwrite(t, path, change(raw))
}

func TestDamagedSnapshot(t *testing.T) {
	base := compacted(t)
	half := func(raw []byte) []byte { return raw[:len(raw)/2] }
	nothing := func([]byte) []byte { return nil }
	for name, damage := range map[string]func(dir string){
		"state cut short": func(dir string) { alter(t, dir, "state.bin", half) },
		"state empty":     func(dir string) { alter(t, dir, "state.bin", nothing) },
		"state too long": func(dir string) {
			alter(t, dir, "state.bin", func(raw []byte) []byte { return append(raw, 0) })
		},
		"state missing":  func(dir string) { _ = os.Remove(filepath.Join(onlySnapshot(t, dir), "state.bin")) },
		"meta cut short": func(dir string) { alter(t, dir, "meta.json", half) },
		"meta empty":     func(dir string) { alter(t, dir, "meta.json", nothing) },
		"meta garbage": func(dir string) {
			alter(t, dir, "meta.json", func([]byte) []byte { return []byte("\x00{}[") })
		},
		"meta of a version nobody knows": func(dir string) {
			alter(t, dir, "meta.json", func(raw []byte) []byte {
				return bytes.Replace(raw, []byte(`"Version":1`), []byte(`"Version":7`), 1)
			})
		},
		"meta missing":     func(dir string) { _ = os.Remove(filepath.Join(onlySnapshot(t, dir), "meta.json")) },
		"snapshot missing": func(dir string) { _ = os.RemoveAll(onlySnapshot(t, dir)) },
		"dir missing":      func(dir string) { _ = os.RemoveAll(filepath.Join(dir, storage.SnapshotDir)) },
	} {
		t.Run(name, func(t *testing.T) {
			dir := trees.Copy(t, base)
			damage(dir)
			checkRejected(t, dir, "move the files out of the data path")
		})
	}
}

// A damaged newest snapshot is an error. Raft would silently use an older one.
func TestDamagedNewestOfTwoSnapshots(t *testing.T) {
	dir := compacted(t)
	storagetest.Append(t, dir, fsm.CreateTopic("later"))
	storagetest.Snapshot(t, dir, 9) // The log is not compacted, so nothing is lost.
	found, err := filepath.Glob(filepath.Join(dir, storage.SnapshotDir, "*", "state.bin"))
	if err != nil || len(found) != 2 {
		t.Fatalf("snapshots %v, error %v", found, err)
	}
	for _, damage := range []struct {
		file    string
		content []byte
	}{{"state.bin", []byte("RLKS")}, {"meta.json", []byte("{")}} {
		t.Run(damage.file, func(t *testing.T) {
			dir := trees.Copy(t, dir)
			storagetest.Overwrite(t, filepath.Join(newestSnapshot(t, dir), damage.file), damage.content)
			checkRejected(t, dir, "snapshot", "move the files out of the data path")
		})
	}
}

// newestSnapshot returns the directory of the snapshot with the highest index.
func newestSnapshot(t testing.TB, dir string) string {
	t.Helper()
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, storage.RetainSnapshots, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	list, err := store.List()
	if err != nil || len(list) == 0 {
		t.Fatalf("snapshots %v, error %v", list, err)
	}
	return filepath.Join(dir, storage.SnapshotDir, list[0].ID)
}

func TestFlippedBytesInASnapshot(t *testing.T) {
	base := compacted(t)
	dir := trees.Copy(t, base)
	var whole []byte
	alter(t, dir, "state.bin", func(raw []byte) []byte { whole = raw; return raw })
	for i := range whole {
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1 << (i % 8)
		alter(t, dir, "state.bin", func([]byte) []byte { return flipped })
		if _, rejected := survivors(t, dir); !rejected {
			t.Fatalf("byte %d was turned over unnoticed", i)
		}
	}
}

// Startup rejects a regular file in place of the snapshot directory.
func TestFileInPlaceOfTheSnapshots(t *testing.T) {
	dir := storagetest.New(t)
	if err := os.RemoveAll(filepath.Join(dir, storage.SnapshotDir)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, storage.SnapshotDir), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	checkRejected(t, dir, "check the disk")
}

func TestSnapshotOfANewerVersion(t *testing.T) {
	dir := compacted(t)
	replaceState(t, dir, func(state []byte) []byte {
		state[4] = 200 // the version, after RLKS
		return state
	})
	checkRejected(t, dir, "newer version", "upgrade")
}

// The checksum of the snapshot is right, but its fingerprint is not.
func TestSnapshotThatContradictsItself(t *testing.T) {
	dir := compacted(t)
	replaceState(t, dir, func(state []byte) []byte { return bytes.Replace(state, []byte("1.3.0"), []byte("1.3.1"), 1) })
	checkRejected(t, dir, "move the files out of the data path")
}

// replaceState changes the state in a snapshot, and updates the checksum.
func replaceState(t testing.TB, dir string, change func([]byte) []byte) {
	t.Helper()
	var state []byte
	alter(t, dir, "state.bin", func(raw []byte) []byte { state = change(raw); return state })
	alter(t, dir, "meta.json", func(raw []byte) []byte {
		var meta map[string]any
		if err := json.Unmarshal(raw, &meta); err != nil {
			t.Fatal(err)
		}
		sum := crc64.New(crc64.MakeTable(crc64.ECMA))
		_, _ = sum.Write(state)
		meta["CRC"] = sum.Sum(nil)
		raw, err := json.Marshal(meta)
		if err != nil {
			t.Fatal(err)
		}
		return raw
	})
}

// twoSnapshots returns a data path with two snapshots and a log that begins after the newer one,
// and the directories of both snapshots.
func twoSnapshots(t testing.TB) (dir string, dirs []string) {
	t.Helper()
	dir = storagetest.New(t)
	for n := range 2 {
		storagetest.Append(t, dir, fsm.CreateTopic(string(rune('a'+n))))
		storagetest.Snapshot(t, dir, 0)
		dirs = append(dirs, newestSnapshot(t, dir))
	}
	storagetest.Append(t, dir, fsm.CreateTopic("c"))
	return dir, dirs
}

// List returns an error if the newest snapshot has vanished.
func TestListMissesTheNewestSnapshot(t *testing.T) {
	dir, dirs := twoSnapshots(t)
	d, err := storage.OpenDataPath(dir, "r1", false)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	s, err := storage.OpenStores(d, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	if list, err := s.Snapshots.List(); err != nil || len(list) != 1 || list[0].ID != filepath.Base(dirs[1]) {
		t.Errorf("List = %v, error %v", list, err)
	}
	for i := range dirs {
		if err := os.RemoveAll(dirs[len(dirs)-1-i]); err != nil {
			t.Fatal(err)
		}
		if list, err := s.Snapshots.List(); err == nil {
			t.Errorf("List = %v, want an error", list)
		}
	}
}

// The index in meta.json decides which entries are obsolete, and earlier releases give that file no
// checksum. So it must match the name of the snapshot.
func TestSnapshotWhoseMetaIsAltered(t *testing.T) {
	base, dirs := twoSnapshots(t)
	for name, change := range map[string][2]string{
		"index":      {`"Index":11`, `"Index":90`},
		"older":      {`"Index":11`, `"Index":10`},
		"term":       {`"Term":2`, `"Term":5`},
		"older term": {`"Term":2`, `"Term":1`},
	} {
		t.Run(name, func(t *testing.T) {
			dir := trees.Copy(t, base)
			path := filepath.Join(dir, storage.SnapshotDir, filepath.Base(dirs[1]), "meta.json")
			raw, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			altered := strings.Replace(string(raw), change[0], change[1], 1)
			if altered == string(raw) {
				t.Fatalf("%s is not in %s", change[0], raw)
			}
			storagetest.Overwrite(t, path, []byte(altered))
			checkRejected(t, dir, "does not match its name", "move the files out of the data path")
		})
	}
}
