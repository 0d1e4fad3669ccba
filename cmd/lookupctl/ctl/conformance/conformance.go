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

	"github.com/raftlookupd/raftlookupd/internal/lib/host"
)

// These are the values of Result.Needs. The field is empty for a read-only check.
const (
	NeedsWrite = "write" // The check creates topics or registers an nsqd.
	NeedsSlow  = "slow"  // The check also waits for a tombstone to expire.
)

// These are the values of Result.Outcome.
const (
	Pass    = "pass"
	Fail    = "fail"    // A required check failed.
	Differs = "differs" // The server shows a known difference, which is not a failure.
	NotRun  = "not_run"
)

// Result describes a check and its outcome.
type Result struct {
	ID       string `json:"id"` // stable across releases
	Expected string `json:"expected"`
	Source   string `json:"source"` // file and function in nsqio/nsq
	Needs    string `json:"needs"`  // "", write or slow
	// how some servers are known to differ; empty for a required check
	Difference string `json:"difference"`
	Outcome    string `json:"outcome"` // pass, fail, differs or not_run
	At         string `json:"at"`      // the command or request that got an unexpected response
	Want       string `json:"want"`    // the expected response
	Seen       string `json:"seen"`    // the actual response
}

// Verdict is the result of all checks.
type Verdict struct {
	TCP     string   `json:"tcp"`
	HTTP    string   `json:"http"`
	Version string   `json:"version"` // as reported by /info
	Passed  int      `json:"passed"`
	Failed  int      `json:"failed"`
	Differs int      `json:"differs"`
	NotRun  int      `json:"not_run"`
	Checks  []Result `json:"checks"`
	Left    []string `json:"left"` // test topics that could not be deleted
}

// Target is the server to check.
type Target struct {
	Host    host.Host // the machine that opens the TCP connections
	TCP     string    // host:port
	HTTP    string    // base URL without a trailing slash
	Client  *http.Client
	Timeout time.Duration // per response

	patience time.Duration // how long a change may take to become visible
	lifetime time.Duration // maximum wait for a tombstone to expire
}

const (
	defaultPatience = 2 * time.Second
	longestLifetime = 2 * time.Minute
	cleanupTimeout  = 10 * time.Second
	// maxSeen is the length in bytes at which Result.Seen is truncated.
	maxSeen = 1000
)

// Options selects the checks to run.
type Options struct {
	// enable the checks that write and the slow checks; Slow requires Write
	Write, Slow bool
	Only        []string // check IDs, or empty for all checks
}

// ErrUnknown is returned if Options.Only contains an unknown ID.
var ErrUnknown = errors.New("unknown check")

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

// Run runs the selected checks in order. Run returns an error if the server is unreachable or ctx
// is canceled. The verdict then holds the results so far.
func Run(ctx context.Context, target Target, o Options) (Verdict, error) {
	target.patience = cmp.Or(target.patience, defaultPatience)
	target.lifetime = cmp.Or(target.lifetime, longestLifetime)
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
			r.nsqds, r.topics = make(map[string]*conn), make(map[string]bool)
			result = c.resultOf(r.play(c.steps))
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

// check holds the description of a check and the steps that perform it.
type check struct {
	Result
	steps []step
}

// required returns a check that every server must pass.
func required(id, needs, source, expected string, steps ...step) check {
	return check{Result{ID: id, Needs: needs, Source: source, Expected: expected, Outcome: NotRun}, steps}
}

// known returns a check that some servers are known to fail. knownDifference names those servers
// and describes their behavior.
func known(id, needs, source, expected, knownDifference string, steps ...step) check {
	c := required(id, needs, source, expected, steps...)
	c.Difference = knownDifference
	return c
}

// resultOf converts the error returned by the check's steps to a result.
func (c check) resultOf(err error) Result {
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

// unexpected is the error for a response that does not match the expected one.
type unexpected struct{ at, want, seen string }

func (u *unexpected) Error() string {
	return fmt.Sprintf("%s: %s, want %s", u.at, u.seen, u.want)
}

// compare returns an error unless a response matches want. requestLabel describes the request.
func compare(requestLabel, want, seen string) error {
	if want == seen {
		return nil
	}
	return &unexpected{strings.TrimSpace(requestLabel), want, seen}
}
