package upgrade

import (
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
)

var (
	// manualCommand matches a lookupctl command of a manual without its address, up to the first
	// pipe, redirection or comment.
	manualCommand = regexp.MustCompile(`(?m)^ *(?:\$ )?lookupctl (?:--addr \S+ )?([^|<>;&#\n]+)`)
	// manualRequest matches a curl command for a lookupd.
	manualRequest = regexp.MustCompile(`(?m)^ *(?:\$ )?curl (?:-s |-si |-i )?(?:-X (POST) )?` +
		`'?(?:http://)?[\w.]+:41[236]1(/[^' ;\n]*)`)
	// notReplayed matches prose and synopses, and the commands that contact other machines, use the
	// files of an installation, change the membership or run until they are interrupted.
	notReplayed = regexp.MustCompile(`[A-Z]{4}|\.( |$)|:$|[$"\[]| /|-f *$|-f -|certs/|` +
		`\b(join|leave|import|shadow|enroll|conformance|watch|completion)\b|doctor .|rotate|--wait|--addr|wait=`)
)

// TestOldManuals replays the commands that the manuals of earlier releases show, once with the
// programs of that release and once with those of this version. The exit codes must be equal, and
// JSON output must keep its fields.
func TestOldManuals(t *testing.T) {
	t.Parallel()
	for _, tag := range releases.All()[2:] { // The first two releases had no manual.
		t.Run(tag, func(t *testing.T) {
			t.Parallel()
			manual := manualOf(t, tag)
			old, present := harness.NewReplica(t, "r1", harness.DefaultTimeouts...),
				harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
			old.Bin = harness.Release(t, tag)
			old.Start(t)
			present.Start(t)
			n := harness.StartNsqdFor(t, old.Lookupd.TCP, present.Lookupd.TCP)
			if err := n.Publish("orders", "a message"); err != nil {
				t.Fatal(err)
			}
			for _, r := range []*harness.Replica{old, present} {
				harness.Eventually(t, harness.Timeout, func() error { return lists(r, n, "orders") })
				topics := filepath.Join(filepath.Dir(r.DataPath), "topics.toml")
				if err := os.WriteFile(topics, []byte("[topics]\norders = []\ngreetings = []\n"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			names := strings.NewReplacer("nsqd1:4150", n.TCP, "nsqd1:4151", n.NodeName(), "'", "")

			commands, requests := examplesIn(manual, manualCommand), examplesIn(manual, manualRequest)
			for _, line := range commands {
				args := strings.Fields("-o json " + names.Replace(line))
				want := runOld(t, filepath.Join(filepath.Dir(old.Bin), "lookupctl"), old, args)
				got := runOld(t, harness.Programs.Lookupctl, present, args)
				if err := got.matchesExample(want, tag); err != nil {
					t.Errorf("lookupctl %s: %v\nwith %s: %s\nwith this version: %s", line, err, tag, want, got)
				}
			}
			for _, line := range requests {
				want, got := request(t, old, line), request(t, present, line)
				if err := got.matchesExample(want, tag); err != nil {
					t.Errorf("%s: %v\nwith %s: %s\nwith this version: %s", line, err, tag, want, got)
				}
			}
			t.Logf("replayed %d commands and %d requests", len(commands), len(requests))
			if len(commands) < 40 || len(requests) == 0 {
				t.Error("too few examples were found")
			}
		})
	}
}

// manualOf returns all pages of a release's manual.
func manualOf(t *testing.T, tag string) string {
	t.Helper()
	commit, err := releases.Commit(harness.ReleasesFile, tag)
	if err != nil {
		t.Fatal(err)
	}
	pages, err := exec.Command("git", "-c", "safe.directory=*", "-C", filepath.Dir(harness.ReleasesFile),
		"grep", "-h", "-e", "", commit, "--", "README.md", "docs/*.md").Output()
	if err != nil {
		t.Fatalf("read the manual of %s: %v", tag, err)
	}
	return string(pages)
}

// examplesIn returns the submatches of each distinct example, in the order of the manual.
func examplesIn(manual string, pattern *regexp.Regexp) (lines []string) {
	for _, match := range pattern.FindAllStringSubmatch(manual, -1) {
		line := strings.TrimSpace(strings.Join(match[1:], ""))
		if !notReplayed.MatchString(strings.TrimPrefix(line, http.MethodPost)) && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines
}

// matchesExample compares a result with that of a release.
func (c result) matchesExample(want result, tag string) error {
	// After 30 s, 0.3.0 warns about a topic without an nsqd. The changelog lists the change.
	if tag == releases.Third && strings.Contains(want.stdout, "topic_without_nsqd") {
		return nil
	}
	if strings.HasPrefix(want.stdout, "{") {
		return c.compatibleWith(want, "", "json")
	}
	return c.compatibleWith(want, "", "text")
}

// request sends a request for a path, which may follow "POST". The code of the result is the status.
func request(t *testing.T, r *harness.Replica, line string) result {
	t.Helper()
	method, path, _ := strings.Cut(line, "/")
	req, err := http.NewRequestWithContext(t.Context(), method, "http://"+r.HTTP+"/"+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return result{code: resp.StatusCode, stdout: string(body)}
}
