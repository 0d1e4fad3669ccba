package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// balancerOf returns the configuration for a load balancer in docs/deploying.md, with other
// addresses: those of ready for the first replica there, of unready for the others, and free ones
// for clients.
func balancerOf(t *testing.T, program string, ready, unready *replica) (config, tcp, http string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		if os.Getenv(strict) == "1" {
			t.Fatalf("%s is not installed (Debian package %s), and %s=1", program, program, strict)
		}
		t.Skipf("%s is not installed (Debian package %s)", program, program)
	}
	page, err := os.ReadFile("../docs/deploying.md")
	if err != nil {
		t.Fatal(err)
	}
	_, config, _ = strings.Cut(string(page), "```"+program+"\n")
	config, _, _ = strings.Cut(config, "```\n")
	tcp, http = freeAddress(t), freeAddress(t)
	port := func(address string) string { return address[strings.LastIndex(address, ":")+1:] }
	var replace []string
	for ip, r := range map[string]*replica{"10.0.0.1": ready, "10.0.0.2": unready, "10.0.0.3": unready} {
		replace = append(replace, ip+":4161", r.http, ip+":4160 check port 4161", r.tcp+" check port "+port(r.http))
	}
	replace = append(replace, "bind :4161", "bind "+http, "bind :4160", "bind "+tcp, "listen 4161", "listen "+http)
	config = strings.NewReplacer(replace...).Replace(config)
	if config == "" || strings.Contains(config, "10.0.0.") || !strings.Contains(config, unready.http) {
		t.Fatalf("docs/deploying.md has no configuration for %s that this test understands: %s", program, config)
	}
	return config, tcp, http
}

// readyAndNot returns a replica that serves, and one that waits for its cluster.
func readyAndNot(t *testing.T) (ready, unready *replica) {
	t.Helper()
	oursOnly(t)
	ready, unready = newReplica(t, "r1"), newReplica(t, "r2", "-bootstrap-expect", "3", "-join", freeAddress(t))
	ready.start(t)
	unready.launch(t)
	eventually(t, patience, func() error { return unready.refuses("/readyz", "") })
	return ready, unready
}

// servesAll returns an error unless 12 requests in a row are answered 200, which is more than one
// round over all replicas.
func servesAll(l *lookupd) error {
	for range 12 {
		if a, err := request(l.client, http.MethodGet, "http://"+l.http+"/topics", ""); err != nil ||
			a.Status != http.StatusOK {
			return errors.Join(err, fmt.Errorf("%d %s", a.Status, a.Body))
		}
	}
	return nil
}

// HAProxy leaves out replicas that are not ready, for consumers and nsqds, whether it asks with GET or with OPTIONS.
func TestHAProxy(t *testing.T) {
	t.Parallel()
	ready, unready := readyAndNot(t)
	for _, check := range []string{"httpchk GET /readyz", "httpchk /readyz"} {
		config, tcp, http := balancerOf(t, "haproxy", ready, unready)
		file := filepath.Join(t.TempDir(), "haproxy.cfg")
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(config, "httpchk GET /readyz", check)),
			0o600); err != nil {
			t.Fatal(err)
		}
		proxy := startProcess(t, "haproxy", "haproxy", "-db", "-f", file)
		balanced := &lookupd{tcp: tcp, http: http, client: newHTTPClient()}
		t.Cleanup(balanced.client.CloseIdleConnections)
		eventually(t, patience, func() error {
			if n := strings.Count(proxy.stderr.String(), " is DOWN"); n != 4 { // two replicas in two parts
				return fmt.Errorf("option %s has found %d replicas that are not ready, want 4", check, n)
			}
			return nil
		})
		if err := servesAll(balanced); err != nil {
			t.Errorf("option %s: %v", check, err)
		}
		var want []string
		for i := range 4 {
			name := fmt.Sprintf("nsqd-%d-%d", len(check), i)
			mustConnect(t, balanced, name, "t"+fmt.Sprint(len(check)))
			want = append(want, name)
		}
		got, err := ready.lookup("t" + fmt.Sprint(len(check)))
		for _, name := range want {
			if err != nil || !slices.ContainsFunc(got.Producers, func(p producer) bool {
				return p.BroadcastAddress == name
			}) {
				t.Errorf("option %s: %s is not at the replica that is ready: %v, %v",
					check, name, keys(got.Producers), err)
			}
		}
	}
}

// nginx asks the next replica when one is not ready.
func TestNginx(t *testing.T) {
	t.Parallel()
	ready, unready := readyAndNot(t)
	config, _, http := balancerOf(t, "nginx", ready, unready)
	balanced := startBalancer(t, "nginx", config, http)
	if err := servesAll(balanced); err != nil {
		t.Error(err)
	}
}

// startBalancer starts nginx or HAProxy, and returns once it forwards requests at address.
func startBalancer(t *testing.T, program, config, address string) *lookupd {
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
	startProcess(t, program, program, args...)
	balanced := &lookupd{http: address, client: newHTTPClient()}
	t.Cleanup(balanced.client.CloseIdleConnections)
	eventually(t, patience, func() error { return balanced.get("/ping", nil) })
	return balanced
}

// A 503 for one client's max_stale must not take replicas out of rotation for other clients.
func TestBalancersIsolateStaleReads(t *testing.T) {
	t.Parallel()
	follower := newCluster(t, 3).follower(t)
	for _, program := range []string{"nginx", "haproxy"} {
		t.Run(program, func(t *testing.T) {
			config, _, address := balancerOf(t, program, follower, follower)
			balanced := startBalancer(t, program, config, address)
			rejected := 0
			eventually(t, patience, func() error {
				if balanced.get("/topics?max_stale=1ms", nil) != nil {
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

// Requests must succeed before any health check has noticed that a replica stopped or is not ready.
// nsqd asks for a new topic's channels only once, so a single failure loses messages.
func TestBalancersRetryAtAnotherReplica(t *testing.T) {
	t.Parallel()
	ready, unready := readyAndNot(t)
	stopped := newReplica(t, "r3")
	for _, program := range []string{"nginx", "haproxy"} {
		for name, failing := range map[string]*replica{"not ready": unready, "stopped": stopped} {
			t.Run(program+"/"+name, func(t *testing.T) {
				config, _, address := balancerOf(t, program, ready, failing)
				withoutChecks := regexp.MustCompile(`(?m) check( port \d+)?$`).ReplaceAllString(config, "")
				if err := servesAll(startBalancer(t, program, withoutChecks, address)); err != nil {
					t.Error(err)
				}
			})
		}
	}
}
