package storeddata

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"io/fs"
	"os"
	"testing"

	"github.com/zeebo/xxh3"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// These tests cover what 1.5.0 began to store, and what neither the fingerprint nor most responses show.

func openArchive(t *testing.T, release string) fs.FS {
	t.Helper()
	archive, err := zip.OpenReader("testdata/" + release + ".zip")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { archive.Close() })
	return archive
}

func TestRecordsForRepairsSurviveASnapshot(t *testing.T) {
	t.Parallel()
	archive := openArchive(t, "v1.5.0")
	found, err := fs.Glob(archive, "snapshot/r1/snapshots/*/state.bin")
	if len(found) != 1 {
		t.Fatalf("the snapshots are %q: %v", found, err)
	}
	stored, err := fs.ReadFile(archive, found[0])
	if err != nil {
		t.Fatal(err)
	}
	registry := fsm.New()
	if err := registry.Restore(bytes.NewReader(stored)); err != nil {
		t.Fatal(err)
	}
	var rewritten bytes.Buffer
	if _, err := registry.State().WriteTo(&rewritten); err != nil {
		t.Fatal(err)
	}
	const pause = "#pause frozen 4150 4151 false"
	hash := string(binary.BigEndian.AppendUint32(nil, uint32(xxh3.HashString("idle"))))
	for what, record := range map[string][]byte{
		"the pause":              encodeRecord(250, "", 0, "orders", pause, "", "web1", "web1"),
		"the nsqd that has left": encodeRecord(249, "gone", 4150, "", "", "", "gone", ""),
		"the topics that it had": encodeRecord(248, "", 0, hash, "", "", "", ""),
	} {
		if !bytes.Contains(stored, record) {
			t.Errorf("the archive lacks %s", what)
		}
		if !bytes.Contains(rewritten.Bytes(), record) {
			t.Errorf("the next snapshot lacks %s", what)
		}
	}
}

// encodeRecord returns a history record as a snapshot stores it, without the index and the time that precede it.
func encodeRecord(kind byte, nsqd string, port int64, texts ...string) []byte {
	appendText := func(b []byte, text string) []byte { return append(append(b, byte(len(text))), text...) }
	b := binary.AppendVarint(appendText([]byte{kind, 0}, nsqd), port)
	for _, text := range texts {
		b = appendText(b, text)
	}
	return b
}

// No nsqd reconnects, so the replicas can know the layout only from their files.
func TestLayoutOfNsqdsSurvivesARestart(t *testing.T) {
	t.Parallel()
	fixture{release: "v1.5.0", scenario: "killed"}.simulate(t, openArchive(t, "v1.5.0"), func(f fixture) {
		c := f.install()
		f.start(c)
		for _, r := range c {
			f.Must(r.Stop())
			stored, err := fs.ReadFile(f.files, r.Name()+"/peers.json")
			f.Must(err)
			now, err := os.ReadFile(r.DataPath() + "/peers.json")
			f.Must(err)
			if bytes.Equal(now, stored) {
				f.Errorf("%s has not rewritten the file", r)
			}
			layout, err := Layout(os.DirFS(r.DataPath()))
			f.Must(err)
			f.compare(r.Name()+"'s layout", "shared", layout)
		}
	})
}
