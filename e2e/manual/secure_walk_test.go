package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/harness"
	"github.com/raftlookupd/raftlookupd/e2e/logscan"
)

const (
	securityPage     = "../../docs/security.md"
	secureTranscript = "testdata/secure_walk.txt"

	// maxRecipeCommands is the most that securing a running cluster may take.
	maxRecipeCommands = 12
)

// Commands of the transcript that stop or start programs of the load.
var (
	stopsReplica  = regexp.MustCompile(`^kill \$r\d|sudo systemctl restart`)
	startsReplica = regexp.MustCompile(`^(raftlookupd |start r\d)|sudo systemctl restart`)
	restartsNsqd  = regexp.MustCompile(`^restart_nsqd$`)
)

var (
	recipeBlock   = regexp.MustCompile("(?s)```sh\n(.*?)```")
	recipeStep    = regexp.MustCompile(`^recipe (\d)(.*)`)
	recipeMachine = regexp.MustCompile(`\blookup(\d)`)
)

// withRecipe replaces each step "recipe N" by the Nth block of the security page.
func withRecipe(t *testing.T, steps []walkStep) {
	t.Helper()
	blocks := recipeBlock.FindAllStringSubmatch(harness.ReadFile(t, securityPage), -1)
	used, commands := 0, 0
	for i, s := range steps {
		step := recipeStep.FindStringSubmatch(s.command)
		if step == nil {
			continue
		}
		if used == len(blocks) || step[1] != strconv.Itoa(used+1) {
			t.Fatalf("%s:%d: the page has no matching block", secureTranscript, s.line)
		}
		block := recipeMachine.ReplaceAllString(blocks[used][1], "r$1")
		used++
		steps[i].command = "{\n" + block + "}" + step[2]
		for line := range strings.Lines(strings.ReplaceAll(block, "\\\n", "")) {
			if !strings.HasPrefix(line, "for ") && line != "done\n" {
				commands++
			}
		}
	}
	if used != len(blocks) || commands > maxRecipeCommands {
		t.Fatalf("the transcript runs %d of %d blocks, with %d commands", used, len(blocks), commands)
	}
}

// TestSecureWalk secures the cluster of operations.md with the recipe of the security page, and then
// replaces its CA, certificates, tokens and keys. Clients of all kinds run all the time, and none may
// be rejected or get a wrong response.
func TestSecureWalk(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	plain := startThree(t)
	page := readWalk(t, secureTranscript)
	withRecipe(t, page.steps)
	page.shell, page.shift = plain.shell, plain.shift
	load := startLoad(t, page)
	page.around = func(s walkStep) func() {
		if stopsReplica.MatchString(s.command) {
			load.lacking.Store(true)
		}
		if restartsNsqd.MatchString(s.command) {
			load.nsqd.Lock()
		}
		// The load uses HTTPS only for this check. Otherwise it must survive by following redirects.
		load.https.Store(strings.Contains(s.command, "tls status --since"))
		return func() {
			if startsReplica.MatchString(s.command) {
				harness.Eventually(t, harness.ClusterTimeout, load.allReady)
				load.lacking.Store(false)
			}
			if restartsNsqd.MatchString(s.command) {
				harness.Eventually(t, harness.ClusterTimeout, load.hasNsqd)
				harness.Eventually(t, harness.ClusterTimeout, load.createTopic)
				load.nsqd.Unlock()
			}
			if strings.Contains(s.command, "tls init") {
				keepKeys(t, page.dir)
			}
			load.check(t)
		}
	}
	page.follow(t, os.Getenv(harness.UpdateEnv) == "1")
	load.finish(t)
}

// keepKeys registers the private keys of the walk, so that checkLogs searches the logs for them.
func keepKeys(t *testing.T, dir string) {
	keys, _ := filepath.Glob(filepath.Join(dir, "*", "*-key.pem")) // the pattern is good
	if len(keys) == 0 {
		t.Error("the walk has made no keys")
	}
	for _, path := range keys {
		logscan.Keep(strings.TrimSpace(harness.ReadFile(t, path)))
	}
}
