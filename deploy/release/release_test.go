package release

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/version"
)

const root = "../.."

// checkout copies the tracked files, and the untracked ones that are not ignored, into a new
// directory.
func checkout(t *testing.T) string {
	t.Helper()
	to := t.TempDir()
	out, err := exec.Command("sh", "-c",
		`cd "$0" && git ls-files -z -co --exclude-standard | xargs -0 ls -d 2>/dev/null | tar -c -T - | tar -x -C "$1"`,
		root, to).CombinedOutput()
	if err != nil {
		t.Fatalf("copy the repository: %v\n%s", err, out)
	}
	return to
}

// makeRelease builds a release from a directory, and returns the output directory.
func makeRelease(t *testing.T, from, version string, targets ...Target) string {
	t.Helper()
	from, err := filepath.Abs(from)
	if err != nil {
		t.Fatal(err)
	}
	r := Release{Root: from, Out: t.TempDir(), Version: version, Time: time.Unix(1_700_000_000, 0), Targets: targets}
	if err := r.Make(); err != nil {
		t.Fatal(err)
	}
	return r.Out
}

// TestTwoBuildsAreTheSame builds in two directories with different umasks. The chosen targets cover
// every kind of artifact.
func TestTwoBuildsAreTheSame(t *testing.T) {
	targets := []Target{{"linux", "amd64"}, {"windows", "amd64"}}
	first := makeRelease(t, root, version.Binary, targets...)
	second := makeRelease(t, checkout(t), version.Binary, targets...)
	want, wantErr := os.ReadFile(filepath.Join(first, "SHA256SUMS"))
	got, gotErr := os.ReadFile(filepath.Join(second, "SHA256SUMS"))
	if err := errors.Join(wantErr, gotErr); err != nil {
		t.Fatal(err)
	}
	if string(got) != string(want) {
		t.Errorf("the second build differs:\n%s\nfrom the first:\n%s", got, want)
	}
	if n := strings.Count(string(want), "\n"); n != 5 {
		t.Errorf("%d files, want two archives, a deb, an rpm and an SBOM:\n%s", n, want)
	}
	checkArchives(t, first)
}

func checkArchives(t *testing.T, dir string) {
	t.Helper()
	top := "raftlookupd-" + version.Binary
	common := []string{"CHANGELOG.md", "LICENSE", "README.md", "THIRD-PARTY-LICENSES.txt",
		"completions/_lookupctl", "completions/lookupctl.bash",
		"completions/lookupctl.fish", "docs/operations.md", "man/lookupctl.1", "man/raftlookupd.8",
		"monitoring/dashboard.json",
		"monitoring/rules.yaml", "raftlookupd.example.toml", "secure/auth.toml"}
	for name, want := range map[string][]string{
		top + ".linux-amd64.tar.gz": append([]string{
			"lookupctl", "raftlookupd", "secure/systemd.conf", "systemd/raftlookupd.default",
			"systemd/raftlookupd.service", "systemd/raftlookupd.sysusers",
			"systemd/raftlookupd-backup.service", "systemd/raftlookupd-backup.timer",
			"systemd/raftlookupd-enroll.service", "systemd/raftlookupd-enroll.timer"}, common...),
		top + ".windows-amd64.zip": append([]string{"lookupctl.exe", "raftlookupd.exe"}, common...),
	} {
		files, err := readArchive(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for file, content := range files {
			file = strings.TrimPrefix(file, strings.TrimSuffix(strings.TrimSuffix(name, ".zip"), ".tar.gz")+"/")
			// Package documents tests the remaining pages.
			if !strings.HasPrefix(file, "docs/") || slices.Contains(want, file) {
				got = append(got, file)
			}
			if len(content) == 0 {
				t.Errorf("%s: %s is empty", name, file)
			}
			if strings.HasSuffix(file, "THIRD-PARTY-LICENSES.txt") {
				checkLicences(t, string(content))
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s holds %q, want %q", name, got, want)
		}
	}
}

// GitHub renames an uploaded file that has a "~" in its name, and SHA256SUMS then misses it. dpkg and
// rpm need the "~" in the version, to order a prerelease before its release.
func TestPrereleasePackages(t *testing.T) {
	dir := makeRelease(t, root, "9.0.0-rc.1", Target{"linux", "amd64"})
	sums, err := os.ReadFile(filepath.Join(dir, "SHA256SUMS"))
	if err != nil {
		t.Fatal(err)
	}
	const deb, rpm = "raftlookupd_9.0.0-rc.1_amd64.deb", "raftlookupd-9.0.0-rc.1-1.x86_64.rpm"
	if s := string(sums); strings.Contains(s, "~") || !strings.Contains(s, deb) || !strings.Contains(s, rpm) {
		t.Fatalf("want %s and %s, got:\n%s", deb, rpm, s)
	}
	// The header of an rpm is not compressed.
	if content, err := os.ReadFile(filepath.Join(dir, rpm)); !strings.Contains(string(content), "\x009.0.0~rc.1\x00") {
		t.Errorf("the rpm lacks the version 9.0.0~rc.1: %v", err)
	}
	if _, err := exec.LookPath("dpkg-deb"); err == nil {
		out, err := output(exec.Command("dpkg-deb", "--field", filepath.Join(dir, deb), "Version"))
		if string(out) != "9.0.0~rc.1\n" {
			t.Errorf("the deb has the version %q: %v", out, err)
		}
	}
}

// TestInstall runs make install the way a distribution's packager would.
func TestInstall(t *testing.T) {
	from, to := checkout(t), t.TempDir()
	run(t, "make", "-C", from, "install", "PREFIX=/usr", "DESTDIR="+to)
	for _, file := range []string{
		"bin/raftlookupd",
		"share/man/man1/lookupctl.1",
		"share/doc/raftlookupd/operations.md",
		"lib/systemd/system/raftlookupd.service",
		"lib/systemd/system/raftlookupd-backup.service",
		"lib/systemd/system/raftlookupd-backup.timer",
		"lib/systemd/system/raftlookupd-enroll.service",
		"lib/systemd/system/raftlookupd-enroll.timer",
	} {
		if info, err := os.Stat(filepath.Join(to, "usr", file)); err != nil || info.Size() == 0 {
			t.Errorf("%s is missing or empty: %v", file, err)
		}
	}
}

// checkLicences looks for one module of each kind: under the MPL, indirect, for Windows only, and Go itself.
func checkLicences(t *testing.T, text string) {
	t.Helper()
	for _, want := range []string{
		"Licence: MPL-2.0\nSource: https://pkg.go.dev/github.com/hashicorp/raft@v",
		"github.com/hashicorp/go-metrics v0.7.0\n", "github.com/inconshreveable/mousetrap ",
		"https://pkg.go.dev/github.com/BurntSushi/toml@v",
		"\nstdlib 1.", "Mozilla Public License",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the licences lack %q", want)
		}
	}
}

// readArchive returns the files of an archive by name.
func readArchive(path string) (map[string][]byte, error) {
	files := map[string][]byte{}
	if strings.HasSuffix(path, ".zip") {
		archive, err := zip.OpenReader(path)
		if err != nil {
			return nil, err
		}
		defer archive.Close()
		for _, f := range archive.File {
			r, err := f.Open()
			if err != nil {
				return nil, err
			}
			if files[f.Name], err = io.ReadAll(r); err != nil {
				return nil, err
			}
		}
		return files, nil
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	plain, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	for archive := tar.NewReader(plain); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err != nil {
			return nil, err
		}
		if files[h.Name], err = io.ReadAll(archive); err != nil {
			return nil, err
		}
	}
}
