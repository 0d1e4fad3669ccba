package features

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// balancerOf returns the configuration for program from examples/balancers with local addresses
// filled in: ready as the first replica, unready as the other two, and free ports for clients.
func balancerOf(t *testing.T, program string, ready, unready *harness.Replica) (config, tcp, http string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		if os.Getenv(harness.StrictEnv) == "1" {
			t.Fatalf("%s is not installed (Debian package %s), and %s=1", program, program, harness.StrictEnv)
		}
		t.Skipf("%s is not installed (Debian package %s)", program, program)
	}
	file := map[string]string{"haproxy": "haproxy.cfg", "nginx": "nginx.conf"}[program]
	config = harness.ReadFile(t, "../../examples/balancers/"+file)
	tcp, http = harness.FreeAddress(t), harness.FreeAddress(t)
	port := func(address string) string { return address[strings.LastIndex(address, ":")+1:] }
	var replace []string
	for ip, r := range map[string]*harness.Replica{"10.0.0.1": ready, "10.0.0.2": unready, "10.0.0.3": unready} {
		replace = append(replace, ip+":4161", r.HTTP, ip+":4160 check port 4161", r.TCP+" check port "+port(r.HTTP),
			ip+":4160 track", r.TCP+" track")
	}
	replace = append(replace, "bind :4161", "bind "+http, "bind :4160", "bind "+tcp, "listen 4161", "listen "+http)
	config = strings.NewReplacer(replace...).Replace(config)
	if config == "" || strings.Contains(config, "10.0.0.") || !strings.Contains(config, unready.HTTP) {
		t.Fatalf("this test does not understand %s: %s", file, config)
	}
	return config, tcp, http
}

// withoutChecks removes HAProxy's health checks, so that it never notices a failed replica.
func withoutChecks(config string) string {
	return regexp.MustCompile(`(?m) (check( port \d+)?|track .*)$`).ReplaceAllString(config, "")
}

// servesAll checks that 12 requests in a row return 200, which is more than one round through all
// replicas.
func servesAll(l *harness.Lookupd) error {
	for range 12 {
		if a, err := harness.Request(l.Client, http.MethodGet, "http://"+l.HTTP+"/topics", ""); err != nil ||
			a.Status != http.StatusOK {
			return errors.Join(err, fmt.Errorf("%d %s", a.Status, a.Body))
		}
	}
	return nil
}

// TestHAProxy checks that HAProxy routes neither consumers nor nsqds to replicas that are not
// ready, whether its health check uses GET or OPTIONS.
func TestHAProxy(t *testing.T) {
	t.Parallel()
	ready, unready := harness.StartReadyAndUnready(t)
	for _, check := range []string{"httpchk GET /readyz", "httpchk /readyz"} {
		config, tcp, http := balancerOf(t, "haproxy", ready, unready)
		file := filepath.Join(t.TempDir(), "haproxy.cfg")
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(config, "httpchk GET /readyz", check)),
			0o600); err != nil {
			t.Fatal(err)
		}
		proxy := harness.StartProcess(t, "haproxy", "haproxy", "-db", "-f", file)
		balanced := &harness.Lookupd{TCP: tcp, HTTP: http, Client: harness.NewHTTPClient()}
		t.Cleanup(balanced.Client.CloseIdleConnections)
		harness.Eventually(t, harness.Timeout, func() error {
			// Two replicas are down in each of three backends.
			if n := strings.Count(proxy.Stderr.String(), " is DOWN"); n != 6 {
				return fmt.Errorf("option %s has found %d replicas that are not ready, want 6", check, n)
			}
			return nil
		})
		if err := servesAll(balanced); err != nil {
			t.Errorf("option %s: %v", check, err)
		}
		var want []string
		for i := range 4 {
			name := fmt.Sprintf("nsqd-%d-%d", len(check), i)
			harness.MustConnect(t, balanced, name, "t"+fmt.Sprint(len(check)))
			want = append(want, name)
		}
		got, err := ready.Lookup("t" + fmt.Sprint(len(check)))
		for _, name := range want {
			if err != nil || !slices.ContainsFunc(got.Producers, func(p harness.Producer) bool {
				return p.BroadcastAddress == name
			}) {
				t.Errorf("option %s: %s is not at the replica that is ready: %v, %v",
					check, name, harness.Keys(got.Producers), err)
			}
		}
	}
}

// TestHAProxyRetriesWithinNsqdsTimeout checks that an nsqd reaches another replica in time if the
// health check has not noticed yet that a machine is off. An nsqd that waits a second for IDENTIFY
// gives up, and creates topics without their channels.
func TestHAProxyRetriesWithinNsqdsTimeout(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	live := harness.NewReplica(t, "r1")
	live.Start(t)
	off := &harness.Replica{Lookupd: &harness.Lookupd{TCP: silentAddress(t), HTTP: live.HTTP}}
	config, tcp, address := balancerOf(t, "haproxy", off, live)
	balanced, _ := startBalancer(t, "haproxy", withoutChecks(config), address)
	balanced.TCP = tcp
	// Once the other two servers have an nsqd each, leastconn tries the silent one first.
	harness.MustConnect(t, balanced, "first")
	harness.MustConnect(t, balanced, "second")
	// A busy machine can only delay a response, so one timely response is enough.
	const limit = 900 * time.Millisecond
	harness.Eventually(t, harness.Timeout, func() error {
		start := time.Now()
		conn, err := harness.Connect(balanced, "late")
		if err != nil {
			return err
		}
		defer conn.Close()
		if took := time.Since(start); took > limit {
			return fmt.Errorf("IDENTIFY took %v, want at most %v", took, limit)
		}
		return nil
	})
}

