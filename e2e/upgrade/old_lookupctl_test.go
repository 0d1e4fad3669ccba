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

	"github.com/raftlookupd/raftlookupd/e2e/harness"
	"github.com/raftlookupd/raftlookupd/e2e/releases"
	"github.com/raftlookupd/raftlookupd/internal/testkit/subprocess"
)

// oldCommands are what scripts call, in this order. NODE is an nsqd with the topic used.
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

// oldTopics is the file for apply. Only a topic with an nsqd gets a channel: 0.3.0 raises a warning for
// any other after 30 s, and this version a note.
const oldTopics = "[topics]\napplied = []\nused = [\"c\"]\n"

// sameText are commands whose whole output must be the same, because nothing in it depends on the replica.
var sameText = []string{"version", "topics", "channels", "export", "topic", "channel"}

// Each command of an earlier lookupctl does the same with today's replica as with one of its own
// release: it ends with the same exit code, and prints every field of that time.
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
					if err := got.serves(want, line, format); err != nil {
						t.Errorf("lookupctl %s: %v\nat a replica of %s: %s\nat today's: %s",
							strings.Join(args, " "), err, tag, want, got)
					}
				}
			}
			was, is := firstChange(t, lookupctl, old), firstChange(t, lookupctl, present)
			if err := is.serves(was, "watch", "json"); err != nil || is.stdout == "" {
				t.Errorf("lookupctl watch: %v\n%s\n%s", err, was, is)
			}
		})
	}
}

// firstChange returns the first line that lookupctl watch prints, after a topic was created.
func firstChange(t *testing.T, lookupctl string, r *harness.Replica) called {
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
	begun, err := bufio.NewReader(stderr).ReadString('\n') // it has seen what there was
	if err := errors.Join(err, r.Post("/topic/create?topic=watched")); err != nil {
		t.Error(err)
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Error(err)
	}
	cancel()
	_ = cmd.Wait() // it was killed
	return called{stdout: line, stderr: begun}
}

// lists returns an error unless a lookup shows the nsqd.
func lists(r *harness.Replica, n *harness.Nsqd, topic string) error {
	out, err := exec.Command(harness.Programs.Lookupctl, "--addr", r.HTTP, "lookup", topic).Output()
	if err == nil && !strings.Contains(string(out), n.NodeName()) {
		err = errors.New("the nsqd is not listed")
	}
	return err
}

// called is one run of a program.
type called struct {
	code           int
	stdout, stderr string
}

func (c called) String() string {
	return fmt.Sprintf("exit code %d, stdout %.1500q, stderr %.500q", c.code, c.stdout, c.stderr)
}

func runOld(t *testing.T, lookupctl string, r *harness.Replica, args []string) called {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), harness.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, lookupctl, append([]string{"--addr", "http://" + r.HTTP}, args...)...)
	cmd.Dir = filepath.Dir(r.DataPath) // of its snapshots
	cmd.Env = subprocess.Environ()
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return called{cmd.ProcessState.ExitCode(), out.String(), errs.String()}
}

// serves returns an error unless a script that knows the output want can use this one.
func (c called) serves(want called, line, format string) error {
	if c.code != want.code {
		return errors.New("another exit code")
	}
	if command, _, _ := strings.Cut(line, " "); slices.Contains(sameText, command) &&
		!strings.Contains(line, "tombstone") && c.stdout != want.stdout {
		return errors.New("another output")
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

// hasFields returns an error unless a JSON value has all fields of another one, with their types,
// and empty ones only where the other has them.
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
			return fmt.Errorf("%s is no list", path)
		}
		if len(was) > 0 && len(items) > 0 {
			return hasFields(items[0], was[0], path+"[]")
		}
		return nil
	}
	empty := func(v any) bool { return v == nil || reflect.ValueOf(v).IsZero() }
	// lookupctl prints 0 for a field that a replica lacks
	if reflect.TypeOf(is) != reflect.TypeOf(was) || empty(is) && !empty(was) {
		return fmt.Errorf("%s is %#v, and was %#v", path, is, was)
	}
	return nil
}
