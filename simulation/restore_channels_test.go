package simulation_test

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

// saveAndDelete takes a backup, and then deletes channels of orders from the registry.
func (s *site) saveAndDelete(channels ...string) (file string) {
	file = s.T.TempDir() + "/backup"
	time.Sleep(time.Second)
	s.lookupctl("snapshot", "save", file)
	for _, channel := range channels {
		s.lookupctl("channel", "delete", "orders", channel)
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
