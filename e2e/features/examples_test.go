package features

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestExamples sends lines through examples/producer to two nsqds, one of which is killed. All
// lines must reach examples/consumer.
func TestExamples(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := harness.GoBuild("../../examples", dir, "./..."); err != nil {
		t.Fatal(err)
	}
	c := harness.NewCluster(t, 3)
	var replicas []string
	for _, r := range c.Replicas {
		replicas = append(replicas, "http://"+r.HTTP)
	}
	about := " -topic news -replicas " + strings.Join(replicas, ",")
	dies, stays := newcomer(t, c, "news"), newcomer(t, c, "news")
	for _, n := range []*harness.Nsqd{dies, stays} {
		if err := n.Publish("news", "first"); err != nil {
			t.Fatal(err)
		}
	}
	consumer := harness.StartProcess(t, "consumer", filepath.Join(dir, "consumer"), strings.Fields(about)...)
	has := func(lines ...string) {
		t.Helper()
		harness.Eventually(t, harness.Timeout, func() error {
			got := strings.Fields(consumer.Stdout.String())
			for _, line := range lines {
				if !slices.Contains(got, line) {
					return fmt.Errorf("it has printed %q, and not %s", got, line)
				}
			}
			return nil
		})
	}
	killed := filepath.Join(dir, "killed")
	input := "(echo 1; until test -e " + killed + "; do sleep 0.1; done; seq 2 9)"
	producer := harness.StartProcess(t, "producer", "/bin/sh", "-c", input+" | "+filepath.Join(dir, "producer")+about)
	has("first", "1")
	dies.Kill()
	if err := os.WriteFile(killed, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	has("2", "3", "4", "5", "6", "7", "8", "9")
	if code := producer.WaitExit(t); code != 0 {
		t.Errorf("producer: exit code %d", code)
	}
	if code := consumer.Stop(t, os.Interrupt); code != 0 {
		t.Errorf("consumer: exit code %d", code)
	}
}
