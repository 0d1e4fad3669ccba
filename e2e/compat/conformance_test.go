package compat

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/conformance"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

const (
	conformancePage = "../CONFORMANCE.md"
	matrixHeading   = "## Known differences\n"
)

// TestConformance runs `lookupctl conformance` against three releases of nsqlookupd and against
// raftlookupd, and compares the results with the tables in CONFORMANCE.md. E2E_UPDATE=1 rewrites
// the tables.
func TestConformance(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	short := []string{"-tombstone-lifetime", "5s"}
	columns := []string{"1.2.0", "1.2.1", "1.3.0", "raftlookupd"}
	verdicts := make([]conformance.Verdict, len(columns))
	var follower conformance.Verdict
	t.Run("programs", func(t *testing.T) {
		for i, column := range columns {
			t.Run(column, func(t *testing.T) {
				t.Parallel()
				var l *harness.Lookupd
				switch column {
				case "raftlookupd":
					l = harness.StartRaftlookupd(t, short...)
				case "1.3.0":
					l = harness.StartNsqlookupd(t, short...)
				default:
					l = harness.NewLookupd(t, "nsqlookupd", harness.OlderNSQ(t, column, "nsqlookupd"), short)
					l.Start(t)
				}
				verdicts[i] = runConformance(t, l, "--write", "--slow")
				if v := verdicts[i]; v.NotRun > 0 || column != "raftlookupd" && v.Version != column {
					t.Errorf("%d checks were not run; it reports version %s", v.NotRun, v.Version)
				}
			})
		}
		t.Run("follower", func(t *testing.T) {
			t.Parallel()
			follower = runConformance(t, harness.NewCluster(t, 3, harness.DefaultTimeouts...).Follower(t).Lookupd,
				"--write")
		})
	})
	if t.Failed() {
		return
	}
	for i, c := range verdicts[3].Checks {
		if got := follower.Checks[i]; got.Outcome != c.Outcome && got.Outcome != conformance.NotRun {
			t.Errorf("%s: %s with one replica, %s with a follower of three", c.ID, c.Outcome, got.Outcome)
		}
	}
	compareMatrix(t, matrix(columns, verdicts))
}

// TestConformanceSources checks that the file and function cited by each check exist in nsqio/nsq.
func TestConformanceSources(t *testing.T) {
	t.Parallel()
	dir, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "github.com/nsqio/nsq").Output()
	if err != nil {
		t.Fatal(err)
	}
	checks, err := conformance.List(conformance.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range checks {
		file, name, _ := strings.Cut(c.Source, " ")
		text, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(dir)), file))
		if err != nil || !regexp.MustCompile(`(?m)^(func|type) (\(.*\) )?`+name+`\b`).Match(text) {
			t.Errorf("%s: no %s in %s, %v", c.ID, name, file, err)
		}
	}
}

// runConformance runs the conformance checks against l. All required checks must pass, and they
// must leave no test data behind.
func runConformance(t *testing.T, l *harness.Lookupd, args ...string) (v conformance.Verdict) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), harness.Programs.Lookupctl,
		append([]string{"-o", "json", "conformance", "--tcp", l.TCP, "--http", "http://" + l.HTTP}, args...)...)
	cmd.Env = subprocess.Environ()
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Errorf("%v: %s", err, errs.String())
	}
	if err := json.Unmarshal(out, &v); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, c := range v.Checks {
		if c.Outcome == conformance.Fail {
			t.Errorf("%s: %s: %s, want %s", c.ID, c.At, c.Seen, c.Want)
		}
	}
	harness.Eventually(t, harness.Timeout, func() error {
		rows, err := l.DebugRows()
		topics, errTopics := l.Topics()
		if len(rows)+len(topics)+len(v.Left) > 0 {
			err = fmt.Errorf("left behind: %v, %v, %v", rows, topics, v.Left)
		}
		return errors.Join(err, errTopics)
	})
	return v
}

// matrix renders the tables of CONFORMANCE.md.
func matrix(columns []string, verdicts []conformance.Verdict) string {
	row := func(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |\n" }
	table := func(last string) string {
		return row(append([]string{"check", "expected"}, append(columns, last)...)...) +
			row(strings.Split(strings.Repeat("---,", len(columns)+2)+"---", ",")...)
	}
	known, required := table("who differs, and how"), table("source in nsqio/nsq")
	for i, c := range verdicts[0].Checks {
		cells := []string{c.ID, c.Expected}
		for _, v := range verdicts {
			cells = append(cells,
				map[string]string{conformance.Pass: "yes", conformance.Differs: "no"}[v.Checks[i].Outcome])
		}
		if c.Difference != "" {
			known += row(append(cells, c.Difference)...)
		} else {
			required += row(append(cells, "`"+c.Source+"`")...)
		}
	}
	return matrixHeading + "\n" + known + "\n## Required checks\n\n" + required
}

func compareMatrix(t *testing.T, want string) {
	t.Helper()
	page, err := os.ReadFile(conformancePage)
	if err != nil {
		t.Fatal(err)
	}
	text, got, _ := strings.Cut(string(page), matrixHeading)
	if matrixHeading+got == want {
		return
	}
	if os.Getenv(harness.UpdateEnv) == "" {
		t.Fatalf("%s is out of date; %s=1 writes:\n%s", conformancePage, harness.UpdateEnv, want)
	}
	if err := os.WriteFile(conformancePage, []byte(fmt.Sprint(text, want)), 0o644); err != nil {
		t.Fatal(err)
	}
}
