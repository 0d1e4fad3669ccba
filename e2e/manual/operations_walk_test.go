package manual

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
	"github.com/raftlookupd/raftlookupd/e2e/logscan"
)

// walkedPages are the documents with commands to run.
var walkedPages = []string{operationsPage, emergenciesPage, "../../docs/migrating.md",
	"../../docs/upgrading.md", "../../docs/zones.md", "../../docs/topics.md", "../../docs/reads.md"}

const (
	operationsPage  = "../../docs/operations.md"
	emergenciesPage = "../../docs/emergencies.md" // goes on with the three replicas of operationsPage
	// walkPatience limits how long the output of a read-only command may differ from the document, for example while
	// replicas start or join.
	walkPatience = 30 * time.Second
	// personsPace is the time that a person needs between two commands. After a kill, the document must be true by
	// then. killPatience is for a busy machine, and shorter than gossip needs to call a replica dead.
	personsPace  = time.Second
	killPatience = 4 * time.Second
	// settled is how long a command is repeated when its output is not known yet.
	settled   = 15 * time.Second
	lookAgain = 100 * time.Millisecond
	logTail   = 15 // lines of each log, when the walk fails
)

// onlyLooks matches commands that change nothing, and so may be repeated.
var onlyLooks = regexp.MustCompile(
	`^(lookupctl (--addr \S+ |-o \S+ )*(status|members|verify|topics|channels|lookup|nodes|snapshot inspect|(tls|keyring) status)\b` +
		`|curl -s '?[a-z0-9.:/]\S*(; echo)?$|(grep|tail|cat|ls) )`)

// ends matches commands that only stop replicas.
var ends = regexp.MustCompile(`^kill (-9 )?\$[^&]*$`)

// walk is a document, and the shell that runs its commands.
type walk struct {
	*shell
	page  string
	lines []string // of the document
	steps []walkStep
	shift portShift

	around func(step walkStep) (after func()) // called before each step, and after at its end; may be nil
}

// TestWalk runs the commands of a page one after another, and compares their output with the page. mask hides values
// that differ in each run. E2E_UPDATE=1 writes the output into the page.
func TestWalk(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	for _, page := range walkedPages {
		t.Run(filepath.Base(page), func(t *testing.T) {
			t.Parallel()
			w := readWalk(t, page)
			if page == emergenciesPage {
				three := startThree(t)
				w.shell, w.shift = three.shell, three.shift
			} else {
				w.begin(t)
			}
			w.follow(t, os.Getenv(harness.UpdateEnv) == "1")
		})
	}
}

// threeEnd is the section of operationsPage that follows the start of three replicas.
const threeEnd = "## Rolling restart and upgrade"

// startThree runs the commands of operationsPage up to the start of three replicas.
func startThree(t *testing.T) *walk {
	w := readWalk(t, operationsPage)
	end := slices.Index(w.lines, threeEnd)
	w.steps = slices.DeleteFunc(w.steps, func(s walkStep) bool { return s.line > end })
	w.begin(t)
	w.follow(t, false)
	return w
}

// begin starts the shell.
func (w *walk) begin(t *testing.T) {
	document := strings.Join(w.lines, "\n")
	w.shift = freeShift(t, document)
	w.shell = startShell(t, withReleases(t, pathOfPrograms(t), document))
	t.Cleanup(func() { w.checkLogs(t) })
}

// follow runs the commands.
func (w *walk) follow(t *testing.T, update bool) {
	outputs := make([]string, len(w.steps))
	for i, s := range w.steps {
		s.afterKill = i > 0 && ends.MatchString(w.steps[i-1].command)
		if s.afterKill {
			harness.Sleep(t.Context(), personsPace)
		}
		began, after := time.Now(), func() {}
		if w.around != nil {
			after = w.around(s)
		}
		got, err := w.take(t, s, update)
		if err != nil {
			t.Fatalf("%s:%d: $ %s\n%v", w.page, s.line, s.command, err)
		}
		t.Logf("line %d, %.1f s: %.60q", s.line, time.Since(began).Seconds(), s.command)
		outputs[i] = got
		after()
	}
	if !update {
		return
	}
	text := strings.Join(withOutputs(w.lines, w.steps, outputs), "\n")
	if err := os.WriteFile(w.page, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func readWalk(t *testing.T, path string) *walk {
	t.Helper()
	w := &walk{page: path, lines: strings.Split(harness.ReadFile(t, path), "\n")}
	var err error
	if w.steps, err = parseWalk(w.lines); err != nil {
		t.Fatal(err)
	}
	return w
}

var errOtherOutput = errors.New("the document says otherwise")

// take runs a command, and repeats it if it only reads, until the output is that of the document.
func (w *walk) take(t *testing.T, s walkStep, update bool) (string, error) {
	limit := time.Now().Add(walkPatience)
	if s.afterKill {
		limit = time.Now().Add(killPatience - personsPace)
	}
	if update {
		limit = time.Now().Add(settled)
	}
	for {
		printed, err := w.run(w.shift.there(s.command))
		if err != nil {
			return "", err
		}
		got := normalize(w.shift.back(printed))
		err = s.compare(got)
		switch {
		case err == nil:
			return got, nil
		case onlyLooks.MatchString(s.command) && time.Now().Before(limit):
			harness.Sleep(t.Context(), lookAgain)
		case update:
			return got, nil
		default:
			return "", err
		}
	}
}

// compare returns nil when the output is that of the document.
func (s walkStep) compare(got string) error {
	if mask(got) == mask(s.want) {
		return nil
	}
	return fmt.Errorf("%w (%s=1 writes it again)\nit says:\n%s\nprinted is:\n%s\nas compared:\n%s\n%s",
		errOtherOutput, harness.UpdateEnv, s.want, got, mask(s.want), mask(got))
}

// checkLogs searches the logs of the replicas for lines that no log may contain.
func (w *walk) checkLogs(t *testing.T) {
	logs, _ := filepath.Glob(filepath.Join(w.dir, "*.log")) // the pattern is good
	for _, path := range logs {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Error(err)
		}
		for _, bad := range logscan.Find(string(text)) {
			t.Errorf("%s has %q", path, bad)
		}
		if t.Failed() {
			lines := strings.SplitAfter(string(text), "\n")
			t.Logf("the end of %s\n%s", filepath.Base(path), strings.Join(lines[max(0, len(lines)-logTail):], ""))
		}
	}
}

// TestWalkNoticesChanges changes, removes and doubles each line of output in the pages. compare must notice each
// change, because otherwise the pages could become wrong unnoticed.
func TestWalkNoticesChanges(t *testing.T) {
	for _, page := range append(slices.Clone(walkedPages), secureTranscript) {
		changes := 0
		for _, s := range readWalk(t, page).steps {
			for _, changed := range s.changes() {
				if changed.compare(s.want) == nil {
					t.Errorf("%s:%d: it is not noticed when %q is instead\n%s", page, s.line, s.want, changed.want)
				}
				changes++
			}
		}
		t.Logf("%d changes of %s", changes, page)
	}
}

// changes returns the step with each line of its output changed in some ways.
func (s walkStep) changes() []walkStep {
	var all []walkStep
	lines := strings.SplitAfter(s.want, "\n")
	for i, line := range lines {
		if strings.TrimSpace(line) == "" {
			continue
		}
		for _, other := range []string{"", line + line, "x" + line, strings.TrimSuffix(line, "\n") + " x\n"} {
			changed := s
			changed.want = strings.Join(lines[:i], "") + other + strings.Join(lines[i+1:], "")
			all = append(all, changed)
		}
	}
	return all
}
