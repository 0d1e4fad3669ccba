package simulation_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/fsm"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/simulation"
)

// expectDeclarations checks what lookupctl says about the topic orders, as in "audit:declared billing:undeclared".
func (s *site) expectDeclarations(want string) {
	time.Sleep(time.Second)
	var shown struct {
		States []api.ChannelState `json:"states"`
	}
	s.Must(json.Unmarshal([]byte(s.lookupctl("-o", "json", "channels", "orders")), &shown))
	var parts []string
	for _, c := range shown.States {
		parts = append(parts, strings.Join(append([]string{c.Channel, string(c.Declaration)}, c.DroppedBy...), ":"))
	}
	if got := strings.Join(parts, " "); got != want {
		s.Fatalf("the channels are %q, want %q", got, want)
	}
}

func (s *site) topicsFile(text string) string {
	path := filepath.Join(s.T.TempDir(), "topics.toml")
	s.Must(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// declareThreeKinds gives the nsqd a declared, a suspended and an undeclared channel.
func (s *site) declareThreeKinds() {
	subscribe(s.nsqd, "audit", "billing", "email")
	s.lookupctl("channel", "create", "orders", "audit", "email")
	s.nsqd.Delete("orders", "email")
	s.expectDeclarations("audit:declared billing:undeclared email:suspended:nsqd:4150")
}

func TestCommandsDeclareUnlessTheySkipTheNsqds(t *testing.T) {
	run := func(args func(*site) []string) func(*site) {
		return func(s *site) {
			subscribe(s.nsqd, "audit", "billing")
			command := args(s)
			s.lookupctl(append(command, "--skip-nsqds")...)
			s.expectDeclarations("audit:undeclared billing:undeclared")
			s.lookupctl(command...)
			s.expectDeclarations("audit:declared billing:undeclared")
			s.nsqd.Delete("orders", "audit")
			s.expectDeclarations("audit:suspended:nsqd:4150 billing:undeclared")
			s.lookupctl(command...)
			s.expectDeclarations("audit:declared billing:undeclared")
		}
	}
	runSites(t, 1, map[string]func(*site){
		"create": run(func(*site) []string { return []string{"channel", "create", "orders", "audit"} }),
		"apply": run(func(s *site) []string {
			return []string{"apply", "-f", s.topicsFile("topics.orders = ['audit']")}
		}),
		"undelete": run(func(s *site) []string {
			s.lookupctl("channel", "delete", "--skip-nsqds", "orders", "audit")
			return []string{"channel", "undelete", "orders", "audit"}
		}),
		"new names": func(s *site) {
			s.lookupctl("channel", "create", "--skip-nsqds", "orders", "a")
			s.lookupctl("apply", "--skip-nsqds", "-f", s.topicsFile("topics.orders = ['b']"))
			s.expectDeclarations("a:undeclared b:undeclared")
		},
		"apply again, for a replica that has forgotten": func(s *site) {
			file := s.topicsFile("topics.orders = ['audit']")
			declaredAt := func() int64 {
				time.Sleep(time.Second)
				s.lookupctl("apply", "-f", file)
				state, _ := s.c[0].Inspect()
				facts, _ := state.Registry.ChannelFacts(fsm.Name{Topic: "orders", Channel: "audit"})
				return facts.DeclaredMillis
			}
			if first := declaredAt(); declaredAt() <= first {
				s.Errorf("the second run has not declared the channel")
			}
		},
		"dry run": func(s *site) {
			subscribe(s.nsqd, "audit")
			file := s.topicsFile("topics.orders = ['audit']")
			if _, err := s.c[0].Lookupctl("apply", "--dry-run", "-f", file); err == nil ||
				!strings.Contains(err.Error(), "code 3") {
				s.Errorf("the dry run returned %v", err)
			}
			s.expectDeclarations("audit:undeclared")
			for _, want := range []string{"0 created, 1 declared, 0 deleted\n", "0 created, 0 deleted\n"} {
				if out := s.lookupctl("apply", "-f", file); !strings.HasSuffix(out, want) {
					s.Errorf("apply printed %q, want %q", out, want)
				}
			}
			s.lookupctl("apply", "--dry-run", "-f", file)
		},
	})
}

func TestUndoKeepsOnlyTheDeclarationsInForce(t *testing.T) {
	const inForce, none = "audit:declared billing:undeclared email:undeclared",
		"audit:undeclared billing:undeclared email:undeclared"
	// inNewCluster restores a backup after the nsqd has registered with a new cluster.
	inNewCluster := func(meanwhile func(*site), want string, flags ...string) func(*site) {
		return func(s *site) {
			s.declareThreeKinds()
			file := s.saveAndDelete()
			s.c = simulation.Cluster{s.AddReplica("new")}
			s.Must(s.c[0].Start())
			s.nsqd.SetLookupds(s.c.TCPAddresses()...)
			time.Sleep(5 * time.Second)
			meanwhile(s)
			time.Sleep(time.Second)
			var done api.RestoreReport
			out := s.lookupctl(append([]string{"-o", "json", "snapshot", "restore", "--force", file}, flags...)...)
			if err := json.Unmarshal([]byte(out), &done); err != nil || done.ChannelsCreated != 1 {
				s.Errorf("only email was missing, but the restore printed %s", out)
			}
			s.expectDeclarations(want)
			if strings.Contains(s.describe(), "email") {
				s.Errorf("the nsqd has a deleted channel again: %s", s.describe())
			}
		}
	}
	nothing := func(*site) {}
	runSites(t, 1, map[string]func(*site){
		"undelete": func(s *site) {
			s.declareThreeKinds()
			s.lookupctl("topic", "delete", "--skip-nsqds", "orders")
			s.lookupctl("topic", "undelete", "orders", "--skip-nsqds")
			s.expectDeclarations(none)
			s.lookupctl("topic", "undelete", "orders")
			s.expectDeclarations(inForce)
		},
		"restore":                inNewCluster(nothing, inForce),
		"restore with prune":     inNewCluster(nothing, inForce, "--prune"),
		"restore of a topic":     inNewCluster(nothing, inForce, "--topic", "orders"),
		"restore skipping nsqds": inNewCluster(nothing, none, "--skip-nsqds"),
		"dry run":                inNewCluster(nothing, "audit:undeclared billing:undeclared", "--dry-run"),
		"restore after a drop": inNewCluster(func(s *site) { s.nsqd.Delete("orders", "audit") },
			"audit:undeclared:nsqd:4150 billing:undeclared email:undeclared"),
		"restore after a deletion": func(s *site) {
			s.declareThreeKinds()
			s.lookupctl("snapshot", "restore", s.saveAndDelete("audit", "email"))
			s.expectDeclarations(none)
		},
	})
}

// The step after an upgrade, for an operator without a topics file.
func TestDeclaringTheChannelsOfEveryNsqdSpreadsNone(t *testing.T) {
	prepare := func(s *site) (other *simulation.Nsqd) {
		other = s.start("other")
		subscribe(s.nsqd, "billing", "deleted")
		subscribe(other, "billing", "deleted", "local")
		s.nsqd.Delete("orders", "deleted")
		other.Delete("orders", "deleted")
		s.lookupctl("channel", "create", "--skip-nsqds", "orders", "nowhere")
		s.lookupctl("channel", "create", "--skip-nsqds", "idle", "unproven")
		time.Sleep(time.Second)
		return other
	}
	runSites(t, 3, map[string]func(*site){
		"all online": func(s *site) {
			prepare(s)
			shared := s.lookupctl("export", "--on-every-nsqd")
			if !strings.HasSuffix(shared, "\nidle = []\norders = [\"billing\"]\n") {
				s.Errorf("export printed:\n%s", shared)
			}
			s.lookupctl("apply", "-f", s.topicsFile(shared))
			s.expect(10*time.Second, "billing:0")
			if out := s.lookupctl("-o", "json", "channels", "orders"); strings.Count(out, `"declared"`) != 1 {
				s.Errorf("the channels are %s", out)
			}
		},
		"the nsqd without the channel is offline": func(s *site) {
			prepare(s)
			s.nsqd.Stop()
			for _, wait := range []time.Duration{time.Second, time.Minute} {
				time.Sleep(wait)
				if out, err := s.c[0].Lookupctl("export", "--on-every-nsqd"); err == nil || out != "" {
					s.Errorf("after %s, export printed %q", wait, out)
				}
			}
			s.lookupctl("drain", "--offline")
			time.Sleep(5 * time.Second)
			s.lookupctl("export", "--on-every-nsqd")
		},
	})
}

func TestChannelCreateWithoutARouteToTheNsqd(t *testing.T) {
	onlyFromReplicas := func(s *site) {
		operator := s.Operator.Addr().String()
		s.nsqd.Intercept(func(r *http.Request, serve func()) {
			if strings.HasPrefix(r.RemoteAddr, operator+":") {
				panic(http.ErrAbortHandler)
			}
			serve()
		})
	}
	runSites(t, 3, map[string]func(*site){
		"beside a channel": func(s *site) {
			subscribe(s.nsqd, "billing")
			onlyFromReplicas(s)
			s.lookupctl("channel", "create", "orders", "audit")
			s.expect(0, "audit:0 billing:0")
		},
		"with a backlog": func(s *site) {
			s.publish()
			time.Sleep(time.Second)
			onlyFromReplicas(s)
			s.lookupctl("channel", "create", "orders", "audit", "billing")
			s.expect(time.Second, repaired)
		},
	})
}
