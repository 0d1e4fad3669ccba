package simulation_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/simulation"
)

// saveAndDelete takes a backup, and then deletes channels of orders from the registry.
func (s *site) saveAndDelete(channels ...string) (file string) {
	file = s.T.TempDir() + "/backup"
	time.Sleep(time.Second)
	s.lookupctl("snapshot", "save", file)
	for _, channel := range channels {
		s.lookupctl("channel", "delete", "--skip-nsqds", "orders", channel)
	}
	return file
}

// addNewcomer starts another nsqd with the channel billing, and makes it the one that the site describes.
func (s *site) addNewcomer() {
	s.nsqd = s.start("newcomer")
	subscribe(s.nsqd, "billing")
	time.Sleep(5 * time.Second)
}

func TestWholeRestoreCreatesTheChannelsThatAreInUse(t *testing.T) {
	after := func(want string, flags ...string) func(*site) {
		return func(s *site) {
			subscribe(s.nsqd, "audit", "billing")
			file := s.saveAndDelete("audit")
			s.addNewcomer()
			s.lookupctl(append([]string{"snapshot", "restore", file}, flags...)...)
			s.expect(5*time.Second, want)
		}
	}
	runSites(t, 3, map[string]func(*site){
		"in use":         after("audit:0 billing:0"),
		"pruning":        after("audit:0 billing:0", "--prune"),
		"dry run":        after("billing:0", "--dry-run"),
		"skipping nsqds": after("billing:0", "--skip-nsqds"),
		"dead": func(s *site) {
			subscribe(s.nsqd, "audit", "billing")
			file := s.saveAndDelete("audit")
			s.nsqd.Delete("orders", "audit")
			s.addNewcomer()
			s.lookupctl("snapshot", "restore", file)
			s.expect(5*time.Second, "billing:0")
		},
		"on one host": func(s *site) {
			first := s.nsqd
			subscribe(first, "billing")
			s.addNewcomer()
			subscribe(first, "local")
			s.lookupctl("snapshot", "restore", s.saveAndDelete("local"))
			s.expect(5*time.Second, "billing:0")
		},
		"never deleted from the registry": func(s *site) {
			subscribe(s.nsqd, "audit", "billing")
			file := s.saveAndDelete()
			s.addNewcomer()
			s.nsqd.Delete("orders", "audit")
			s.lookupctl("snapshot", "restore", "--prune", file)
			s.expect(5*time.Second, "billing:0")
		},
		"refused by the nsqd": func(s *site) {
			subscribe(s.nsqd, "audit", "billing")
			file := s.saveAndDelete("audit")
			s.addNewcomer()
			s.nsqd.Intercept(func(*http.Request, func()) { panic(http.ErrAbortHandler) })
			_, err := s.c[0].Lookupctl("snapshot", "restore", file)
			if err == nil || !strings.HasSuffix(err.Error(), " channel create orders audit`") {
				s.Errorf("the restore returned %v", err)
			}
		},
	})
}

// No live nsqd has the channel, so only its declaration shows that it is wanted.
func TestWholeRestoreCreatesTheDeclaredChannels(t *testing.T) {
	// after loses the cluster after the preparation and a backup. An nsqd then creates the topic without audit.
	after := func(prepare func(*site), want string, flags ...string) func(*site) {
		return func(s *site) {
			prepare(s)
			file := s.saveAndDelete()
			s.nsqd.Stop()
			s.c = simulation.Cluster{s.AddReplica("new")}
			s.Must(s.c[0].Start())
			s.addNewcomer()
			s.lookupctl(append([]string{"snapshot", "restore", "--force", file}, flags...)...)
			s.publish()
			s.expect(5*time.Second, want)
		}
	}
	declare := func(s *site) { s.declare("audit", "billing") }
	use := func(s *site) {
		declare(s)
		subscribe(s.nsqd, "audit", "billing")
	}
	runSites(t, 3, map[string]func(*site){
		"declared":             after(declare, repaired),
		"pruning":              after(declare, repaired, "--prune"),
		"dry run":              after(declare, "billing:10", "--dry-run"),
		"skipping nsqds":       after(declare, "billing:10", "--skip-nsqds"),
		"in use at the backup": after(use, repaired),
		"never declared":       after(func(s *site) { subscribe(s.nsqd, "audit", "billing") }, "billing:10"),
		"suspended at the backup": after(func(s *site) {
			use(s)
			s.nsqd.Delete("orders", "audit")
		}, "billing:10"),
		"imported": after(func(s *site) {
			old := s.AddReplica("old")
			s.Must(old.Start())
			s.Await("it takes writes", func() error { return old.Post("/channel/create?topic=orders&channel=audit") })
			s.lookupctl("import", "--from", old.HTTPAddress())
		}, "billing:10"),
		"retired with nsqadmin in the new cluster": func(s *site) {
			var file string
			after(func(s *site) {
				declare(s)
				file = s.saveAndDelete()
			}, repaired)(s)
			s.lookupctl("channel", "delete", "--skip-nsqds", "orders", "audit")
			s.nsqd.Delete("orders", "audit")
			s.lookupctl("snapshot", "restore", "--force", "--prune", file)
			s.expect(5*time.Second, "billing:10")
		},
		"retired with nsqadmin in the same cluster": func(s *site) {
			declare(s)
			file := s.saveAndDelete()
			subscribe(s.nsqd, "audit", "billing")
			s.lookupctl("channel", "delete", "--skip-nsqds", "orders", "audit")
			s.nsqd.Delete("orders", "audit")
			s.lookupctl("snapshot", "restore", "--force", file)
			s.expect(5*time.Second, "billing:0")
		},
	})
}
