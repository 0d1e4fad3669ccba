package upgrade

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// oldCommands are commands that scripts call, run in this order. NODE stands for an nsqd that has
// the topic "used".
var oldCommands = []string{
	"version", "status", "members", "verify", "topics", "channels used", "lookup used", "nodes",
	"topic create made", "channel create made c", "topics", "channel delete made c",
	"channel delete made c", "topic delete made", "topic delete made",
	"topic tombstone used NODE", "topic tombstone never NODE", "lookup used", "nodes", "lookup never", "channels never",
	"snapshot save file", "snapshot save file", "snapshot inspect file", "snapshot restore file",
	"transfer", "remove nobody", "leave",
	"history --limit 3", "apply -f topics.toml", "export", "drain NODE", "nodes", "drain NODE --undo",
	"doctor", "can-restart", "keyring status", "bogus", "topics --bogus",
}

// oldTopics is the input of apply. Only a topic that has an nsqd gets a channel, because for any
// other 0.3.0 raises a warning after 30 s and this version a note.
const oldTopics = "[topics]\napplied = []\nused = [\"c\"]\n"

// sameText lists the commands whose output must be identical, because it does not depend on the
// replica.
var sameText = []string{"version", "topics", "channels", "export", "topic", "channel"}

// TestOldLookupctl runs each earlier lookupctl against a replica of its own release and one of this
// version. Every command must exit with the same code and print all the fields that it did before.
func TestOldLookupctl(t *testing.T) {
	t.Parallel()
	for _, tag := range releases.All() {
		t.Run(tag, func(t *testing.T) {
			t.Parallel()
			bin := harness.Release(t, tag)
			lookupctl := filepath.Join(filepath.Dir(bin), "lookupctl")
			old, present := harness.NewReplica(t, "r1", harness.DefaultTimeouts...),
				harness.NewReplica(t, "r1", harness.DefaultTimeouts...)
			old.Bin = bin
			old.Start(t)
			present.Start(t)
			n := harness.StartNsqdFor(t, old.Lookupd.TCP, present.Lookupd.TCP)
			if err := n.Publish("used", "a message"); err != nil {
				t.Fatal(err)
			}
			for _, r := range []*harness.Replica{old, present} {
				harness.Eventually(t, harness.Timeout, func() error { return lists(r, n, "used") })
				if err := os.WriteFile(filepath.Join(filepath.Dir(r.DataPath), "topics.toml"),
					[]byte(oldTopics), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for _, format := range []string{"table", "json"} {
				for _, line := range oldCommands {
					args := append([]string{"-o", format},
						strings.Fields(strings.ReplaceAll(line, "NODE", n.NodeName()))...)
					want, got := runOld(t, lookupctl, old, args), runOld(t, lookupctl, present, args)
					if err := got.compatibleWith(want, line, format); err != nil {
						t.Errorf("lookupctl %s: %v\nat a replica of %s: %s\nat this version: %s",
							strings.Join(args, " "), err, tag, want, got)
					}
				}
			}
			was, is := firstChange(t, lookupctl, old), firstChange(t, lookupctl, present)
			if err := is.compatibleWith(was, "watch", "json"); err != nil || is.stdout == "" {
				t.Errorf("lookupctl watch: %v\n%s\n%s", err, was, is)
			}
		})
	}
}

// firstChange starts `lookupctl watch`, creates a topic, and returns the first line of output.
func firstChange(t *testing.T, lookupctl string, r *harness.Replica) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, lookupctl, "--addr", "http://"+r.HTTP, "-o", "json", "watch")
	cmd.Env = subprocess.Environ()
	stdout, err := cmd.StdoutPipe()
	stderr, err2 := cmd.StderrPipe()
	if err := errors.Join(err, err2, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	// The first line on stderr means that the watch has received the initial state.
	begun, err := bufio.NewReader(stderr).ReadString('\n')
	if err := errors.Join(err, r.Post("/topic/create?topic=watched")); err != nil {
		t.Error(err)
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Error(err)
	}
	cancel()
	_ = cmd.Wait() // killed by cancel
	return result{stdout: line, stderr: begun}
}

// lists checks that `lookupctl lookup` shows n as a producer of topic.
func lists(r *harness.Replica, n *harness.Nsqd, topic string) error {
	out, err := exec.Command(harness.Programs.Lookupctl, "--addr", r.HTTP, "lookup", topic).Output()
	if err == nil && !strings.Contains(string(out), n.TCP) {
		err = errors.New("the nsqd is not listed")
	}
	return err
}

// result is the outcome of running a program.
type result struct {
	code           int
	stdout, stderr string
}

func (c result) String() string {
	return fmt.Sprintf("exit code %d, stdout %.1500q, stderr %.500q", c.code, c.stdout, c.stderr)
}

func runOld(t *testing.T, lookupctl string, r *harness.Replica, args []string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, lookupctl, append([]string{"--addr", "http://" + r.HTTP}, args...)...)
	cmd.Dir = filepath.Dir(r.DataPath) // snapshot files go here
	cmd.Env = subprocess.Environ()
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return result{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
}

// compatibleWith checks that a script written for the output want would also work with c.
func (c result) compatibleWith(want result, line, format string) error {
	if c.code != want.code {
		return errors.New("different exit code")
	}
	if command, _, _ := strings.Cut(line, " "); slices.Contains(sameText, command) &&
		!strings.Contains(line, "tombstone") && c.stdout != want.stdout {
		return errors.New("different output")
	}
	if format != "json" {
		return nil
	}
	theirs, ours := json.NewDecoder(strings.NewReader(want.stdout)), json.NewDecoder(strings.NewReader(c.stdout))
	for theirs.More() {
		var was, is any
		if err := errors.Join(theirs.Decode(&was), ours.Decode(&is)); err != nil {
			return err
		}
		if err := hasFields(is, was, ""); err != nil {
			return err
		}
	}
	return nil
}

// hasFields checks that the JSON value is has every field of was, with the same type, and that a
// field is empty only if it is empty in was.
func hasFields(is, was any, path string) error {
	switch was := was.(type) {
	case map[string]any:
		fields, _ := is.(map[string]any)
		for name, value := range was {
			if _, there := fields[name]; !there {
				return fmt.Errorf("no field %s.%s", path, name)
			}
			if err := hasFields(fields[name], value, path+"."+name); err != nil {
				return err
			}
		}
		return nil
	case []any:
		items, isList := is.([]any)
		if !isList {
			return fmt.Errorf("%s is not a list", path)
		}
		if len(was) > 0 && len(items) > 0 {
			return hasFields(items[0], was[0], path+"[]")
		}
		return nil
	}
	empty := func(v any) bool { return v == nil || reflect.ValueOf(v).IsZero() }
	// lookupctl prints the zero value for a field that the replica did not send. A measured duration,
	// however, may be under a millisecond at one replica and not at the other.
	measured := strings.HasSuffix(path, "_ms")
	if reflect.TypeOf(is) != reflect.TypeOf(was) || (empty(is) && !empty(was) && !measured) {
		return fmt.Errorf("%s is %#v, and was %#v", path, is, was)
	}
	return nil
}
