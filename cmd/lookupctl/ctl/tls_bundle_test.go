package ctl

import (
	"archive/tar"
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func fileText(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// unpackBundle returns the files of a bundle by name, and checks who may read them.
func unpackBundle(t *testing.T, path string) map[string]string {
	t.Helper()
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Fatalf("%s: %v, %v", path, info, err)
	}
	files := map[string]string{}
	archive := tar.NewReader(bytes.NewBufferString(fileText(t, path)))
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		content, readErr := io.ReadAll(archive)
		if err := errors.Join(err, readErr); err != nil {
			t.Fatal(err)
		}
		mode := cmp.Or(map[string]int64{"raftlookupd/": 0o755, "raftlookupd/ca.pem": 0o644}[header.Name], 0o640)
		if header.Uname != "root" || header.Gname != "raftlookupd" || header.Mode != mode {
			t.Errorf("%s belongs to %s:%s with mode %o", header.Name, header.Uname, header.Gname, header.Mode)
		}
		files[header.Name] = string(content)
	}
}

func TestBundlesFollowTheCertificates(t *testing.T) {
	dir := t.TempDir()
	for _, command := range []string{
		"tls init lookup1,replica.example.com lookup2 --client admin --cluster-name east",
		"tls renew",
	} {
		if r := today().do(t, append(strings.Fields(command), "--dir", dir)...); r.code != 0 {
			t.Fatalf("%s: %s", command, r.stderr.String())
		}
		files := unpackBundle(t, filepath.Join(dir, "lookup1.tar"))
		for bundled, source := range map[string]string{
			"raftlookupd/replica.pem":     "lookup1.pem",
			"raftlookupd/replica-key.pem": "lookup1-key.pem",
			"raftlookupd/ca.pem":          "ca.pem",
		} {
			if files[bundled] != fileText(t, dir, source) {
				t.Errorf("%s: %s differs from %s", command, bundled, source)
			}
		}
		if settings := files["raftlookupd/accept-tls.env"]; !strings.Contains(settings, "_TLS_NAME=east\n") {
			t.Errorf("%s: the settings lack the cluster name:%s", command, settings)
		}
		for name, content := range files {
			foreignKey := strings.Contains(content, "PRIVATE KEY") && name != "raftlookupd/replica-key.pem"
			if foreignKey || name == "raftlookupd/auth.toml" {
				t.Errorf("%s: the bundle must not contain %s", command, name)
			}
		}
		if _, err := os.Stat(filepath.Join(dir, "admin.tar")); err == nil {
			t.Errorf("%s: a client has a bundle", command)
		}
	}
}

func TestRenewKeepsModeAndLink(t *testing.T) {
	dir := t.TempDir()
	if r := today().do(t, "tls", "init", "lookup1", "--dir", dir); r.code != 0 {
		t.Fatal(r.stderr.String())
	}
	link := filepath.Join(dir, "lookup1-key.pem")
	target := filepath.Join(t.TempDir(), "key.pem")
	if err := errors.Join(os.Rename(link, target), os.Chmod(target, 0o640), os.Symlink(target, link)); err != nil {
		t.Fatal(err)
	}
	old := fileText(t, target)
	if r := today().do(t, "tls", "renew", "--dir", dir); r.code != 0 {
		t.Fatal(r.stderr.String())
	}
	if info, err := os.Stat(link); err != nil || info.Mode().Perm() != 0o640 || fileText(t, target) == old {
		t.Errorf("the link's target was not renewed in place: %v, %v", info.Mode(), err)
	}
}
