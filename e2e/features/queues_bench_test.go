package features

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/testkit/nsqdconn"
)

// Every nsqd of BenchmarkQueues has the same topics, each with the same channels.
const (
	queueTopics   = 100
	queueChannels = 3
)

// BenchmarkQueues reports the median time of each request, and the replica's peak memory. The requests take turns, so
// that the machine's load affects them alike. The large fleet consists of mocks that replay a real nsqd's /stats.
func BenchmarkQueues(b *testing.B) {
	for _, c := range []struct{ real, mocks int }{{100, 0}, {1, 999}} {
		b.Run(fmt.Sprintf("real=%d,mocks=%d", c.real, c.mocks), func(b *testing.B) { benchQueues(b, c.real, c.mocks) })
	}
}

func benchQueues(b *testing.B, real, mocks int) {
	l, client := harness.NewRaftlookupd(b), &http.Client{Timeout: time.Minute, Transport: &http.Transport{}}
	defer client.CloseIdleConnections()
	l.Start(b)
	get := func(url string) (string, error) {
		response, err := client.Get("http://" + url)
		if err != nil {
			return "", err
		}
		body, err := io.ReadAll(response.Body)
		if err = errors.Join(err, response.Body.Close()); err == nil && response.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s: %s", url, response.Status)
		}
		return string(body), err
	}
	var model string
	var statsOfTopic []string
	for range real {
		model = startLoadedNsqd(b, l)
		statsOfTopic = append(statsOfTopic,
			model+"/stats?format=json&include_clients=false&include_mem=false&topic=topic0")
		harness.Eventually(b, 5*time.Minute, func() error { _, err := get(model + "/ping"); return err })
	}
	stats := make(map[string]string)
	for _, topic := range []string{"", "topic0"} {
		var err error
		if stats[topic], err = get(model + "/stats?format=json&include_clients=false&topic=" + topic); err != nil {
			b.Fatal(err)
		}
	}
	for range mocks {
		startMockNsqd(b, l, stats)
	}
	harness.Eventually(b, 5*time.Minute, func() error {
		harness.Sleep(b.Context(), 2*time.Second) // These requests are too costly to repeat at once.
		var q api.Queues
		var lacking api.MissingChannels
		nodes, err := l.Nodes()
		err = errors.Join(err, l.Get(api.MissingChannelsPath, &lacking))
		isLoading := func(p harness.Producer) bool { return len(p.Topics) < queueTopics }
		if err != nil || len(nodes) < real+mocks || slices.ContainsFunc(nodes, isLoading) || len(lacking.Nsqds) > 0 {
			b.Logf("%d nsqds are registered, and %d lack channels; %v", len(nodes), len(lacking.Nsqds), err)
			return errors.New("the fleet is still registering")
		}
		body, err := get(l.HTTP + api.QueuesPath)
		if err = errors.Join(err, json.Unmarshal([]byte(body), &q)); err == nil && len(q.Unanswered) > 0 {
			b.Logf("before the measurement, %d nsqds did not respond: %s", len(q.Unanswered), q.Unanswered[0].Reason)
			return errors.New(q.Unanswered[0].Reason)
		}
		return err
	})

	urls := map[string]string{
		"topic":   l.HTTP + "/queues?topic=topic0",
		"all":     l.HTTP + "/queues",
		"metrics": l.HTTP + "/metrics/queues",
	}
	if mocks == 0 {
		admin := harness.FreeAddress(b)
		harness.StartProcess(b, "nsqadmin", harness.Program("nsqadmin"), "-http-address", admin,
			"-lookupd-http-address", l.HTTP, "-log-level", "error")
		urls["nsqadmin"] = admin + "/api/topics/topic0"
		harness.Eventually(b, time.Minute, func() error { _, err := get(urls["nsqadmin"]); return err })
	}
	times, incomplete := make(map[string][]time.Duration), 0
	for b.Loop() {
		for name, url := range urls {
			began := time.Now()
			body, err := get(url)
			if times[name] = append(times[name], time.Since(began)); err != nil {
				b.Fatal(err)
			}
			if strings.Contains(body, `"reason"`) || unansweredSample.MatchString(body) {
				incomplete++
			}
		}
		if mocks == 0 { // No program that asks every nsqd can be faster than this.
			began := time.Now()
			var requests sync.WaitGroup
			for _, url := range statsOfTopic {
				requests.Go(func() {
					if _, err := get(url); err != nil {
						b.Error(err)
					}
				})
			}
			requests.Wait()
			times["floor"] = append(times["floor"], time.Since(began))
		}
	}
	for name, all := range times {
		slices.Sort(all)
		b.ReportMetric(all[len(all)/2].Seconds()*1000, "ms/"+name)
	}
	b.ReportMetric(float64(incomplete), "incomplete")
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", l.Cmd.Process.Pid))
	if peak := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status); peak != nil {
		kib, _ := strconv.ParseFloat(string(peak[1]), 64)
		b.ReportMetric(kib/1024, "peak-MiB")
	}
}

var unansweredSample = regexp.MustCompile(`unanswered_nsqds\{\S+ [1-9]`)

// startLoadedNsqd starts an nsqd whose data path already has the topics and channels, and returns its HTTP address.
func startLoadedNsqd(b *testing.B, l *harness.Lookupd) string {
	var topics, channels []map[string]any
	for c := range queueChannels {
		channels = append(channels, map[string]any{"name": fmt.Sprint("channel", c)})
	}
	for t := range queueTopics {
		topics = append(topics, map[string]any{"name": fmt.Sprint("topic", t), "channels": channels})
	}
	dir, address := b.TempDir(), harness.FreeAddress(b)
	stored, err := json.Marshal(map[string]any{"topics": topics})
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "nsqd.dat"), stored, 0o600)); err != nil {
		b.Fatal(err)
	}
	// The last four flags keep a hundred idle nsqds from using up a small machine.
	harness.StartProcess(b, "nsqd", harness.Program("nsqd"), "-tcp-address", harness.FreeAddress(b),
		"-http-address", address, "-https-address", "", "-broadcast-address", "127.0.0.1", "-data-path", dir,
		"-lookupd-tcp-address", l.TCP, "-log-level", "error", "-mem-queue-size", "10", "-sync-timeout", "1h",
		"-queue-scan-selection-count", "1", "-queue-scan-worker-pool-max", "1")
	return address
}

// startMockNsqd registers the topics and channels, and serves the given bodies of /stats by topic.
func startMockNsqd(b *testing.B, l *harness.Lookupd, stats map[string]string) {
	started := regexp.MustCompile(`"start_time":\d+`).FindString(stats[""])
	server := httptest.NewUnstartedServer(nil)
	port := server.Listener.Addr().(*net.TCPAddr).Port
	server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/stats":
			_, _ = io.WriteString(w, stats[r.URL.Query().Get("topic")])
		case "/info":
			_, _ = fmt.Fprintf(w, `{"hostname":"127.0.0.1","tcp_port":%d,%s}`, port, started)
		default:
			_, _ = fmt.Fprint(w, port)
		}
	})
	server.Start()
	b.Cleanup(server.Close)
	conn, err := nsqdconn.Dial(l.TCP)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	commands := nsqdconn.Handshake(nsqdconn.Identity("127.0.0.1", port, port))
	for i := range queueTopics * queueChannels {
		commands += fmt.Sprintf("REGISTER topic%d channel%d\n", i/queueChannels, i%queueChannels)
	}
	err = conn.Send(commands)
	for i := 0; i <= queueTopics*queueChannels && err == nil; i++ {
		_, err = conn.ReadResponse()
	}
	if err != nil {
		b.Fatal(err)
	}
}
