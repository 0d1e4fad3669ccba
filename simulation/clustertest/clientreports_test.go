package clustertest

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/testkit/simnet"
)

// `lookupctl tls status` decides from these fields whether requiring TLS would cut off a client.
func TestStatusNamesTheClientsThatLackTLS(t *testing.T) {
	simulate(t, func(w *world) {
		files := w.issueFor("r1")
		r := w.startHTTPS(files, "-tls-required=false")
		plain, distrustful := w.AddMachine("plain"), w.AddMachine("distrustful")
		_, err := w.NewClient(plain, r).Topics()
		w.Must(err)
		client := w.NewClient(distrustful, r)
		client.TLS = w.clientTLS(certs.Files{CA: w.issueFor("other").CA})
		_, err = client.Topics()
		w.checkError(err, "certificate")
		impatient := w.dial(w.AddMachine("impatient"), r.HTTPAddress()) // A disconnect is not a TLS failure.
		w.Must(impatient.Send(partialHandshake))
		w.Must(impatient.Close())
		time.Sleep(10 * time.Second)

		got := w.status(r).Members[0].ClientTLS
		if got.Required || got.ObservedMS < 10_000 || got.ObservedMS > w.Elapsed().Milliseconds() ||
			len(got.Plain) != 1 || got.Plain[0].Address != plain.Addr().String() ||
			len(got.Failed) != 1 || got.Failed[0].Address != distrustful.Addr().String() {
			w.Errorf("the status has %+v", got)
		}
		w.restart(r, "-tls-required=true", "-tls-cert="+files.Cert, "-tls-key="+files.Key)
		if got := w.status(r).Members[0].ClientTLS; !got.Required {
			w.Errorf("with -tls-required, the status has %+v", got)
		}
	})
}

// startWithToken starts replicas whose auth file admits only the operator.
func (w *world) startWithToken(size int) cluster {
	c := w.AddCluster("r", size, w.requireToken("operator"), "-cluster-tls=off")
	for _, r := range c {
		r.Token = "operator"
	}
	return w.form(c)
}

// An nsqd sends no token. Behind a load balancer, it also fetches from replicas that it has not connected to.
func TestAuthFileThatForgetsTheNsqds(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startWithToken(2)
		w.create(c[0], "jobs/audit")
		nsqd := w.StartNsqd(w.AddMachine("nsqd"), c[0].TCPAddress())
		w.StartNsqd(c[0].Machine, "127.0.0.1:4160")
		time.Sleep(announceTime)
		check := func(from *simnet.Machine, r replica, want int) {
			got, err := w.NewClient(from, r).Get("/channels?topic=jobs")
			if got.Code != want || (want == http.StatusOK && !strings.Contains(string(got.Body), "audit")) {
				w.Errorf("%s at %s: %d %s, %v, want %d", from.Name(), r, got.Code, got.Body, err, want)
			}
		}
		check(nsqd.Machine, c[0], http.StatusOK)
		check(nsqd.Machine, c[1], http.StatusOK)
		check(c[0].Machine, c[0], http.StatusOK)
		check(c[1].Machine, c[1], http.StatusUnauthorized)
		check(w.AddMachine("stranger"), c[0], http.StatusUnauthorized)

		nsqd.Stop()
		time.Sleep(announceTime)
		check(nsqd.Machine, c[0], http.StatusUnauthorized)
		check(nsqd.Machine, c[1], http.StatusUnauthorized)
	})
}

func TestNsqdThatMayNotReadIsReported(t *testing.T) {
	simulate(t, func(w *world) {
		file := filepath.Join(w.TempDir(), "auth.toml")
		machine := w.AddMachine("nsqd")
		w.write(file, fmt.Sprintf(`entry = [{name = "team", network = "%s/32", may = ["read"], topics = ["team-*"]},
			{name = "operator", network = "%s/32", may = ["read"]}]`, machine.Addr(), w.Operator.Addr()))
		r := w.startOne("-auth-file=" + file)
		nsqd := w.StartNsqd(machine, r.TCPAddress())
		time.Sleep(announceTime)

		for range 3 {
			nsqd.FetchChannels(w.Context(), "jobs")
		}
		w.awaitReport(r, "401 Unauthorized: their addresses are "+nsqd.Machine.Addr().String())
		w.awaitStatus(r, "an nsqd lacks channels", func(s api.Status) bool { return s.Registry.WithoutChannels == 1 })
		for _, name := range []string{"nsqds_without_channels_total", "auth_requests_total"} {
			series := "raftlookupd_" + name + "{"
			isCounted := false
			for line := range strings.Lines(w.metrics(r)) {
				isCounted = isCounted || (strings.HasPrefix(line, series) && !strings.HasSuffix(line, " 0\n"))
			}
			if !isCounted {
				w.Errorf("%s} has counted nothing", series)
			}
		}
	})
}

func TestSavedSnapshotCountsAsABackup(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		began := time.Now().Truncate(time.Second)
		_, err := r.Lookupctl("snapshot", "save", filepath.Join(w.TempDir(), "backup"))
		w.Must(err)
		w.awaitStatus(r, "the status has the backup", func(s api.Status) bool { return !s.LastBackup.Before(began) })
	})
}

// causeRepeatedErrors sends invalid commands to a replica, and waits until it reports them.
func (w *world) causeRepeatedErrors(r replica) {
	for range 4 {
		w.Must(w.dial(w.Operator, r.TCPAddress()).Send("  V1NONSENSE\n"))
		time.Sleep(5 * time.Second)
	}
	w.awaitReport(r, "repeated_errors")
}

// Both servers write to the replica's log, in which an error that repeats becomes a finding.
func TestRepeatedErrorsOfAClientAreReported(t *testing.T) {
	simulate(t, func(w *world) {
		r := w.startOne()
		w.causeRepeatedErrors(r)
		if response, _ := r.Get("/lookup?topic=unheard-of"); response.Code != http.StatusNotFound {
			w.Errorf("the lookup got status %d", response.Code)
		}
		w.awaitLine(r, "unheard-of")
	})
}

// Calls to a replica are expected to fail while it restarts, so a restart discards the errors so far.
func TestRestartOfAPeerDiscardsRepeatedErrors(t *testing.T) {
	simulate(t, func(w *world) {
		c := w.startCluster(3)
		r, peer := c.AwaitLeader(), follower(c)
		w.causeRepeatedErrors(r)
		peer.Kill()
		w.start(peer)
		w.awaitStatusWithin(5*time.Second, r, "no error is reported", func(s api.Status) bool {
			return !strings.Contains(fmt.Sprint(s.Findings), "repeated_errors")
		})
	})
}
