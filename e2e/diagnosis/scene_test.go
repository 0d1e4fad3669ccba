package diagnosis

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

	"github.com/raftlookupd/raftlookupd/e2e/internal/fleet"
	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

const (
	// Every replica should report a fault within promised. The test allows busy, for a loaded
	// machine.
	promised, busy = 5 * time.Second, 10 * time.Second
	// stepTimeout bounds every other wait.
	stepTimeout = 60 * time.Second
	// steady is how long the replicas must keep reporting the same.
	steady = time.Second
)

// fault is a failure to inject, and the finding that it must cause.
type fault struct {
	name    string
	want    string // severity, kind and replicas of the single expected finding
	mayFail int    // voter failures that the cluster still tolerates
	begin   func(*scene) error
	end     func(*scene) error // repair needed besides the finding's command, or nil
}

// overlays names the replicas that a fault keeps from committing. Only they may be reported as serving
// their overlay, beside the fault's own finding.
type overlays struct {
	// must holds the replicas that have to report their own overlay.
	must []string
	// may holds those whose report depends on timing, or on which replica leads.
	may []string
}

// without returns the findings other than the expected warnings about overlays.
func (o overlays) without(all []api.Finding) []api.Finding {
	return slices.DeleteFunc(slices.Clone(all), func(f api.Finding) bool {
		return slices.ContainsFunc(slices.Concat(o.must, o.may), func(name string) bool { return isOverlay(f, name) })
	})
}

// isOverlay reports whether f is the warning that the named replica serves its overlay.
func isOverlay(f api.Finding, name string) bool {
	return f.Kind == diag.Overlay && f.Severity == api.Warning && slices.Equal(f.Where, []string{name})
}

// followAdvice runs the first command in a finding's advice, on the last replica named before it.
// It then restarts any replica that has exited.
func (s *scene) followAdvice(f api.Finding) error {
	advice := f.Do
	// A reset is preceded by a check for a leader, which every scene that needs a reset has.
	if _, reset, found := strings.Cut(advice, "; only if there is a leader, "); found {
		advice = reset
	}
	where, rest, _ := strings.Cut(advice, "`")
	command, _, _ := strings.Cut(rest, "`")
	at := s.Replicas[0]
	for _, r := range s.Replicas {
		if strings.LastIndex(where, r.Name()) > strings.LastIndex(where, at.Name()) {
			at = r
		}
	}
	err := s.runOn(at, command)
	s.hung = nil
	for _, r := range s.Replicas {
		if r.Process.HasExited() {
			err = errors.Join(err, r.Start())
		}
	}
	return err
}

