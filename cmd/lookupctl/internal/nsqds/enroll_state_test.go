package nsqds

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A dead member and its replacement may have the same address.
func TestEnrollStateFileDoesNotGrow(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	var sizes []int
	for range 2 {
		former, err := updateStateFile(path, "c1", []replicaAddress{{TCP: "r1"}, {TCP: "r1"}},
			[]replicaAddress{{TCP: "r1"}})
		if len(former) > 0 || err != nil {
			t.Fatal(former, err)
		}
		text, _ := os.ReadFile(path)
		sizes = append(sizes, len(text))
	}
	if sizes[0] != sizes[1] {
		t.Errorf("the file grew from %d to %d bytes", sizes[0], sizes[1])
	}
}

const (
	thisCluster  = "0123456789abcdef0123456789abcdef"
	otherCluster = "fedcba9876543210fedcba9876543210"
)

// update writes a state file, and updates it for a cluster whose only replica is the given one.
func update(t *testing.T, text, replica string) (former []string, after string, err error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "state")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	former, err = updateStateFile(path, thisCluster, []replicaAddress{{TCP: replica}}, []replicaAddress{{TCP: replica}})
	content, _ := os.ReadFile(path)
	return former, string(content), err
}

func TestStateFileLosesNoLine(t *testing.T) {
	for text, want := range map[string]string{
		"":                           "",
		"ID a:1\nID b:1":             "a:1 b:1",
		"ID a:1\rID b:1\r":           "a:1 b:1",
		"\ufeffID a:1\r\nID b:1\r\n": "a:1 b:1",
		"# a note\nID  a:1 \n":       "a:1",
		"ID a:1\n\x00\x00\x00":       "a:1",
		"ID aID b:1\nID c:1\n":       "c:1",
		"\x00\x00":                   "",
		thisCluster[:9]:              "",
		otherCluster + " a:1\n":      "",
	} {
		former, after, err := update(t, strings.ReplaceAll(text, "ID", thisCluster), "new:1")
		if got := strings.Join(former, " "); got != want || err != nil {
			t.Errorf("%q: former replicas %q, %v", text, got, err)
		}
		former, _, err = update(t, after, "newer:1")
		if got := strings.Join(former, " "); got != strings.TrimSpace(want+" new:1") || err != nil {
			t.Errorf("%q: former replicas %q in the next run, %v", text, got, err)
		}
	}
}

func TestOtherFileIsRefusedUnchanged(t *testing.T) {
	for _, text := range []string{
		"RAFTLOOKUPD_JOIN=lookup1\n",
		"127.0.0.1 localhost\n",
		"add this\n",
		otherCluster + "\n",
		otherCluster + "  backup.snap\n",
		strings.Repeat(thisCluster+" a:1\n", maxStateFile/len(thisCluster)),
	} {
		if _, after, err := update(t, text, "new:1"); !errors.Is(err, errNotStateFile) || after != text {
			t.Errorf("%.50q: %v, changed: %t", text, err, after != text)
		}
	}
}

func TestDeviceIsNoStateFile(t *testing.T) {
	for path, want := range map[string]error{os.DevNull: nil, "/dev/zero": errNotStateFile} {
		if _, err := updateStateFile(path, thisCluster, nil, nil); !errors.Is(err, want) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestStateFileGetsOnlyWhatItLacks(t *testing.T) {
	const voters = "ID voters a:1\n"
	for text, added := range map[string]string{
		"":                "ID a:1\n" + voters,
		"ID a:1\n":        voters,
		"ID a:1":          "\n" + voters,
		voters + "ID a:1": "",
	} {
		withID := strings.NewReplacer("ID", thisCluster).Replace
		if _, after, err := update(t, withID(text), "a:1"); after != withID(text+added) || err != nil {
			t.Errorf("%q became %q: %v", text, after, err)
		}
	}
}
