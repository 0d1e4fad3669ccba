package repocheck

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const root = "../.."

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestPublish runs `make publish` with a fake gh that prints its arguments.
func TestPublish(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"gh": "#!/bin/sh\nprintf '%s\\n' \"$@\"\n", "a.tar.gz": "", "b.deb": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	changes := filepath.Join(t.TempDir(), "CHANGELOG.md")
	released := regexp.MustCompile(`(?m)^## Unreleased \((.*)\)`).ReplaceAllString(read(t, root+"/CHANGELOG.md"),
		"## $1")
	if err := os.WriteFile(changes, []byte(released), 0o600); err != nil {
		t.Fatal(err)
	}
	publish := func(tag string) (string, error) {
		cmd := exec.Command("make", "-s", "-C", root, "publish", "TAG="+tag, "DIST="+dir, "CHANGES="+changes)
		cmd.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	version := regexp.MustCompile(`Binary = "(.*)"`).FindStringSubmatch(read(t, root+"/internal/version/version.go"))[1]
	out, err := publish("v" + version)
	for _, want := range []string{"release\ncreate\nv" + version + "\n--verify-tag\n",
		"/blob/v" + version + "/docs/upgrading.md", dir + "/a.tar.gz\n" + dir + "/b.deb\n"} {
		if err != nil || !strings.Contains(out, want) {
			t.Errorf("%v; the output does not contain %q:\n%s", err, want, out)
		}
	}
	if strings.Contains(out, "\n## ") {
		t.Error("the notes include another release")
	}
	if out, err := publish("v0.0.1"); err == nil || !strings.Contains(out, "another version") {
		t.Errorf("a tag that is not the version: %v, %s", err, out)
	}
}

// GitHub offers the newest release as the latest one, unless it is marked as a prerelease.
func TestPublishTellsVersionsApart(t *testing.T) {
	const changes = "## 1.0.10\nten\n## 1.0.1 (2027-01-01)\none\n## 1.0.1-rc.1\ncandidate\n"
	for version, want := range map[string]string{
		"1.0.1":      "--notes one dist/a",
		"1.0.1-rc.1": "--notes candidate --prerelease dist/a",
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{
			"scripts/publish.sh":          read(t, root+"/scripts/publish.sh"),
			"scripts/common.bash":         read(t, root+"/scripts/common.bash"),
			"internal/version/version.go": `const Binary = "` + version + `"`,
			"CHANGELOG.md":                changes,
			"dist/a":                      "",
			"gh":                          "#!/bin/sh\necho \"$@\"\n",
		} {
			file := filepath.Join(dir, name)
			err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o700))
			if err != nil {
				t.Fatal(err)
			}
		}
		cmd := exec.Command("bash", dir+"/scripts/publish.sh")
		cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "TAG=v" + version}
		if out, err := cmd.CombinedOutput(); err != nil || !strings.HasSuffix(string(out), want+"\n") {
			t.Errorf("%s: gh got %q (%v), want it to end in %q", version, out, err, want)
		}
	}
}
