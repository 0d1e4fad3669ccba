package reference

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// Nothing may be removed from the public interface. make docs adds new items to the list.
func TestNothingIsRemoved(t *testing.T) {
	committed, err := committedSurface(root)
	if err != nil || len(committed) < 1000 {
		t.Fatalf("%d lines are committed, %v", len(committed), err)
	}
	present, err := surface(root, write(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range committed {
		if _, there := slices.BinarySearch(present, line); !there {
			t.Errorf("%s has %q, but the code no longer provides it; users may depend on it", surfacePath, line)
		}
	}
}

// changedDefaults holds the released lines that no longer hold, each with the text by which the
// changelog names it.
var changedDefaults = map[string]string{
	"raftlookupd -dead-after is by default 10m": "`-dead-after` defaults to 0",
}

// The list is append-only: deleting a line must not be a way to change a default. The releases are
// read from the git history, which a change cannot edit.
func TestReleasedLinesStay(t *testing.T) {
	committed, err := committedSurface(root)
	releases, releasesErr := os.ReadFile(filepath.Join(root, "releases"))
	page, pageErr := os.ReadFile(filepath.Join(root, "CHANGELOG.md"))
	if err := errors.Join(err, releasesErr, pageErr); err != nil {
		t.Fatal(err)
	}
	for release := range strings.Lines(string(releases)) {
		tag, commit, _ := strings.Cut(strings.TrimSpace(release), " ")
		if !strings.HasPrefix(tag, "v") || tag == "v0.1.0" || tag == "v0.2.0" { // These had no list.
			continue
		}
		list, err := exec.Command("git", "-c", "safe.directory=*", "-C", root, "show", commit+":"+surfacePath).Output()
		if err != nil {
			t.Fatalf("read the list of %s, which needs a full clone: %v", tag, err)
		}
		for line := range strings.SplitSeq(string(list), "\n") {
			// Release 0.3.0 described the HTTP API in another notation.
			otherNotation := tag == "v0.3.0" && oldHTTPNotation.MatchString(line)
			if line == "" || line[0] == '#' || otherNotation || slices.Contains(committed, line) {
				continue
			}
			if name := changedDefaults[line]; name == "" || !strings.Contains(string(page), name) {
				t.Errorf("%s promised %q, but %s lacks it", tag, line, surfacePath)
			}
		}
	}
}

var oldHTTPNotation = regexp.MustCompile(`^(Errors|Reads of the registry|POST /topics/apply field) |` +
	`^GET /cluster/status field .*: (time|list of \w+)$|zone, region, nearest`)

// The list must contain an item of each kind, so that no extractor silently finds nothing.
func TestSurfaceHasEveryKind(t *testing.T) {
	present, err := surface(root, write(t))
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(`raftlookupd -tcp-address
raftlookupd -tcp-address is by default 0.0.0.0:4160
raftlookupd -max-watches is by default 0
raftlookupd variable RAFTLOOKUPD_TCP_ADDRESS
raftlookupd key tcp_address
raftlookupd recover
raftlookupd exit code 2
lookupctl apply
lookupctl apply --prune
lookupctl apply -f
lookupctl --timeout is by default 10s
lookupctl variable LOOKUPCTL_ADDR
lookupctl exit code 3
lookupctl topic delete -o json node: text
lookupctl members -o json members[].addresses.tcp: text
lookupctl status -o json ready: true or false
GET /lookup
GET /lookup needs the permission read
GET /lookup parameter topic
GET /lookup parameter zone is optional
GET /lookup field producers[].tcp_port: number
GET /cluster/status field members[].lag: number
GET /watch event resync
GET /watch event topic field producers[].hostname: text
GET /cluster/status field role may be leader
POST /topics/apply body field action: text
GET /lookup header X-Raftlookup-Index
HTTP 404 TOPIC_NOT_FOUND
metric raftlookupd_reads_total label level
package discovery: type Config struct
package discovery: Config.Addresses []string`, "\n") {
		if !slices.Contains(present, line) {
			t.Errorf("no %q", line)
		}
	}
}
