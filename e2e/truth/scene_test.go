package truth

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/harness"
	"github.com/raftlookupd/raftlookupd/internal/api"
)

const (
	// promised is the time in which every replica tells of a fault, and busy the same on a busy machine.
	promised, busy = 5 * time.Second, 10 * time.Second
	// patience is the time for any other step.
	patience = 60 * time.Second
	// steady is how long the replicas must go on telling the same.
	steady = time.Second
)

// fault is something that goes wrong in a cluster.
type fault struct {
	name    string
	want    string // severity, kind and replicas of the only finding
	mayFail int    // voters that may fail meanwhile
	begin   func(*scene) error
	end     func(*scene) error // what people do besides typing the command of the finding; nil for nothing
}

// follow types the first command of a finding at the last replica that is named before it, and
// starts the replicas that have ended.
func (s *scene) follow(f api.Finding) error {
	where, rest, _ := strings.Cut(f.Do, "`")
	command, _, _ := strings.Cut(rest, "`")
	at := s.Replicas[0]
	for _, r := range s.Replicas {
		if strings.LastIndex(where, r.Name()) > strings.LastIndex(where, at.Name()) {
			at = r
		}
	}
	err := s.enter(at, command)
	s.hung = nil
	for _, r := range s.Replicas {
		if r.Process.HasExited() {
			err = errors.Join(err, r.Start())
		}
	}
	return err
}

// enter runs a command at the machine of a replica. It finds systemctl and others in tools, which
// act on this replica only.
func (s *scene) enter(r *fleet.Replica, command string) error {
	if strings.HasPrefix(command, "raftlookupd ") || strings.HasPrefix(command, "lookupctl tls ") {
		return nil // fault.end does that
	}
	// The machine may forbid to raise the limit again that it has set for all programs.
	command = strings.Replace(command, "--nofile=65536:65536", "--nofile=16384:", 1)
	path := strings.Join([]string{s.tools, filepath.Dir(s.Programs().Lookupctl), os.Getenv("PATH")}, ":")
	p, err := r.Node.Start("typed", "env", "PATH="+path, fmt.Sprint("PID=", r.Process.Pid()), "sh", "-c", command)
	if err != nil {
		return err
	}
	select {
	case <-p.Exited:
	case <-s.ctx.Done():
	}
	if code := p.Cmd.ProcessState.ExitCode(); code != 0 {
		return fmt.Errorf("%s: exit code %d: %s", command, code, p.Tail(5))
	}
	return nil
}

// scene is a cluster in which faults happen.
type scene struct {
	*fleet.Fleet
	ctx   context.Context
	tools string       // see enter
	end   func() error // of the present fault
	hung  *fleet.Replica
}

// telling returns the replicas that can tell something. Those of an earlier release do not.
func (s *scene) telling() []*fleet.Replica {
	return slices.DeleteFunc(slices.Clone(s.Replicas), func(r *fleet.Replica) bool {
		return r.Process.HasExited() || r == s.hung || r.Program != ""
	})
}

