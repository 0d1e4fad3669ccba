package layout

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const workflows = root + "/.github/workflows/"

var (
	runs      = regexp.MustCompile(`(?m)^[ -]*run:(.*)$`)
	callsMake = regexp.MustCompile(
		`^ (?:sudo -E env "PATH=\$PATH" )?make((?: [a-z0-9-]+)*)(?: \$\{\{ matrix\.target \}\})?$`)
	matrix = regexp.MustCompile(`(?m)^ *target: \[(.*)\]$`)
	uses   = regexp.MustCompile(`(?m)^[ -]*uses: *(.*)$`)
	pinned = regexp.MustCompile(`^(?:\./\S+|[\w./-]+@[0-9a-f]{40} # v\d+\.\d+\.\d+)$`)
	reads  = regexp.MustCompile(`(?m)^permissions:\n  contents: read\n\n`)
	step   = regexp.MustCompile(`(?m)^\t?(?:step|beside)(?: chrt --idle 0)? make (\S+)`)
	target = regexp.MustCompile(`(?m)^([a-z][a-z0-9-]*):`)
)

// workflow returns the targets of make that a workflow calls, with their variables, and its violations.
func workflow(text string) (targets, bad []string) {
	for _, r := range runs.FindAllStringSubmatch(text, -1) {
		if call := callsMake.FindStringSubmatch(r[1]); call == nil {
			bad = append(bad, "a step calls something else than make:"+r[1])
		} else {
			targets = append(targets, strings.Fields(call[1])...)
		}
	}
	for _, m := range matrix.FindAllStringSubmatch(text, -1) {
		for _, entry := range strings.Split(m[1], ", ") {
			targets = append(targets, strings.Trim(entry, `"`))
		}
	}
	for _, u := range uses.FindAllStringSubmatch(text, -1) {
		if !pinned.MatchString(u[1]) {
			bad = append(bad, "an action is not pinned by its commit, with the version as a comment: "+u[1])
		}
	}
	if !reads.MatchString(text) {
		bad = append(bad, "without a word to the contrary, jobs must only read")
	}
	return targets, bad
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestWorkflows holds that workflows only call make, and that ci.yml has the steps of .ci/run.
func TestWorkflows(t *testing.T) {
	files, err := filepath.Glob(workflows + "*")
	if err != nil || len(files) < 3 {
		t.Fatalf("only %q, %v", files, err)
	}
	var known []string
	for _, m := range target.FindAllStringSubmatch(read(t, root+"/Makefile"), -1) {
		known = append(known, m[1])
	}
	for _, file := range files {
		targets, bad := workflow(read(t, file))
		for _, b := range bad {
			t.Errorf("%s: %s", filepath.Base(file), b)
		}
		for _, called := range targets {
			if name, _, _ := strings.Cut(called, " "); !slices.Contains(known, name) {
				t.Errorf("%s: the Makefile has no target %s", filepath.Base(file), name)
			}
		}
	}
	inCI, _ := workflow(read(t, workflows+"ci.yml"))
	for _, s := range step.FindAllStringSubmatch(read(t, root+"/.ci/run"), -1) {
		if !slices.ContainsFunc(inCI, func(called string) bool {
			return called == s[1] || strings.HasPrefix(called, s[1]+" ")
		}) {
			t.Errorf(".ci/run has a step that ci.yml lacks: make %s", s[1])
		}
	}
}

func TestBrokenWorkflowsAreFound(t *testing.T) {
	const good = "permissions:\n  contents: read\n\njobs:\n"
	commit := strings.Repeat("0a", 20)
	for text, want := range map[string]int{
		good + "    - run: make test lint\n":                                       0,
		good + "    - run: sudo -E env \"PATH=$PATH\" make ${{ matrix.target }}\n": 0,
		good + "    - run: go test ./...\n":                                        1,
		good + "    - run: make test && curl x\n":                                  1,
		good + "    - run: |\n        make test\n":                                 1,
		good + "    - uses: a/b@" + commit + " # v1.2.3\n":                         0,
		good + "    - uses: a/b@" + commit + "\n":                                  1,
		good + "    - uses: a/b@v1\n":                                              1,
		good + "    uses: ./.github/workflows/ci.yml\n":                            0,
		"permissions: write-all\n":                                                 1,
	} {
		if _, bad := workflow(text); len(bad) != want {
			t.Errorf("%s: found %q, want %d", text, bad, want)
		}
	}
}

// TestPublish runs `make publish` with another gh, which prints its arguments.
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
			t.Errorf("%v; it lacks %q:\n%s", err, want, out)
		}
	}
	if strings.Contains(out, "The first version") {
		t.Error("the notes have another release too")
	}
	if out, err := publish("v0.0.1"); err == nil || !strings.Contains(out, "another version") {
		t.Errorf("a tag that is not the version: %v, %s", err, out)
	}
}
