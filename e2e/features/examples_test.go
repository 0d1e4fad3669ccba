package features

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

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

// buildExample builds a program from examples. edits holds pairs of old and new source text.
func buildExample(t *testing.T, name string, edits ...string) (bin string) {
	t.Helper()
	source := harness.ReadFile(t, "../../examples/"+name+"/main.go")
	for edit := range slices.Chunk(edits, 2) {
		if strings.Count(source, edit[0]) != 1 {
			t.Fatalf("examples/%s must contain %q once", name, edit[0])
		}
		source = strings.Replace(source, edit[0], edit[1], 1)
	}
	bin = filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(bin+".go", []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := harness.GoBuild("../../examples", bin, bin+".go"); err != nil {
		t.Fatal(err)
	}
	return bin
}

// TestExampleConsumerWithABacklog gives examples/consumer a slow handler, and a message timeout of
// 10 s instead of a minute. No message may wait so long for a handler that nsqd sends it again,
// because go-nsq discards it after five attempts.
func TestExampleConsumerWithABacklog(t *testing.T) {
	t.Parallel()
	bin := buildExample(t, "consumer",
		`"syscall"`, `"syscall"; "time"`,
		"nsq.NewConfig()", "nsq.NewConfig(); config.MsgTimeout = 10 * time.Second",
		"fmt.Printf(", "time.Sleep(500 * time.Millisecond); fmt.Printf(")
	l := harness.StartRaftlookupd(t)
	n := harness.StartNsqd(t, l)
	var backlog []string
	for i := range 750 {
		backlog = append(backlog, fmt.Sprint(i))
	}
	if err := n.Post("/mpub?topic=news", strings.Join(backlog, "\n")); err != nil {
		t.Fatal(err)
	}
	consumer := harness.StartProcess(t, "consumer", bin, "-topic", "news", "-replicas", l.HTTP)
	harness.Eventually(t, time.Minute, func() error {
		var stats struct {
			Topics []struct {
				Channels []struct {
					Timeouts int `json:"timeout_count"`
				}
			}
		}
		if err := n.Get("/stats?format=json", &stats); err != nil {
			return err
		}
		for _, channel := range stats.Topics[0].Channels {
			if channel.Timeouts > 0 {
				t.Fatalf("%d messages have timed out", channel.Timeouts)
			}
		}
		if got := strings.Fields(consumer.Stdout.String()); !harness.SameSet(got, backlog) {
			return fmt.Errorf("the handler got %d messages, want each of %d once", len(got), len(backlog))
		}
		return nil
	})
}

// TestExampleConsumerAfterAPanic makes one handler of examples/consumer panic. The others must finish
// their messages, which would otherwise use up an attempt, and the program must then fail.
func TestExampleConsumerAfterAPanic(t *testing.T) {
	t.Parallel()
	bin := buildExample(t, "consumer",
		`"syscall"`, `"syscall"; "time"`,
		"func main() {", `var panicking = make(chan struct{})
		func handle(body string) {
			if body == "poison" {
				close(panicking)
				panic(body)
			}
			<-panicking
			time.Sleep(time.Second)
		}
		func main() {`,
		"fmt.Printf(", "handle(string(m.Body)); fmt.Printf(")
	l := harness.StartRaftlookupd(t)
	n := harness.StartNsqd(t, l)
	good := []string{"1", "2", "3"}
	if err := n.Post("/mpub?topic=news", strings.Join(good, "\n")+"\npoison"); err != nil {
		t.Fatal(err)
	}
	consumer := harness.StartProcess(t, "consumer", bin, "-topic", "news", "-replicas", l.HTTP)
	if code := consumer.WaitExit(t); code != 1 {
		t.Errorf("exit code %d, want 1", code)
	}
	if got := strings.Fields(consumer.Stdout.String()); !harness.SameSet(got, good) {
		t.Errorf("the handlers finished %q, want %q", got, good)
	}
	if !strings.Contains(consumer.Stderr.String(), "main.handle(") {
		t.Error("the log lacks the panic's stack")
	}
}

// exampleProducer is a running examples/producer that publishes to the topic news.
type exampleProducer struct {
	*harness.Process
	input *os.File
}

func startExampleProducer(t *testing.T, bin string, l *harness.Lookupd) exampleProducer {
	t.Helper()
	fifo := filepath.Join(t.TempDir(), "input")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	p := harness.StartProcess(t, "producer", "/bin/sh", "-c", `exec "$0" -topic news -replicas "$1" <"$2"`,
		bin, l.HTTP, fifo)
	input, err := os.OpenFile(fifo, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = input.Close() })
	return exampleProducer{p, input}
}

