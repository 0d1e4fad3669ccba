package findings

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// rename gives every replica a name of the given form, in which %s stands for its number.
func (f *Facts) rename(form string) {
	rename := func(name *string) {
		if *name != "" {
			*name = fmt.Sprintf(form, strings.TrimPrefix(*name, "r"))
		}
	}
	rename(&f.Status.Name)
	rename(&f.Status.Leader)
	for i := range f.Status.Members {
		rename(&f.Status.Members[i].Name)
	}
	for i := range f.Links {
		rename(&f.Links[i].From)
		rename(&f.Links[i].To)
	}
	for i := range f.Registry.Unused {
		rename(&f.Registry.Unused[i])
	}
}

func TestHeadlinesFitOnOneLine(t *testing.T) {
	// The packages that raise these kinds own their text; TestLongNamesMoveToTheDetails covers the names.
	seen := []string{
		diag.DiskFailed, diag.CorruptEntry, diag.ReplicationStalled, diag.CopyFailed, diag.RestartBlocked,
		diag.MemoryLimit, diag.RegistrationLimit,
		diag.StaleMount, diag.FileRejected,
	}
	faults := []func(*Facts){
		func(f *Facts) {
			f.report(0, func(r *diag.Report) {
				r.Strays = []diag.Stray{{ID: "9", Name: "lookup-9.messaging.eu-west-1.prod.example.com"}}
				r.RestartLoops = map[string]diag.RestartLoop{"3": {Starts: 50, WithinMS: 60_000}}
				r.Conditions = []diag.Condition{repeatedErrors(&errorSeries{text: "failed to take snapshot"})}
			})
			f.Status.Members[0].ClientTLS.Failed = []api.FailedHandshakes{{Address: "2001:db8::7", Count: 9}}
			f.report(0, func(r *diag.Report) {
				r.Unauthorized = []diag.UnauthorizedClient{{Address: "2001:db8::7", Count: 9}}
				r.ExpiringNetworks, r.ExpiringCredentials = []string{"nsqds at noon"}, []string{"ci at noon"}
				r.UncoveredAddress = "lookup-1.messaging.eu-west-1.prod.example.com"
				r.NoJoin = true
			})
			f.Registry.Drains = []UnclearDrain{{Name: "n1:4150"}, {Name: "n2:4150", Moved: true}}
			for range 1200 {
				f.Registry.AllDrained.Nsqds = append(f.Registry.AllDrained.Nsqds, "n1:4150")
				f.Registry.Unheld = append(f.Registry.Unheld, UnheldChannel{Deleted: true}, UnheldChannel{})
				f.Registry.Partial = append(f.Registry.Partial, PartialChannel{})
				f.Registry.Crowded = append(f.Registry.Crowded, CrowdedTopic{Channels: 1000})
				f.Registry.Paused = append(f.Registry.Paused, PausedTopic{})
				f.Registry.Gaps = append(f.Registry.Gaps, Gap{}, Gap{IsBare: true})
				f.Registry.Suspended = append(f.Registry.Suspended, SuspendedChannel{})
			}
		},
		func(f *Facts) { f.report(0, func(r *diag.Report) { r.WithoutQuorum = api.WithoutQuorumOverlay }) },
	}
	for _, c := range causes {
		faults = append(faults, c.change)
	}
	for _, form := range []string{"raftlookupd-%s", "ip-10-120-130-14%s.eu-west-1.compute.internal"} {
		for _, fault := range faults {
			f := threeVoters()
			fault(&f)
			f.rename(form)
			f.Registry.Sole = slices.Repeat([]SoleNsqd{{Name: "n1:4150", Replica: f.Status.Members[0].Name}}, 1200)
			for _, found := range Diagnose(f).Findings {
				seen = append(seen, found.Kind)
				if headline, _ := Headline(found.What); len(headline) > MaxHeadline {
					t.Errorf("%s: headline has %d columns: %s", found.Kind, len(headline), headline)
				}
				if strings.Contains(found.What+found.Why+found.Do, diag.Replica) {
					t.Errorf("%s: placeholder was not replaced: %+v", found.Kind, found)
				}
			}
		}
	}
	for _, kind := range diag.Kinds() {
		if !slices.Contains(seen, kind) {
			t.Errorf("no case produces the kind %s", kind)
		}
	}
}

func TestLongNamesMoveToTheDetails(t *testing.T) {
	long := strings.Repeat("x", 64)
	for _, c := range []struct {
		what  string
		names []string
		want  string
	}{
		{diag.Replica + " are down", []string{"r2", "r3"}, "r2 and r3 are down"},
		{diag.Replica + " are down", []string{long, "r3"}, "2 replicas are down: " + long + " and r3"},
		{diag.Replica + " is not ready: it is stopping", []string{long},
			"a replica is not ready: " + long + "; it is stopping"},
		{"packets are lost: to " + diag.Replica, []string{long}, "packets are lost: to " + long},
	} {
		if got := nameReplicas(c.what, c.names); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestOfflineNsqdsAreComparedWithTheTotal(t *testing.T) {
	f := threeVoters()
	f.Status.Registry.Producers = 3
	for range 97 {
		f.Registry.Gone = append(f.Registry.Gone, GoneNsqd{Name: "n1:4150", Topics: []string{"orders"}})
	}
	if got := wantFindings(t, f, "problem nsqd_gone").Summary.Title; got != "97 of 100 nsqds are offline" {
		t.Errorf("title %q", got)
	}
}
