package conformance

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// What a check needs permission for. A check with an empty need only reads.
const (
	NeedsWrite = "write" // it creates topics, or registers an nsqd
	NeedsSlow  = "slow"  // it also waits for the tombstone lifetime
)

// The outcomes of a check.
const (
	Pass    = "pass"
	Fail    = "fail"    // a required check does not hold
	Differs = "differs" // a known difference; it is no fault
	NotRun  = "not_run"
)

// Result is a check, and what came of it.
type Result struct {
	ID         string `json:"id"` // never changes
	Expected   string `json:"expected"`
	Source     string `json:"source"`     // file and function of nsqio/nsq
	Needs      string `json:"needs"`      // "", write or slow
	Difference string `json:"difference"` // programs that are known to differ, and how; "" for a required check
	Outcome    string `json:"outcome"`    // pass, fail, differs or not_run
	At         string `json:"at"`         // command or request with an unexpected answer; "" if there is none
	Want       string `json:"want"`       // answer that was expected there
	Seen       string `json:"seen"`       // answer that came
}

// Verdict is the result of all checks.
type Verdict struct {
	TCP     string   `json:"tcp"`
	HTTP    string   `json:"http"`
	Version string   `json:"version"` // that /info reports
	Passed  int      `json:"passed"`
	Failed  int      `json:"failed"`
	Differs int      `json:"differs"`
	NotRun  int      `json:"not_run"`
	Checks  []Result `json:"checks"`
	Left    []string `json:"left"` // topics of the checks that could not be deleted
}

// Target is the program to check.
type Target struct {
	TCP     string // host:port
	HTTP    string // base URL, without a slash at the end
	Client  *http.Client
	Timeout time.Duration // of each answer

	patience time.Duration // time in which a change must be visible
	lifetime time.Duration // longest wait for the end of a tombstone
}

const (
	defaultPatience = 2 * time.Second
	longestLifetime = 2 * time.Minute
	cleanupTimeout  = 10 * time.Second
	maxSeen         = 1000 // bytes of an unexpected answer that a Result keeps
)

// Options select the checks to run.
type Options struct {
	Write, Slow bool     // permit checks that need it; Slow needs Write
	Only        []string // ids; empty for all
}

// ErrUnknown means that Options.Only has an id that no check has.
var ErrUnknown = errors.New("no check has this name")

// List returns the selected checks without running them.
func List(o Options) ([]Result, error) {
	rows, err := selected(o)
	var list []Result
	for _, c := range rows {
		list = append(list, c.Result)
	}
	return list, err
}

func selected(o Options) ([]check, error) {
	all := slices.Concat(protocolChecks(), identifyChecks(), registerChecks(), disconnectChecks(),
		readChecks(), changeChecks(), tombstoneChecks())
	for _, id := range o.Only {
		if !slices.ContainsFunc(all, func(c check) bool { return c.ID == id }) {
			return nil, fmt.Errorf("%w: %s", ErrUnknown, id)
		}
	}
	return slices.DeleteFunc(all, func(c check) bool { return len(o.Only) > 0 && !slices.Contains(o.Only, c.ID) }), nil
}

// Run runs the selected checks, one after another. It returns an error if the program does not answer at all, or if the
// context ends. The verdict then has the results so far.
func Run(ctx context.Context, target Target, o Options) (Verdict, error) {
	target.patience, target.lifetime = cmp.Or(target.patience, defaultPatience),
		cmp.Or(target.lifetime, longestLifetime)
	v := Verdict{TCP: target.TCP, HTTP: target.HTTP, Checks: []Result{}, Left: []string{}}
	rows, err := selected(o)
	if err == nil {
		v.Version, err = target.reachable(ctx)
	}
	if err != nil {
		return v, err
	}
	prefix := "conformance-" + strings.ToLower(rand.Text()[:8])
	for i, c := range rows {
		result := c.Result
		if c.Needs == "" || o.Write && (c.Needs == NeedsWrite || o.Slow) {
			r := &run{Target: target, ctx: ctx, name: fmt.Sprintf("%s-%d", prefix, i+1), writes: c.Needs != ""}
			result = c.judge(r.play(c.steps))
			v.Left = append(v.Left, r.cleanup()...)
		}
		if ctx.Err() != nil {
			return v, ctx.Err()
		}
		v.add(result)
	}
	return v, nil
}

func (v *Verdict) add(r Result) {
	v.Checks = append(v.Checks, r)
	switch r.Outcome {
	case Pass:
		v.Passed++
	case Fail:
		v.Failed++
	case Differs:
		v.Differs++
	default:
		v.NotRun++
	}
}

// check is a Result before it has run, and how to get there.
type check struct {
	Result
	steps []step
}

// required returns a check that each nsqlookupd has to pass.
func required(id, needs, source, expected string, steps ...step) check {
	return check{Result{ID: id, Needs: needs, Source: source, Expected: expected, Outcome: NotRun}, steps}
}

// known returns a check that some programs are known not to pass. difference says which, and what they do.
func known(id, needs, source, expected, difference string, steps ...step) check {
	c := required(id, needs, source, expected, steps...)
	c.Difference = difference
	return c
}

// judge returns the result for the error of its steps.
func (c check) judge(err error) Result {
	r := c.Result
	var wrong *unexpected
	switch {
	case err == nil:
		r.Outcome = Pass
		return r
	case errors.As(err, &wrong):
		r.At, r.Want, r.Seen = wrong.at, wrong.want, wrong.seen
	default:
		r.Seen = err.Error()
	}
	if len(r.Seen) > maxSeen {
		r.Seen = strings.ToValidUTF8(r.Seen[:maxSeen], "") + "…"
	}
	r.Outcome = Fail
	if c.Difference != "" {
		r.Outcome = Differs
	}
	return r
}

// unexpected is an answer other than the expected one.
type unexpected struct{ at, want, seen string }

func (u *unexpected) Error() string {
	return fmt.Sprintf("%s: %s, want %s", u.at, u.seen, u.want)
}

// compare returns an error unless the answer to at is the expected one.
func compare(at, want, seen string) error {
	if want == seen {
		return nil
	}
	return &unexpected{strings.TrimSpace(at), want, seen}
}