func (p exampleProducer) write(t *testing.T, lines ...string) {
	t.Helper()
	if _, err := fmt.Fprintln(p.input, strings.Join(lines, "\n")); err != nil {
		t.Fatal(err)
	}
}

func (p exampleProducer) awaitLog(t *testing.T, text string) {
	t.Helper()
	// This is less than go-nsq's default read timeout.
	harness.Eventually(t, 50*time.Second, func() error {
		if !strings.Contains(p.Stderr.String(), text) {
			return fmt.Errorf("the producer has not logged %q", text)
		}
		return nil
	})
}

func TestExampleProducer(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	bin := buildExample(t, "producer")
	l := harness.StartRaftlookupd(t)
	in, _ := harness.Discover(t, "news", "c", l)
	arrives := func(t *testing.T, message string) {
		t.Helper()
		harness.Eventually(t, harness.Timeout, func() error { _, err := in.TimeOf(message); return err })
	}

	early := startExampleProducer(t, bin, l)
	early.write(t, "early")
	early.awaitLog(t, "no nsqd accepts messages")
	n := harness.StartNsqd(t, l)
	t.Run("waits for an nsqd", func(t *testing.T) { arrives(t, "early") })

	t.Run("takes empty and long lines", func(t *testing.T) {
		long := strings.Repeat("x", 1<<20) // This is the most that nsqd accepts by default.
		startExampleProducer(t, bin, l).write(t, "", long)
		arrives(t, long)
	})
	t.Run("exits on a signal while idle", func(t *testing.T) {
		p := startExampleProducer(t, bin, l)
		p.write(t, "idle")
		arrives(t, "idle")
		p.Stop(t, syscall.SIGTERM)
	})
	t.Run("times out and retries while its nsqd hangs", func(t *testing.T) {
		p := startExampleProducer(t, bin, l)
		p.write(t, "before")
		arrives(t, "before")
		if err := n.Cmd.Process.Signal(syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		p.awaitLog(t, "i/o timeout")
		p.write(t, "during", "after")
		p.awaitLog(t, "retrying")
		if err := n.Cmd.Process.Signal(syscall.SIGCONT); err != nil {
			t.Fatal(err)
		}
		arrives(t, "during")
		arrives(t, "after")
	})
}

// TestExampleProducerRetriesWhileTheDiskFails uses each way to publish with examples/producer, because
// nsqd reports a failed write with a different code for each.
func TestExampleProducerRetriesWhileTheDiskFails(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	const publish = "Publish(*topic, message)"
	for code, call := range map[string]string{
		"E_PUB_FAILED":  publish,
		"E_MPUB_FAILED": "MultiPublish(*topic, [][]byte{message})",
		"E_DPUB_FAILED": "DeferredPublish(*topic, time.Millisecond, message)",
	} {
		t.Run(code, func(t *testing.T) {
			bin := buildExample(t, "producer", publish, call)
			l := harness.StartRaftlookupd(t)
			n := harness.StartNsqd(t, l)
			// These messages fill the topic's memory, so the next one goes to disk.
			if err := n.Post("/mpub?topic=news", strings.Repeat("backlog\n", 10000)); err != nil {
				t.Fatal(err)
			}
			dataPath := n.Cmd.Args[slices.Index(n.Cmd.Args, "-data-path")+1]
			if err := os.Rename(dataPath, dataPath+".away"); err != nil {
				t.Fatal(err)
			}
			p := startExampleProducer(t, bin, l)
			p.write(t, "late")
			p.awaitLog(t, "retrying: "+n.TCP+": "+code)
			if err := errors.Join(os.Rename(dataPath+".away", dataPath), p.input.Close()); err != nil {
				t.Fatal(err)
			}
			if code := p.WaitExit(t); code != 0 {
				t.Errorf("exit code %d", code)
			}
		})
	}
}
