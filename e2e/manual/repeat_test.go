package manual

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// repeats is set in the long run, in which follow runs every block twice.
var repeats = os.Getenv("E2E_LONG") == "1"

// runs returns how often to run a block that changes something every time.
func runs() int {
	if repeats {
		return 2
	}
	return 1
}

// follow runs a block of the manual, and then checks that an operator could pause there. In the long
// run it repeats the block, which must change no setting or credential.
func (m *machine) follow(block string) {
	m.t.Helper()
	m.run(block)
	m.site.publishFirst()
	m.followAgain(block)
}

// followAgain runs blocks that have run before. They must succeed, and change no setting or credential.
// It does nothing outside the long run.
func (m *machine) followAgain(blocks ...string) {
	m.t.Helper()
	if !repeats {
		return
	}
	for _, block := range blocks {
		m.keeps(settings, block, func() { m.run(block) })
		m.site.publishFirst()
	}
}

// followOnce is like follow, for a block that must refuse to run again.
func (m *machine) followOnce(block string) {
	m.t.Helper()
	m.run(block)
	m.site.publishFirst()
	m.refuses(block)
}

// refuses runs a block that must fail without changing a setting or restarting a service.
func (m *machine) refuses(block string) {
	m.t.Helper()
	m.keeps(slices.Concat(settings, services), block, func() {
		// The subshell confines the block's exit, and its variables.
		m.run("if (\n" + block + "\n); then echo the block did not refuse; exit 1; fi")
	})
}

var (
	// settings matches the configuration of a machine, and the files that the recipes leave in the
	// operator's directory.
	settings = []string{
		"/etc/default/raftlookupd",
		"/etc/raftlookupd/*", // The directory may be a link.
		"/etc/systemd/system",
		"/var/home/*.pem",
		"/var/home/*.snap",
		"/var/home/*.token",
		"/var/home/*.toml",
		"/var/home/*/*.pem",
	}
	// services matches the files that change when a service starts or stops.
	services = []string{"/var/run/*.pid"}
)

// keeps fails the test if run, which runs block, changes a matching file on any machine.
func (m *machine) keeps(patterns []string, block string, run func()) {
	m.t.Helper()
	before := m.site.checksums(patterns)
	run()
	after := m.site.checksums(patterns)
	all := maps.Clone(before)
	maps.Copy(all, after)
	for _, file := range slices.Sorted(maps.Keys(all)) {
		if before[file] != after[file] {
			m.t.Errorf("%s was changed by a repetition of:\n%s", file, block)
		}
	}
}

// checksums returns the checksums of the matching files, and of those in matching directories.
func (s *site) checksums(patterns []string) map[string][sha256.Size]byte {
	s.t.Helper()
	sums := map[string][sha256.Size]byte{}
	add := func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(path)
		sums[path] = sha256.Sum256(content)
		return err
	}
	for _, m := range s.machines {
		for _, pattern := range patterns {
			matches, _ := filepath.Glob(m.path(pattern)) // The patterns are well-formed.
			for _, match := range matches {
				must(s.t, filepath.WalkDir(match, add))
			}
		}
	}
	return sums
}

// declaredTopics are topics that were declared before a procedure began, and that no nsqd has yet.
type declaredTopics struct {
	// nsqd gets their first messages. It is empty while there is none that could.
	nsqd   string
	unused []string
}

// otherTopics lists the topics, except those of declareTopics.
const otherTopics = "lookupctl topics | grep -v ^declared-"

// declareTopics declares the topics for publishFirst at these lookupds, each with the channel kept.
func (s *site) declareTopics(lookupds ...string) {
	s.t.Helper()
	s.declared = declaredTopics{nsqd: "nsqd1"}
	file := "[topics]\n"
	for i := range 30 {
		topic := fmt.Sprint("declared-", i)
		s.declared.unused = append(s.declared.unused, topic)
		file += topic + ` = ["kept"]` + "\n"
	}
	for _, name := range lookupds {
		s.admin.run("lookupctl --addr " + name + " apply --skip-nsqds -f - <<'END'\n" + file + "END")
	}
}

// publishFirst publishes the first message of a declared topic, and fails the test unless the topic's
// channel gets it. It does nothing on a site without declared topics.
func (s *site) publishFirst() {
	s.t.Helper()
	if s.declared.nsqd == "" {
		return
	}
	if len(s.declared.unused) == 0 {
		s.t.Fatal("all declared topics have been used")
	}
	topic := s.declared.unused[0]
	s.declared.unused = s.declared.unused[1:]
	request := func(method, path, body string) string {
		response, err := s.newClient("http", nil).do(method, s.declared.nsqd+":4151"+path+"&topic="+topic, body)
		must(s.t, err)
		return string(response)
	}
	request(http.MethodPost, "/pub?", "first")
	if stats := request(http.MethodGet, "/stats?format=json", ""); !strings.Contains(stats, `"channel_name":"kept"`) {
		s.t.Errorf("the first message of %s missed its declared channel", topic)
		return
	}
	// Discard the message once it has arrived, or a drain would wait for it.
	await(s.t, func() error {
		if stats := request(http.MethodGet, "/stats?format=json", ""); !strings.Contains(stats, channelHasOne) {
			return fmt.Errorf("the channel of %s lacks the message: %s", topic, stats)
		}
		return nil
	})
	request(http.MethodPost, "/channel/empty?channel=kept", "")
}

const channelHasOne = `"channel_name":"kept","depth":1,`
