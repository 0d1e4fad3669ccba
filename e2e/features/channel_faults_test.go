package features

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// channelCommand is a command that creates channels on nsqds. TOPIC, FILE and BACKUP are placeholders.
type channelCommand struct {
	args   string
	wanted []string
	// declared lists the channels in FILE.
	declared []string
	// registered lists the channels that are in the registry before the command runs.
	registered []string
	// needsReplica is set if nsqlookupd does not support the command.
	needsReplica bool
}

var (
	threeChannels   = []string{"audit", "billing", "email"}
	channelCommands = []channelCommand{
		{args: "channel create TOPIC audit", wanted: threeChannels[:1]},
		{args: "channel create TOPIC audit", wanted: threeChannels, registered: threeChannels[1:]},
		{args: "channel create TOPIC audit billing email", wanted: threeChannels},
		{args: "apply -f FILE", wanted: threeChannels, declared: threeChannels},
		{args: "apply -f FILE", wanted: threeChannels, declared: threeChannels[:1], registered: threeChannels[1:]},
		{args: "topic undelete TOPIC", wanted: threeChannels, needsReplica: true},
		{args: "channel undelete TOPIC audit", wanted: threeChannels[:1], needsReplica: true},
		{args: "snapshot restore --topic TOPIC BACKUP", wanted: threeChannels, needsReplica: true},
	}
	channelFaults = []string{"slow", "request", "response", "failing", "interrupt", "hangup", "pipe", "offline"}
)

// TestChannelCommandsUnderFaults runs every command that creates channels on two nsqds, whose topic has a
// backlog and no channel. One nsqd or the command itself meets a fault. The output must name every channel
// that is missing and every topic that is paused. Once the fault is over, a second run and the commands
// that the first one printed must give every message to every channel.
func TestChannelCommandsUnderFaults(t *testing.T) {
	t.Parallel()
	// Replicas are tried with and without a networks file, which translates only the second nsqd.
	for server, isTranslated := range map[string]bool{
		"current":           true,
		harness.LastRelease: false,
		"nsqlookupd":        false,
	} {
		t.Run(server, func(t *testing.T) {
			t.Parallel()
			s := newChannelScene(t, server, isTranslated)
			for _, fault := range channelFaults {
				s.play(t, fault)
			}
		})
	}
}

// channelScene is a lookupd with two nsqds. lookupctl reaches the second nsqd through a proxy.
type channelScene struct {
	server  string
	lookupd *harness.Lookupd
	nsqds   [2]*harness.Nsqd
	// startSecond starts the second nsqd on its data path.
	startSecond func()
	dir         string

	mu sync.Mutex
	// fault is the current fault, and struck is set once a fault that strikes only once has done so.
	fault  string
	struck bool
	// command is the running lookupctl.
	command *harness.Process
	// extra counts, by topic, the messages that the second nsqd got while it was slow.
	extra map[string]int64
}

const (
	waitingMessages = 20
	channelAuth     = `
[[entry]]
name = "writer"
token_sha256 = "%x"
may = ["read", "write"]
[[entry]]
name = "operator"
token_sha256 = "%x"
may = ["read", "write", "admin", "debug"]
[[entry]]
name = "anonymous"
may = ["read"]
`
)

// newChannelScene starts a scene. If isTranslated, only a networks file leads to the proxy.
func newChannelScene(t *testing.T, server string, isTranslated bool) *channelScene {
	t.Helper()
	s := &channelScene{server: server, dir: t.TempDir(), extra: make(map[string]int64)}
	second := &harness.Nsqd{TCP: harness.FreeAddress(t), HTTP: harness.FreeAddress(t), Client: harness.NewHTTPClient()}
	t.Cleanup(second.Client.CloseIdleConnections)
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: second.HTTP})
	forward.Transport = &http.Transport{DisableKeepAlives: true}
	// An interrupted lookupctl cancels its request.
	forward.ErrorLog = log.New(io.Discard, "", 0)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.intercept(t, forward, w, r)
	}))
	t.Cleanup(proxy.Close)
	_, port, _ := net.SplitHostPort(proxy.Listener.Addr().String())

	if server == "nsqlookupd" {
		s.lookupd = harness.StartNsqlookupd(t)
	} else {
		auth := fmt.Sprintf(channelAuth, sha256.Sum256([]byte("writer")), sha256.Sum256([]byte("operator")))
		flags := []string{"-auth-file", s.write(t, "auth.toml", auth)}
		if isTranslated {
			// Nothing listens at the address that the nsqd announces.
			announced := harness.FreeAddress(t)
			_, port, _ = net.SplitHostPort(announced)
			networks := fmt.Sprintf("['127.0.0.0/8'.addresses]\n'%s' = '%s'\n", announced, proxy.Listener.Addr())
			flags = append(flags, "-networks-file", s.write(t, "networks.toml", networks))
		}
		s.lookupd = harness.NewRaftlookupd(t, flags...)
		if server != "current" {
			s.lookupd.Bin = harness.BuildLastRelease(t)
		}
		s.lookupd.Start(t)
	}
	s.nsqds[0] = harness.StartNsqd(t, s.lookupd)

	s.nsqds[1] = second
	s.startSecond = func() {
		second.Process = harness.StartProcess(t, "nsqd", harness.Program("nsqd"), "-tcp-address", second.TCP,
			"-http-address", second.HTTP, "-broadcast-address", "127.0.0.1", "-broadcast-http-port", port,
			"-data-path", s.dir, "-lookupd-tcp-address", s.lookupd.TCP)
		harness.Eventually(t, harness.Timeout, func() error { return second.Get("/ping", nil) })
	}
	s.startSecond()
	return s
}