// silentAddress returns an address at which attempts to connect time out. Linux ignores them
// because the listener's accept queue is full.
func silentAddress(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", harness.FreeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	raw, err := listener.(*net.TCPListener).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	// A backlog of 0 leaves room for one connection.
	var listenErr error
	err = raw.Control(func(fd uintptr) { listenErr = syscall.Listen(int(fd), 0) })
	if err := errors.Join(err, listenErr); err != nil {
		t.Fatal(err)
	}
	queued, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = queued.Close() })
	return listener.Addr().String()
}

// TestNginx checks that nginx tries the next replica when one is not ready.
func TestNginx(t *testing.T) {
	t.Parallel()
	ready, unready := harness.StartReadyAndUnready(t)
	config, _, http := balancerOf(t, "nginx", ready, unready)
	balanced, _ := startBalancer(t, "nginx", config, http)
	if err := servesAll(balanced); err != nil {
		t.Error(err)
	}
}

// startBalancer starts nginx or HAProxy, and returns once it forwards requests at address.
func startBalancer(t *testing.T, program, config, address string) (*harness.Lookupd, *harness.Process) {
	t.Helper()
	process := runBalancer(t, program, config)
	balanced := &harness.Lookupd{HTTP: address, Client: harness.NewHTTPClient()}
	t.Cleanup(balanced.Client.CloseIdleConnections)
	harness.Eventually(t, harness.Timeout, func() error { return balanced.Get("/ping", nil) })
	return balanced, process
}

// runBalancer starts nginx or HAProxy without waiting for it.
func runBalancer(t *testing.T, program, config string) *harness.Process {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, program+".conf")
	args := []string{"-db", "-f", file}
	if program == "nginx" {
		head := "daemon off; master_process off; pid nginx.pid; error_log stderr;\nevents {}\nhttp {\naccess_log off;\n"
		for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
			head += kind + "_temp_path " + dir + ";\n"
		}
		config = head + config + "}\n"
		args = []string{"-p", dir, "-e", "stderr", "-c", file}
	}
	if err := os.WriteFile(file, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	return harness.StartProcess(t, program, program, args...)
}

// TestBalancersIsolateStaleReads checks that a 503 caused by one client's max_stale does not take
// replicas out of rotation for other clients.
func TestBalancersIsolateStaleReads(t *testing.T) {
	t.Parallel()
	follower := harness.NewCluster(t, 3).Follower(t)
	for _, program := range []string{"nginx", "haproxy"} {
		t.Run(program, func(t *testing.T) {
			config, _, address := balancerOf(t, program, follower, follower)
			balanced, _ := startBalancer(t, program, config, address)
			rejected := 0
			harness.Eventually(t, harness.Timeout, func() error {
				if balanced.Get("/topics?max_stale=1ms", nil) != nil {
					rejected++
				}
				if rejected < 3 {
					return fmt.Errorf("%d reads were rejected as stale, want one for each upstream server", rejected)
				}
				return nil
			})
			if err := servesAll(balanced); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestBalancersRetryAtAnotherReplica checks that requests succeed even before a health check has
// noticed that a replica is down or not ready. nsqd asks for a new topic's channels only once, so a
// single failure loses messages.
func TestBalancersRetryAtAnotherReplica(t *testing.T) {
	t.Parallel()
	ready, unready := harness.StartReadyAndUnready(t)
	stopped := harness.NewReplica(t, "r3")
	for _, program := range []string{"nginx", "haproxy"} {
		for name, failing := range map[string]*harness.Replica{"not ready": unready, "stopped": stopped} {
			t.Run(program+"/"+name, func(t *testing.T) {
				config, _, address := balancerOf(t, program, ready, failing)
				balanced, _ := startBalancer(t, program, withoutChecks(config), address)
				if err := servesAll(balanced); err != nil {
					t.Error(err)
				}
			})
		}
	}
}

// TestBalancersFallBackToALiveReplica checks that lookups and nsqds reach the survivor of a lost
// quorum, which serves them although its view is partial and it is not ready.
func TestBalancersFallBackToALiveReplica(t *testing.T) {
	t.Parallel()
	c := harness.NewCluster(t, 3, "-without-quorum=serve")
	survivor, stopped := c.Replicas[0], c.Replicas[1]
	c.CreateTopics(t, "orders")
	c.StopAll(t, c.Replicas[1:]...)
	harness.Eventually(t, harness.ClusterTimeout, func() error {
		return survivor.Unavailable("/readyz?for=lookups", "")
	})
	for _, program := range []string{"nginx", "haproxy"} {
		t.Run(program, func(t *testing.T) {
			config, tcp, address := balancerOf(t, program, survivor, stopped)
			balanced, process := startBalancer(t, program, config, address)
			if program == "haproxy" {
				harness.Eventually(t, harness.Timeout, func() error {
					if !strings.Contains(process.Stderr.String(), "'lookups' has no server available") ||
						!strings.Contains(process.Stderr.String(), "'nsqds' has no server available") {
						return errors.New("HAProxy has not noticed that no replica is ready")
					}
					return nil
				})
				balanced.TCP = tcp
				harness.Eventually(t, harness.Timeout, func() error {
					nsqd, err := harness.Connect(balanced, "nsqd", "new")
					if err != nil {
						return err
					}
					defer nsqd.Close()
					return balanced.HasProducers("new", "nsqd:4150")
				})
			}
			if err := errors.Join(servesAll(balanced), balanced.HasTopic("orders")); err != nil {
				t.Error(err)
			}
		})
	}
}