// runOn runs a shell command on r's machine. Commands such as systemctl resolve to the stand-ins in
// s.tools, which affect only that replica.
func (s *scene) runOn(r *fleet.Replica, command string) error {
	if strings.HasPrefix(command, "raftlookupd ") || strings.HasPrefix(command, "lookupctl tls ") {
		return nil // fault.end takes care of these
	}
	// The host may not allow raising the limit above its own hard limit.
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

// scene is a cluster into which faults are injected.
type scene struct {
	*fleet.Fleet
	ctx   context.Context
	tools string       // directory of stand-in commands for runOn
	end   func() error // undoes the current fault
	hung  *fleet.Replica
	// overlays is what the current fault has declared.
	overlays overlays
}

// reporting returns the replicas that are expected to report findings: those that are running, not
// paused, and not an older version.
func (s *scene) reporting() []*fleet.Replica {
	return slices.DeleteFunc(slices.Clone(s.Replicas), func(r *fleet.Replica) bool {
		return r.Process.HasExited() || r == s.hung || r.Program != ""
	})
}

func newScene(t *testing.T) *scene {
	t.Helper()
	s := &scene{Fleet: harness.NewFleet(t, 3), ctx: t.Context(), tools: t.TempDir()}
	for name, script := range map[string]string{
		"sudo": `exec "$@"`, "pidof": `echo "$PID"`, "timedatectl": "", "iostat": "", "journalctl": "echo TLS",
		"systemctl": `case "$1 $2" in "stop raftlookupd" | "restart raftlookupd")
			kill "$PID"; kill -CONT "$PID"; while kill -0 "$PID"; do sleep 0.1; done;;
		esac 2>/dev/null; true`,
	} {
		if err := os.WriteFile(filepath.Join(s.tools, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// form starts the replicas and makes the first one the leader.
func (s *scene) form(t *testing.T) {
	t.Helper()
	err := s.Form(s.ctx)
	if err == nil {
		_, err = fleet.Until(s.ctx, stepTimeout, func() error { return s.AllVote(s.ctx) })
	}
	if err := errors.Join(err, s.Lead(s.ctx, s.Replicas[0])); err != nil {
		t.Fatal(err)
	}
}

// awaitUnlisted waits until a topic has no nsqd. That may take the grace period only if a replica says that it
// may have caused the disconnect, as one does that was starved of CPU.
func (s *scene) awaitUnlisted(topic string) error {
	unlisted := func() error {
		n, err := s.Replicas[0].Producers(s.ctx, topic)
		if n > 0 {
			return errors.New("an nsqd is still listed")
		}
		return err
	}
	_, err := fleet.Until(s.ctx, promised, unlisted)
	if err != nil && slices.ContainsFunc(s.Replicas, func(r *fleet.Replica) bool {
		return strings.Contains(r.Process.Tail(30), "detached: this process was paused")
	}) {
		_, err = fleet.Until(s.ctx, 2*stepTimeout, unlisted)
	}
	return err
}

// inject runs the faults one after another. Every replica must report each fault, and nothing else
// but its overlays, until it is repaired.
func (s *scene) inject(t *testing.T, faults []fault) {
	t.Helper()
	for _, f := range faults {
		if !t.Run(f.name, func(t *testing.T) {
			if err := f.begin(s); errors.Is(err, errors.ErrUnsupported) {
				t.Skip(err)
			} else if err != nil {
				t.Fatal(err)
			}
			found := s.waitForFinding(t, f.want, f.mayFail)
			t.Logf("%s. %s. Do: %s", found.What, found.Why, found.Do)
			s.overlays = overlays{}
			err := s.followAdvice(found)
			if f.end != nil {
				err = errors.Join(err, f.end(s))
			}
			if err != nil {
				t.Fatal(err)
			}
			s.waitForFinding(t, "", (len(s.Replicas)-1)/2)
		}) {
			return
		}
	}
	if _, err := fleet.Until(s.ctx, stepTimeout, s.allCleared); err != nil {
		t.Error(err)
	}
}

// lasting matches an active finding in /metrics, where findings linger a few seconds longer than in
// the status.
var lasting = regexp.MustCompile(`raftlookupd_finding\{.*\} [12]\n`)

// allCleared checks that no replica's metrics have an active finding.
func (s *scene) allCleared() error {
	for _, r := range s.reporting() {
		if a, err := r.Get(s.ctx, "/metrics"); err != nil || lasting.Match(a.Body) {
			return fmt.Errorf("the metrics of %s have %s (%w)", r.Name(), lasting.Find(a.Body), err)
		}
	}
	return nil
}

// waitForFinding waits until every reporting replica shows want as its only finding beside the
// expected overlays, or none if want is empty. It returns the first replica's finding.
func (s *scene) waitForFinding(t *testing.T, want string, mayFail int) (found api.Finding) {
	t.Helper()
	var before error // the last mismatch
	look := func() error {
		replicas := s.reporting()
		said, errs := make([]api.Finding, len(replicas)), make([]error, len(replicas))
		var all sync.WaitGroup
		for i, r := range replicas {
			all.Go(func() { said[i], errs[i] = s.checkReplica(r, want, mayFail) })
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
	// Recovery gets more time, because replicas may have to start, elect a leader and catch up.
	if want == "" {
		took, err = fleet.Until(s.ctx, stepTimeout, steadily)
	} else if took, err = fleet.Until(s.ctx, busy, look); err == nil {
		err = steadily()
	}
	if err != nil {
		for _, r := range s.reporting() {
			a, _ := r.Get(s.ctx, "/cluster/status")
			t.Logf("%s: %s", r.Name(), a.Body)
		}
		t.Fatal(err)
	}
	for _, r := range s.reporting() {
		s.checkLookupctl(t, r, want)
	}
	note := ""
	if want != "" && took > promised {
		note = fmt.Sprint(", which is late; before that: ", before)
	}
	t.Logf("%q was reported after %s%s", want, took.Round(10*time.Millisecond), note)
	return found
}

// checkReplica checks that r shows exactly the wanted finding in its status, overview and metrics.
func (s *scene) checkReplica(r *fleet.Replica, want string, mayFail int) (found api.Finding, err error) {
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
	for at, said := range map[string]api.Status{"status": status, "overview": overview.Status} {
		if got := list(s.overlays.without(said.Findings)); got != want || said.Voting.MayFail != mayFail {
			return found, fmt.Errorf("the %s of %s reports %q with a failure tolerance of %d, want %q and %d",
				at, r.Name(), got, said.Voting.MayFail, want, mayFail)
		}
		if slices.Contains(s.overlays.must, r.Name()) &&
			!slices.ContainsFunc(said.Findings, func(f api.Finding) bool { return isOverlay(f, r.Name()) }) {
			return found, fmt.Errorf("the %s of %s does not report its overlay", at, r.Name())
		}
	}
	if want == "" {
		return found, nil
	}
	found = s.overlays.without(status.Findings)[0]
	return found, s.checkMetrics(r, found)
}

// checkLookupctl fails the test unless lookupctl, pointed at r, shows the same finding.
func (s *scene) checkLookupctl(t *testing.T, r *fleet.Replica, want string) {
	t.Helper()
	for _, command := range []string{"doctor", "members"} {
		var said struct{ Findings []api.Finding }
		out, failed := r.Lookupctl(s.ctx, "-o", "json", command) // doctor exits nonzero when it finds a problem
		if err := json.Unmarshal(out, &said); err != nil {
			t.Fatal(errors.Join(failed, err))
		}
		said.Findings = slices.DeleteFunc(said.Findings, func(f api.Finding) bool {
			// Ignore the notes and warnings that doctor adds itself, such as those about its own
			// machine's clock.
			return f.Since.IsZero() && f.Severity != "problem"
		})
		if got := list(s.overlays.without(said.Findings)); got != want {
			t.Errorf("lookupctl %s at %s reports %q, want %q: %s", command, r.Name(), got, want, out)
		}
	}
}

// checkMetrics checks that r's metrics include the finding.
func (s *scene) checkMetrics(r *fleet.Replica, f api.Finding) error {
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

// list formats the severity, kind and replicas of each finding.
func list(all []api.Finding) string {
	var texts []string
	for _, f := range all {
		texts = append(texts, strings.Join(append([]string{string(f.Severity), f.Kind}, f.Where...), " "))
	}
	return strings.Join(texts, "; ")
}