func (s *channelScene) write(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(s.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// intercept applies the current fault to a request for the second nsqd.
func (s *channelScene) intercept(t *testing.T, forward http.Handler, w http.ResponseWriter, r *http.Request) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	topic, channel := r.FormValue("topic"), r.FormValue("channel")
	strikes := channel != "" && !s.struck
	s.struck = s.struck || strikes
	switch {
	case s.fault == "slow" && topic != "": // The request for /info names no topic.
		harness.Sleep(r.Context(), 20*time.Millisecond)
		if err := s.nsqds[1].Publish(topic, "m"); err != nil {
			t.Error(err)
		}
		s.extra[topic]++
	case s.fault == "request" && strikes, s.fault == "failing" && channel == "billing":
		panic(http.ErrAbortHandler)
	case s.fault == "response" && strikes:
		forward.ServeHTTP(httptest.NewRecorder(), r)
		panic(http.ErrAbortHandler)
	case s.fault == "interrupt" && strikes:
		_ = s.command.Cmd.Process.Signal(syscall.SIGINT)
	case s.fault == "hangup" && channel != "": // A terminal can send the signal more than once.
		_ = s.command.Cmd.Process.Signal(syscall.SIGHUP)
	}
	forward.ServeHTTP(w, r)
}

// lookupctl runs a command under a fault, and returns its output and exit code.
func (s *channelScene) lookupctl(t *testing.T, fault, token string, args ...string) (string, int) {
	t.Helper()
	var stderr *os.File
	if fault == "pipe" {
		reader, writer, err := os.Pipe()
		if err := errors.Join(err, reader.Close()); err != nil {
			t.Fatal(err)
		}
		defer writer.Close()
		stderr = writer
	}
	args = append([]string{"--addr", "http://" + s.lookupd.HTTP, "--token-file", s.write(t, "token", token)}, args...)
	s.mu.Lock()
	s.fault, s.struck = fault, false
	command := harness.StartProcessTo(t, stderr, nil, "lookupctl", harness.Programs.Lookupctl, args...)
	s.command = command
	s.mu.Unlock()
	code := command.WaitExit(t)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = ""
	return command.Stdout.String() + command.Stderr.String(), code
}

// run runs a command with the least permissions that the server needs for it.
func (s *channelScene) run(t *testing.T, fault, topic string, c channelCommand) (string, int) {
	t.Helper()
	file := s.write(t, "topics.toml", fmt.Sprintf("topics.%s = ['%s']", topic, strings.Join(c.declared, "', '")))
	args := strings.NewReplacer("TOPIC", topic, "FILE", file, "BACKUP", filepath.Join(s.dir, "backup")).Replace(c.args)
	token := "writer"
	if strings.HasPrefix(args, "snapshot") {
		token = "operator"
	}
	return s.lookupctl(t, fault, token, strings.Fields(args)...)
}

// prepare deletes topics with three channels as nsqadmin does, and has publishers bring them back.
func (s *channelScene) prepare(t *testing.T, topics map[string]channelCommand) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for topic := range topics {
		for _, n := range s.nsqds {
			must(n.Post("/topic/create?topic="+topic, ""))
			for _, channel := range threeChannels {
				must(n.Post("/channel/create?topic="+topic+"&channel="+channel, ""))
			}
		}
	}
	harness.Eventually(t, harness.Timeout, func() error {
		var rows map[string][]harness.Producer
		err := s.lookupd.Get("/debug?access_token=operator", &rows)
		for topic := range topics {
			for _, channel := range threeChannels {
				if len(rows["channel:"+topic+":"+channel]) != len(s.nsqds) {
					return errors.Join(err, fmt.Errorf("%s/%s is not registered by both nsqds", topic, channel))
				}
			}
		}
		return err
	})
	if s.server != "nsqlookupd" {
		if out, code := s.lookupctl(t, "", "operator", "snapshot", "save", "--force", s.dir+"/backup"); code != 0 {
			t.Fatal(out)
		}
	}
	for topic := range topics {
		must(s.lookupd.Post("/topic/delete?access_token=operator&topic=" + topic))
		for _, n := range s.nsqds {
			must(n.Post("/topic/delete?topic="+topic, ""))
		}
	}
	for topic := range topics {
		for _, n := range s.nsqds {
			must(n.Post("/mpub?topic="+topic, strings.Repeat("m\n", waitingMessages)))
		}
	}
	// If a channel were declared before an nsqd has registered the topic, the replica would create it there.
	s.awaitListed(t, topics, s.nsqds[0].TCP, s.nsqds[1].TCP)
	for topic, c := range topics {
		for _, channel := range c.registered {
			must(s.lookupd.Post("/channel/create?access_token=operator&topic=" + topic + "&channel=" + channel))
		}
	}
}