func newScene(t *testing.T) *scene {
	t.Helper()
	s := &scene{Fleet: harness.NewFleet(t, 3), ctx: t.Context(), tools: t.TempDir()}
	for name, script := range map[string]string{
		"sudo": `exec "$@"`, "pidof": `echo "$PID"`, "timedatectl": "", "iostat": "", "journalctl": "echo TLS",
		"systemctl": `case "$1 $2" in "stop raftlookupd" | "restart raftlookupd") kill "$PID"; kill -CONT "$PID"; while kill -0 "$PID"; do sleep 0.1; done;; esac 2>/dev/null; true`,
	} {
		if err := os.WriteFile(filepath.Join(s.tools, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// form starts the replicas. The first one leads.
func (s *scene) form(t *testing.T) {
	t.Helper()
	err := s.Form(s.ctx)
	if err == nil {
		_, err = fleet.Until(s.ctx, patience, func() error { return s.AllVote(s.ctx) })
	}
	if err := errors.Join(err, s.Lead(s.ctx, s.Replicas[0])); err != nil {
		t.Fatal(err)
	}
}

// suffer makes the faults, one after another. Every replica must tell of each of them, and of
// nothing else, until it is mended.
func (s *scene) suffer(t *testing.T, faults []fault) {
	t.Helper()
	for _, f := range faults {
		if !t.Run(f.name, func(t *testing.T) {
			if err := f.begin(s); errors.Is(err, errors.ErrUnsupported) {
				t.Skip(err)
			} else if err != nil {
				t.Fatal(err)
			}
			found := s.tell(t, f.want, f.mayFail)
			t.Logf("%s. %s. Do: %s", found.What, found.Why, found.Do)
			err := s.follow(found)
			if f.end != nil {
				err = errors.Join(err, f.end(s))
			}
			if err != nil {
				t.Fatal(err)
			}
			s.tell(t, "", (len(s.Replicas)-1)/2)
		}) {
			return
		}
	}
	if _, err := fleet.Until(s.ctx, patience, s.allForgotten); err != nil {
		t.Error(err)
	}
}

// lasting matches a finding in the metrics, which have each of them for some seconds longer than the status.
var lasting = regexp.MustCompile(`raftlookupd_finding\{.*\} [12]\n`)

// allForgotten returns nil if no metrics have a finding.
func (s *scene) allForgotten() error {
	for _, r := range s.telling() {
		if a, err := r.Get(s.ctx, "/metrics"); err != nil || lasting.Match(a.Body) {
			return fmt.Errorf("the metrics of %s have %s (%w)", r.Name(), lasting.Find(a.Body), err)
		}
	}
	return nil
}

// tell waits until every living replica tells of one finding, or of none if want is "". It returns
// that of the first replica.
func (s *scene) tell(t *testing.T, want string, mayFail int) (found api.Finding) {
	t.Helper()
	var before error // the last look that was not right
	look := func() error {
		replicas := s.telling()
		said, errs := make([]api.Finding, len(replicas)), make([]error, len(replicas))
		var all sync.WaitGroup
		for i, r := range replicas {
			all.Go(func() { said[i], errs[i] = s.says(r, want, mayFail) })
		}
		all.Wait()
		found = said[0]
		err := errors.Join(errs...)
		if err != nil {
			before = err
		}
		return err
	}
	steadily := func() error {
		for since := time.Now(); time.Since(since) < steady; fleet.Hold(s.ctx, fleet.Interval) {
			if err := look(); err != nil {
				return fmt.Errorf("after %s: %w", time.Since(since), err)
			}
		}
		return nil
	}
	var took time.Duration
	var err error
	if want == "" { // replicas may have to start, to elect a leader, and to catch up
		took, err = fleet.Until(s.ctx, patience, steadily)
	} else if took, err = fleet.Until(s.ctx, busy, look); err == nil {
		err = steadily()
	}
	if err != nil {
		for _, r := range s.telling() {
			a, _ := r.Get(s.ctx, "/cluster/status")
			t.Logf("%s: %s", r.Name(), a.Body)
		}
		t.Fatal(err)
	}
	for _, r := range s.telling() {
		s.asks(t, r, want)
	}
	note := ""
	if want != "" && took > promised {
		note = fmt.Sprint(", which is late; before that: ", before)
	}
	t.Logf("%q is told after %s%s", want, took.Round(10*time.Millisecond), note)
	return found
}

// says returns nil if a replica tells of the finding alone, wherever it is asked.
func (s *scene) says(r *fleet.Replica, want string, mayFail int) (found api.Finding, err error) {
	var status api.Status
	var overview struct{ Status api.Status }
	for path, into := range map[string]any{"/cluster/status": &status, "/cluster/overview": &overview} {
		a, err := r.Get(s.ctx, path)
		if err == nil {
			err = json.Unmarshal(a.Body, into)
		}
		if err != nil {
			return found, err
		}
	}
	for at, s := range map[string]api.Status{"status": status, "overview": overview.Status} {
		if got := list(s.Findings); got != want || s.Voting.MayFail != mayFail {
			return found, fmt.Errorf("the %s of %s tells of %q, and that %d may fail, not %q and %d",
				at, r.Name(), got, s.Voting.MayFail, want, mayFail)
		}
	}
	if want == "" {
		return found, nil
	}
	return status.Findings[0], s.measures(r, status.Findings[0])
}

// asks fails the test unless lookupctl tells the same.
func (s *scene) asks(t *testing.T, r *fleet.Replica, want string) {
	t.Helper()
	for _, command := range []string{"doctor", "members"} {
		var said struct{ Findings []api.Finding }
		out, failed := r.Lookupctl(s.ctx, "-o", "json", command) // doctor fails when it finds a problem
		if err := json.Unmarshal(out, &said); err != nil {
			t.Fatal(errors.Join(failed, err))
		}
		said.Findings = slices.DeleteFunc(said.Findings, func(f api.Finding) bool {
			// doctor adds notes and warnings of its own, for example about its machine's clock.
			return f.Since.IsZero() && f.Severity != "problem"
		})
		if got := list(said.Findings); got != want {
			t.Errorf("lookupctl %s at %s tells of %q, not %q: %s", command, r.Name(), got, want, out)
		}
	}
}

// measures returns nil if the metrics of a replica have a finding.
func (s *scene) measures(r *fleet.Replica, f api.Finding) error {
	a, err := r.Get(s.ctx, "/metrics")
	where := f.Where
	if len(where) == 0 {
		where = []string{""}
	}
	value := map[string]int{"warning": 1, "problem": 2}[string(f.Severity)]
	for _, name := range where {
		if line := fmt.Sprintf("raftlookupd_finding{kind=%q,replica=%q} %d\n",
			f.Kind, name, value); !strings.Contains(string(a.Body), line) {
			return errors.Join(err, fmt.Errorf("the metrics of %s lack %s", r.Name(), line))
		}
	}
	return err
}

// list writes the severity, the kind and the replicas of each finding.
func list(all []api.Finding) string {
	var texts []string
	for _, f := range all {
		texts = append(texts, strings.Join(append([]string{string(f.Severity), f.Kind}, f.Where...), " "))
	}
	return strings.Join(texts, "; ")
}
