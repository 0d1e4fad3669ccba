package daemon

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/reload"
)

// mountedFile creates a file. Like a mount of that file, which needs root, the path in /proc keeps leading
// to the same inode.
func mountedFile(t *testing.T) (onHost, mounted string) {
	t.Helper()
	onHost = filepath.Join(t.TempDir(), "file")
	f, err := os.Create(onHost)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return onHost, fmt.Sprint("/proc/self/fd/", f.Fd())
}

func replaceFile(t *testing.T, path string) {
	t.Helper()
	if err := os.WriteFile(path+".new", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}

func reported(m mountCheck) []diag.Condition {
	var conditions diag.Conditions
	m.report(&conditions)
	return conditions.Active()
}

func TestReplacedMountsAreReported(t *testing.T) {
	for name, field := range map[string]func(*config.Config) *string{
		"auth-file":        func(c *config.Config) *string { return &c.Security.AuthFile },
		"networks-file":    func(c *config.Config) *string { return &c.Security.NetworksFile },
		"tls-cert":         func(c *config.Config) *string { return &c.Security.Cert },
		"tls-key":          func(c *config.Config) *string { return &c.Security.Key },
		"tls-root-ca-file": func(c *config.Config) *string { return &c.Security.CA },
		"cluster-tls-cert": func(c *config.Config) *string { return &c.ClusterTLS.Cert },
		"cluster-tls-key":  func(c *config.Config) *string { return &c.ClusterTLS.Key },
		"cluster-tls-ca":   func(c *config.Config) *string { return &c.ClusterTLS.CA },
		"gossip-key-file":  func(c *config.Config) *string { return &c.ClusterTLS.GossipKeys },
	} {
		var cfg config.Config
		cfg.Security.Cert, cfg.ClusterTLS.Mode = filepath.Join(t.TempDir(), "missing"), api.TLSRequire
		onHost, mounted := mountedFile(t)
		*field(&cfg) = mounted
		m := newMountCheck(cfg, reload.MountTable)
		if got := reported(m); len(got) > 0 {
			t.Errorf("%s is unchanged, but reported: %+v", name, got)
		}
		replaceFile(t, onHost)
		if got := reported(m); len(got) != 1 || !strings.HasSuffix(got[0].What, ": "+mounted) ||
			!strings.HasSuffix(got[0].Do, "never the directory itself") {
			t.Errorf("%s was replaced, but the conditions are %+v", name, got)
		}
	}
}

// The link count of a file that stays as a backup does not change.
func TestRenamedMountIsReported(t *testing.T) {
	var cfg config.Config
	dir, table := t.TempDir(), filepath.Join(t.TempDir(), "mountinfo")
	cfg.Security.AuthFile = filepath.Join(dir, "auth.toml")
	writeFile(t, table, "31 2 254:0 /conf "+dir+" rw - ext4 /dev/vda rw\n")
	m := newMountCheck(cfg, table)
	writeFile(t, table, "31 2 254:0 /conf.old "+dir+" rw - ext4 /dev/vda rw\n")
	if got := reported(m); len(got) != 1 || got[0].Kind != diag.StaleMount {
		t.Errorf("conditions %+v", got)
	}
}

func TestOtherReplacedFilesAreNotReported(t *testing.T) {
	var cfg config.Config
	inDirectory, _ := mountedFile(t)
	cfg.Security.AuthFile = inDirectory
	unused, mounted := mountedFile(t)
	cfg.Security.CA, cfg.ClusterTLS.CA = mounted, mounted
	uncounted, mounted := mountedFile(t)
	cfg.Security.NetworksFile = mounted
	replaceFile(t, uncounted)

	m := newMountCheck(cfg, reload.MountTable)
	replaceFile(t, inDirectory)
	replaceFile(t, unused)
	if got := reported(m); len(got) > 0 {
		t.Errorf("conditions %+v", got)
	}
}

func TestLookupDuringARenameIsNoStaleMount(t *testing.T) {
	onHost, old := mountedFile(t)
	replaceFile(t, onHost)
	found := []string{old, onHost}
	m := mountCheck{stat: func(string) (fs.FileInfo, error) {
		defer func() { found = slices.Delete(found, 0, 1) }()
		return os.Stat(found[0])
	}}
	if m.isUnlinked(onHost) {
		t.Error("the file counts as stale")
	}
}