func (s *channelScene) awaitListed(t *testing.T, topics map[string]channelCommand, nsqds ...string) {
	t.Helper()
	for topic := range topics {
		harness.Eventually(t, harness.ClusterTimeout, func() error { return s.lookupd.HasProducers(topic, nsqds...) })
	}
}

// finishingCommands matches the commands that lookupctl prints for a topic that it leaves paused.
var finishingCommands = regexp.MustCompile(`(?m)(^  curl .*\n)+`)

func (s *channelScene) play(t *testing.T, fault string) {
	t.Helper()
	topics, outputs := make(map[string]channelCommand), make(map[string]string)
	for i, c := range channelCommands {
		if !c.needsReplica || s.server != "nsqlookupd" {
			topics[fmt.Sprint(fault, i)] = c
		}
	}
	s.prepare(t, topics)
	if fault == "offline" {
		s.nsqds[1].Stop(t, syscall.SIGTERM)
		s.awaitListed(t, topics, s.nsqds[0].TCP)
	}
	for topic, c := range topics {
		var code int
		outputs[topic], code = s.run(t, fault, topic, c)
		isBrief := slices.Contains([]string{"slow", "request", "response"}, fault)
		isPaused := fault == "failing" && len(c.wanted) > 1
		if code < 0 || (isBrief && code != 0) || (isPaused && code != 1) {
			t.Errorf("%s, %s: exit code %d\n%s", fault, c.args, code, outputs[topic])
		}
	}
	if fault == "offline" {
		s.startSecond()
		s.awaitListed(t, topics, s.nsqds[0].TCP, s.nsqds[1].TCP)
	}
	for topic, c := range topics {
		// Nobody reads a closed pipe, and nsqlookupd knows no offline nsqds.
		isTold := fault != "pipe" && (fault != "offline" || s.server != "nsqlookupd")
		for _, n := range s.nsqds {
			checkOutput(t, n, topic, c.wanted, outputs[topic], isTold)
		}
		if out, code := s.run(t, "", topic, c); code != 0 {
			t.Errorf("%s, %s: the second run exits with %d\n%s", fault, c.args, code, out)
		}
		finish := exec.CommandContext(t.Context(), "sh", "-c", finishingCommands.FindString(outputs[topic]))
		if out, err := finish.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", finish, err, out)
		}
		s.mu.Lock()
		published := [2]int64{waitingMessages, waitingMessages + s.extra[topic]}
		s.mu.Unlock()
		for i, n := range s.nsqds {
			for _, channel := range c.wanted {
				harness.Eventually(t, harness.Timeout, func() error {
					if err := hasDepth(n, topic, channel, published[i]); err != nil {
						return fmt.Errorf("%s, %s: %w\n%s", fault, c.args, err, outputs[topic])
					}
					return nil
				})
			}
		}
	}
}

// checkOutput checks that a command's output mentions a paused topic and, if isTold, any missing channel.
func checkOutput(t *testing.T, n *harness.Nsqd, topic string, wanted []string, output string, isTold bool) {
	t.Helper()
	var stats struct{ Topics []struct{ Paused bool } }
	if err := n.Get("/stats?format=json&topic="+topic, &stats); err != nil || len(stats.Topics) != 1 {
		t.Fatalf("topic %s: %+v, %v", topic, stats, err)
	}
	if stats.Topics[0].Paused && !strings.Contains(output, "topic "+topic+" on "+n.TCP+" may still be paused") {
		t.Errorf("topic %s is paused on %s after:\n%s", topic, n.TCP, output)
	}
	_, warnings, _ := strings.Cut(output, "warning: ")
	isNamed := strings.Contains(warnings, topic) || strings.Contains(output, "the replicas create "+topic+"/")
	if err := n.HasChannels(topic, wanted...); err != nil && isTold && !isNamed {
		t.Errorf("%v after:\n%s", err, output)
	}
}
