package reload

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMountsThatHaveMoved(t *testing.T) {
	// A table lists "root at mount point", relative to the test's directory. The file is "my etc/conf/auth.toml".
	const dir, file = `my\040etc`, `my\040etc/conf/auth.toml`
	for name, c := range map[string]struct {
		before, after string
		want          bool
	}{
		"unchanged":               {"/a at " + dir, "/a at " + dir, false},
		"file renamed":            {"/a at " + file, "/a~ at " + file, true},
		"directory renamed":       {"/a at " + dir, "/a.old at " + dir, true},
		"directory deleted":       {"/a at " + dir, "/a//deleted at " + dir, true},
		"deleted before":          {"/a//deleted at " + file, "/a//deleted at " + file, true},
		"outer mount renamed":     {"/a at " + dir + ",/b at " + file, "/c at " + dir + ",/b at " + file, false},
		"hidden mount renamed":    {"/a at " + dir + ",/b at " + dir, "/c at " + dir + ",/b at " + dir, false},
		"similar name renamed":    {"/a at my", "/b at my", false},
		"root subvolume renamed":  {"/@ at /", "/@.old at /", false},
		"mounted after the start": {"/ at /", "/a at " + dir, false},
	} {
		for _, path := range []string{"my etc/conf/auth.toml", "link"} {
			m, setTable := mountsInTempDir(t)
			setTable(c.before)
			m.HasMoved(path)
			setTable(c.after)
			if got := m.HasMoved(path); got != c.want {
				t.Errorf("%s, as %s: got %t", name, path, got)
			}
		}
	}
}

func TestMountStaysMovedUntilItIsRepaired(t *testing.T) {
	m, setTable := mountsInTempDir(t)
	check := func(when string, want bool) {
		t.Helper()
		if got := m.HasMoved("my/missing"); got != want {
			t.Errorf("%s: got %t", when, got)
		}
	}
	setTable("/a at my")
	check("at first", false)
	setTable("/a.old at my")
	check("renamed", true)
	must(t, os.Remove("table"))
	m.Refresh()
	check("while the table is unreadable", true)
	setTable("/a at my")
	check("renamed back", false)
	must(t, errors.Join(os.Rename("my", "old"), os.Mkdir("my", 0o700)))
	setTable("/b at my")
	check("with another directory mounted", false)
	setTable("/b.old at my")
	check("with that one renamed", true)
}

func mountsInTempDir(t *testing.T) (m *Mounts, setTable func(mounts string)) {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	t.Chdir(dir)
	must(t, errors.Join(os.Mkdir("my", 0o700), os.MkdirAll("my etc/conf", 0o700),
		os.WriteFile("my etc/conf/auth.toml", nil, 0o600), os.Symlink("my etc/conf/auth.toml", "link")))
	m = NewMounts("table")
	return m, func(mounts string) {
		var table strings.Builder
		for mount := range strings.SplitSeq(mounts, ",") {
			root, point, _ := strings.Cut(mount, " at ")
			if point != "/" {
				point = filepath.Join(dir, point)
			}
			table.WriteString("31 2 254:0 " + root + " " + point + " rw,relatime - ext4 /dev/vda rw\n")
		}
		must(t, os.WriteFile("table", []byte(table.String()), 0o600))
		m.Refresh()
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
