package features

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// TestImageIsHealthyWithoutQuorum runs the image's HEALTHCHECK against a replica that is waiting
// for two others. It must pass, or Docker Swarm would keep replacing such replicas, which does not
// restore quorum.
func TestImageIsHealthyWithoutQuorum(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	file, err := os.ReadFile("../../Dockerfile")
	if err != nil {
		t.Fatal(err)
	}
	var command []string
	found := regexp.MustCompile(`(?m)^HEALTHCHECK .* CMD (\[.*\])$`).FindSubmatch(file)
	if found == nil || json.Unmarshal(found[1], &command) != nil || command[0] != "/raftlookupd" {
		t.Fatalf("the Dockerfile has no HEALTHCHECK in the form that is expected: %q", found)
	}
	l := harness.NewRaftlookupd(t, "-bootstrap-expect", "3", "-join", harness.FreeAddress(t))
	l.Launch(t)
	check := func(args ...string) error {
		cmd := exec.CommandContext(t.Context(), harness.Programs.Raftlookupd, args...)
		cmd.Env = append(subprocess.Environ(), "RAFTLOOKUPD_HTTP_ADDRESS="+l.HTTP)
		return cmd.Run()
	}
	harness.Eventually(t, harness.Timeout, func() error { return check(command[1:]...) })
	if check("healthcheck") == nil {
		t.Error("a replica without a majority is ready")
	}
}
