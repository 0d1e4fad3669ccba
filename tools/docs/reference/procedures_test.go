package reference

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// fakePrograms makes a shell record each program in $CALLS instead of running it, and fail call number
// $FAILING. The last four programs only compute an argument, so they are not steps.
const fakePrograms = `
PATH=/nonexistent
record() {
	echo "${*//$'\n'/ }" >>"$CALLS"
	mapfile calls <"$CALLS"
	((${#calls[@]} != FAILING))
}
command_not_found_handle() { record "$@"; }
bin/lookupctl() { record lookupctl "$@"; }
kill() { record kill "$@"; }
cd() { record cd "$@"; }
jq() { echo value; }
ls() { echo value; }
mktemp() { echo value; }
hostname() { echo value; }
`

var (
	inputFile    = regexp.MustCompile(`[^<]<([\w$./]+)`)
	singleQuoted = regexp.MustCompile(`'[^']*'`)
	// refusal matches a condition under which a script says why it does not go on.
	refusal = regexp.MustCompile(`\bif .*(; then\n\s*echo .*>&2\n\s*(false|break)\n)`)
)

// callsOf runs a script with fake programs, of which call number failing fails, and returns the calls.
// Like an interactive shell, this one has neither errexit nor pipefail unless the script sets them.
func callsOf(t *testing.T, script string, failing int, args ...string) []string {
	t.Helper()
	dir := t.TempDir()
	for _, input := range inputFile.FindAllStringSubmatch(script, -1) {
		for _, host := range []string{"lookup1", "lookup2", "lookup3"} {
			file := filepath.Join(dir, strings.ReplaceAll(input[1], "$h", host))
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	log := filepath.Join(dir, "calls")
	if err := os.WriteFile(log, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("bash", append([]string{"-c", fakePrograms + script, "script"}, args...)...)
	cmd.Dir, cmd.Env = dir, []string{"CALLS=" + log, fmt.Sprint("FAILING=", failing)}
	if out, err := cmd.CombinedOutput(); err != nil && failing == 0 {
		t.Fatalf("%v: %s\n%s", err, out, script)
	}
	calls, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(calls)), "\n")
}

// checkStops fails each step of a script in turn, and checks that no other step follows.
func checkStops(t *testing.T, name, script string, args ...string) {
	t.Helper()
	if strings.Contains(singleQuoted.ReplaceAllString(script, ""), " | ") && !strings.Contains(script, "pipefail") {
		t.Errorf("%s: a pipeline runs its last command even if the first one fails:\n%s", name, script)
		return
	}
	if refusal.MatchString(script) {
		calls := callsOf(t, refusal.ReplaceAllString(script, "if record refusal${1}")+"\ntrue", 0, args...)
		if slices.Index(calls, "refusal") != len(calls)-1 {
			t.Errorf("%s: the script goes on after it has refused: %q", name, calls)
		}
		script = refusal.ReplaceAllString(script, "if false${1}")
	}
	for i, step := range callsOf(t, script, 0, args...) {
		if calls := callsOf(t, script, i+1, args...); len(calls) > i+1 {
			t.Errorf("%s: %q runs although %q has failed", name, calls[i+1], step)
		}
	}
}

// Operators paste the manual's blocks into a terminal, which goes on after an error.
func TestAFailedStepStopsTheProcedure(t *testing.T) {
	found := 0
	for page, text := range readSite(t, func(string, string) {}) {
		if path.Dir(page) != "docs" {
			continue
		}
		for _, block := range fenced.FindAllStringSubmatch(text, -1) {
			// A loop that skips or collects the machines that it missed must stop only on the current machine.
			script := strings.NewReplacer("|| continue", "|| break", `|| missed="$missed $h"`, "|| break").
				Replace(block[1])
			isRetry := strings.HasPrefix(strings.TrimSpace(script), "until ")
			if strings.HasPrefix(strings.TrimSpace(block[0]), "```sh\n") && !isRetry {
				found++
				checkStops(t, page, script)
			}
		}
	}
	if found < 40 {
		t.Errorf("only %d blocks were found", found)
	}
}

func kubernetesScript(t *testing.T, name string) string {
	t.Helper()
	script, err := os.ReadFile(filepath.Join(root, "examples/kubernetes", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(script)
}

func TestAFailedStepStopsTheKubernetesScripts(t *testing.T) {
	for _, command := range []string{"backups.sh save", "backups.sh list", "backups.sh restore a.snap",
		"recover.sh raftlookupd-0", "recover.sh raftlookupd-0 -yes"} {
		words := strings.Fields(command)
		checkStops(t, command, kubernetesScript(t, words[0]), words[1:]...)
	}
}

func TestKubernetesRecoveryKeepsTheSurvivor(t *testing.T) {
	script := kubernetesScript(t, "recover.sh")
	preview := strings.Join(callsOf(t, script, 0, "raftlookupd-1"), "\n")
	if strings.Contains(preview, "delete pvc") || strings.Contains(preview, "-yes") {
		t.Errorf("the preview changes data:\n%s", preview)
	}
	recovery := strings.Join(callsOf(t, script, 0, "raftlookupd-1", "-yes"), "\n")
	for text, want := range map[string]bool{
		`"/data", "-yes"]`:                  true,
		`"claimName": "data-raftlookupd-1"`: true,
		"delete pvc data-raftlookupd-0":     true,
		"delete pvc data-raftlookupd-1":     false,
		"delete pvc data-raftlookupd-2":     true,
	} {
		if strings.Contains(recovery, text) != want {
			t.Errorf("%s should occur: %t, in:\n%s", text, want, recovery)
		}
	}
}

// A file that the recipe left behind would be part of the replica's next, supposedly empty data path.
func TestEmptyingADataPathMovesEveryFile(t *testing.T) {
	for _, name := range []string{"docs/emergencies.md", "docs/migrating.md"} {
		page, err := os.ReadFile(filepath.Join(root, name))
		if err != nil {
			t.Fatal(err)
		}
		want := "ls -d " + strings.ReplaceAll(diag.DataFiles, ",", "") + " 2>"
		if !strings.Contains(string(page), want) {
			t.Errorf("%s does not contain %q", name, want)
		}
	}
}
