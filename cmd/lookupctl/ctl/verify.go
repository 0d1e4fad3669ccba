package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// These are the verdicts of verify. Any other verdict explains why a replica could not be compared.
// Verdicts appear in the JSON output, so their text must not change.
const (
	verdictSame    = "same"
	verdictDiffers = "differs"
)

func (p *program) verifyCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "verify",
		Short: "Check that all replicas hold the same registry",
		Long: `verify compares the registry fingerprints of all replicas at the same log index.
It fails if a replica differs, is down or cannot be reached.

verify connects to each replica at the HTTP address shown by
'lookupctl members', so run it from a machine that can reach those addresses. If
replicas share an HTTP address, as they do behind a load balancer, it connects
to the host in each replica's cluster address instead.`,
		Example: `  lookupctl verify
  lookupctl -o json verify | jq '.replicas[] | select(.verdict != "same")'`,
		RunE: p.online(p.verify),
	}
}

func (p *program) verify(ctx context.Context, _ []string) error {
	v, failures, err := p.compare(ctx)
	// A replica that is far ahead may no longer store the fingerprint for the chosen index, so
	// retry once with a newer index.
	if slices.ContainsFunc(failures, func(err error) bool { return client.HasCode(err, "INDEX_TOO_OLD") }) {
		v, failures, err = p.compare(ctx)
	}
	if err != nil {
		return err
	}
	if err := p.out.Show(v, func(pg *output.Page) { writeVerified(pg, v) }); err != nil {
		return err
	}
	return v.err(failures)
}

// compare fetches and compares the fingerprints of all replicas at one index. failures holds the
// error of each request, in the order of v.Replicas.
func (p *program) compare(ctx context.Context) (v Verified, failures []error, err error) {
	s, err := p.client.Status(ctx)
	if err != nil {
		return v, nil, err
	}
	if why := client.NotInCluster(s); why != "" {
		return v, nil, errors.New(why)
	}
	if s.Registry.Index == 0 {
		return v, nil, fmt.Errorf("%s has not applied any entries since it started, so there is nothing to compare; "+
			"wait until it is ready, or choose another replica with --addr", s.Name)
	}
	members := slices.DeleteFunc(s.Members, func(m api.Member) bool { return m.Role == api.RoleNone })
	v = Verified{Index: s.Registry.Index, Agree: len(members) > 0}
	v.Replicas, failures = make([]Fingerprint, len(members)), make([]error, len(members))
	var requests sync.WaitGroup
	for i, m := range members {
		requests.Go(func() { v.Replicas[i], failures[i] = p.fingerprintOf(ctx, s, m) })
	}
	requests.Wait()
	// The reference is the leader's fingerprint or, failing that, the first one available.
	reference := ""
	for i, f := range v.Replicas {
		if f.Fingerprint != "" && (reference == "" || members[i].Role == api.RoleLeader) {
			reference = f.Fingerprint
		}
	}
	for i := range v.Replicas {
		f := &v.Replicas[i]
		switch f.Fingerprint {
		case "":
			// The verdict already says why there is no fingerprint.
		case reference:
			f.Verdict = verdictSame
		default:
			f.Verdict = verdictDiffers
		}
		v.Agree = v.Agree && f.Verdict == verdictSame
	}
	return v, failures, nil
}

// fingerprintOf fetches the fingerprint of one member. For the member that served s, it reuses the
// address that s came from, unless that may be a load balancer.
func (p *program) fingerprintOf(ctx context.Context, s *api.Status, m api.Member) (Fingerprint, error) {
	f := Fingerprint{Name: m.Name, ID: m.ID, HTTP: m.Addresses.HTTP}
	if m.ID != s.ID && !m.Alive {
		// Use the same wording as the members command.
		f.Verdict = string(cmp.Or(m.Health, api.HealthGone))
		f.down = true
		return f, nil
	}
	base := schemeOf(p.client.Serving()) + "://" + m.Addresses.HTTP
	ownHost, _, _ := net.SplitHostPort(m.Addresses.Cluster)
	shared := s.SharesHTTPAddress(m.ID) && ownHost != ""
	if m.ID == s.ID && !shared {
		base = p.client.Serving()
	}
	c := p.client.WithAddrs(p.client.Timeout, base)
	if shared {
		c.PinHost(ownHost)
	}
	var got struct {
		Index       uint64 `json:"index"`
		Fingerprint string `json:"fingerprint"`
	}
	err := c.Get(ctx, "/cluster/fingerprint", client.Params("index", strconv.FormatUint(s.Registry.Index, 10)), &got)
	switch {
	case isDialFailure(err): // The cluster considers the replica alive.
		f.Verdict = "cannot be reached from here: " + client.Brief(base, err)
	case err != nil:
		f.Verdict = "no answer: " + client.Brief(base, err)
	case got.Index != s.Registry.Index:
		f.Verdict = fmt.Sprintf("answers for index %d", got.Index)
	default:
		f.Index, f.Fingerprint = got.Index, got.Fingerprint
	}
	return f, err
}

func isDialFailure(err error) bool {
	none, ok := errors.AsType[*client.TransportError](err)
	return ok && !none.Sent
}

func writeVerified(pg *output.Page, v Verified) {
	rows := [][]output.Cell{output.Head("NAME", "INDEX", "FINGERPRINT", "VERDICT")}
	for _, f := range v.Replicas {
		index := "-"
		if f.Index > 0 {
			index = strconv.FormatUint(f.Index, 10)
		}
		row := output.Cells(f.Name, index, output.OrDash(f.Fingerprint), f.Verdict)
		row[3].Style = output.GoodOrBad(f.Verdict == verdictSame)
		rows = append(rows, row)
	}
	pg.Table(rows)
}

// err returns nil if all replicas agree. If they do not, the error names the replicas that differ
// or could not be compared.
func (v *Verified) err(failures []error) error {
	if v.Agree {
		return nil
	}
	if len(v.Replicas) == 0 {
		return errors.New(
			"there are no members to compare; check that the replica is in a cluster with 'lookupctl status'")
	}
	var differing, unreachable, failed, down, causes []string
	for i, f := range v.Replicas {
		described := fmt.Sprintf("%s (%s)", f.Name, f.Verdict)
		switch {
		case f.Verdict == verdictSame:
		case f.Verdict == verdictDiffers:
			differing = append(differing, f.Name)
		case f.down:
			down = append(down, described)
		case client.IsPermanent(failures[i]):
			causes = append(causes, failures[i].Error())
		case isDialFailure(failures[i]):
			unreachable = append(unreachable, f.Name)
		default:
			failed = append(failed, described)
		}
	}
	if len(differing) > 0 {
		return fmt.Errorf("the registry differs at index %d on %s; %s; if they do, stop the replica that differs, "+
			"save its log for a bug report, %s and start it again",
			v.Index, strings.Join(differing, ", "), diag.ResetNeedsQuorum, diag.MoveDataFiles)
	}
	if len(down) > 0 {
		causes = append(causes, fmt.Sprintf("restart or remove %s", strings.Join(down, ", ")))
	}
	if len(failed) > 0 {
		causes = append(causes, fmt.Sprintf("could not get a fingerprint from %s, so try again",
			strings.Join(failed, ", ")))
	}
	if len(unreachable) > 0 {
		causes = append(causes, fmt.Sprintf("this machine cannot reach %s, although the cluster can, so run verify "+
			"inside the replicas' network, such as on a replica's machine or in its container",
			strings.Join(unreachable, ", ")))
	}
	return fmt.Errorf("could not compare all replicas at index %d: %s", v.Index, strings.Join(causes, "; "))
}
