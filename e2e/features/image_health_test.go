package features

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// TestImageIsHealthyWithoutAMajority runs the HEALTHCHECK of the image for a replica that waits for
// two others. Docker Swarm would otherwise replace such replicas again and again, which brings no
// majority back.
func TestImageIsHealthyWithoutAMajority(t *testing.T) {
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
