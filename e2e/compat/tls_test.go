package compat

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/logscan"
)

// secured is a replica that requires TLS, and the directory with its CA and certificates.
type secured struct {
	*harness.Lookupd
	dir string
	env []string // makes Go programs trust the CA
}

func (s *secured) file(name string) string { return filepath.Join(s.dir, name) }

func startSecured(t *testing.T, args ...string) *secured {
	t.Helper()
	s := &secured{dir: t.TempDir()}
	if out, err := exec.Command(harness.Programs.Lookupctl, "tls", "init", "lookup1", "--client", "admin",
		"--dir", s.dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	keys, err := filepath.Glob(s.file("*-key.pem"))
	if err != nil || len(keys) != 3 {
		t.Fatalf("keys: %v, %v", keys, err)
	}
	for _, file := range keys {
		key, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		logscan.Keep(string(key))
	}
	s.env = []string{"SSL_CERT_FILE=" + s.file("ca.pem")}
	s.Lookupd = harness.NewRaftlookupd(t,
		append(args, "-tls-cert", s.file("lookup1.pem"), "-tls-key", s.file("lookup1-key.pem"),
			"-tls-root-ca-file", s.file("ca.pem"), "-tls-required")...)
	s.ReadyPath = "/readyz" // this route is served without TLS
	s.Start(t)
	return s
}

// trusting returns a client that trusts the CA, and follows redirects.
func (s *secured) trusting(t *testing.T) *http.Client {
	t.Helper()
	text, err := os.ReadFile(s.file("ca.pem"))
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

// TestTLSWithNSQ runs NSQ's unmodified programs against a replica that requires TLS, while they are
// still configured with its plaintext address.
func TestTLSWithNSQ(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	s := startSecured(t)
	trusting := s.trusting(t)
	ask := func(method, path string, out any) error {
		return harness.Call(trusting, method, "http://"+s.HTTP+path, "", out)
	}
	for _, path := range []string{"/topic/create?topic=events", "/channel/create?topic=events&channel=archive"} {
		if err := ask(http.MethodPost, path, nil); err != nil {
			t.Fatal(err)
		}
	}

	n := &harness.Nsqd{TCP: harness.FreeAddress(t), HTTP: harness.FreeAddress(t), Client: harness.NewHTTPClient()}
	t.Cleanup(n.Client.CloseIdleConnections)
	n.Process = harness.StartProcessEnv(t, s.env, "nsqd", harness.Program("nsqd"), "-tcp-address",
		n.TCP, "-http-address", n.HTTP,
		"-broadcast-address", "127.0.0.1", "-data-path", t.TempDir(), "-lookupd-tcp-address", s.TCP)
	awaitLookupds(t, n)
	harness.Eventually(t, harness.Timeout, func() error { return n.Publish("events", "first") })
	// nsqd must have fetched and created the new topic's channels before it accepted the message.
	if err := n.HasChannels("events", "archive"); err != nil {
		t.Error(err)
	}

	files := t.TempDir()
	archiver := harness.StartProcessEnv(t, s.env, "nsq_to_file", harness.Program("nsq_to_file"), "-topic",
		"events", "-channel", "archive",
		"-lookupd-http-address", s.HTTP, "-output-dir", files, "-sync-interval", "100ms",
		"-consumer-opt", "lookupd_poll_interval,100ms")
	harness.Eventually(t, harness.Timeout, func() error { return harness.ReadLines(files).Has([]string{"first"}) })
	if code := archiver.Stop(t, syscall.SIGTERM); code != 0 {
		t.Errorf("exit code of nsq_to_file %d", code)
	}

	a := &harness.Nsqadmin{HTTP: harness.FreeAddress(t), Client: harness.NewHTTPClient()}
	t.Cleanup(a.Client.CloseIdleConnections)
	a.Process = harness.StartProcess(t, "nsqadmin", harness.Program("nsqadmin"), "-http-address", a.HTTP,
		"-lookupd-http-address", s.HTTP,
		"-http-client-tls-root-ca-file", s.file("ca.pem"), "-http-client-tls-cert", s.file("admin.pem"),
		"-http-client-tls-key", s.file("admin-key.pem"))
	harness.Eventually(t, harness.Timeout, func() error {
		return harness.Call(a.Client, http.MethodGet, "http://"+a.HTTP+"/ping", "", nil)
	})
	if err := a.Do(http.MethodPost, "/api/topics", `{"topic":"made","channel":"there"}`, nil); err != nil {
		t.Error(err)
	}
	var topics struct{ Topics []string }
	const want = "[events first made]"
	if err := ask(http.MethodGet, "/topics", &topics); err != nil || fmt.Sprint(topics.Topics) != want {
		t.Errorf("topics %v, %v", topics.Topics, err)
	}
}

// TestNsqdWithoutTheCA runs an nsqd that neither trusts the replica's CA nor is exempt. It cannot
// fetch a topic's channels, so the replica must create them, and log a warning.
func TestNsqdWithoutTheCA(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	s := startSecured(t, "-tls-exempt-nsqd=false")
	trusting := s.trusting(t)
	for _, path := range []string{"/topic/create?topic=events", "/channel/create?topic=events&channel=archive"} {
		if err := harness.Call(trusting, http.MethodPost, "http://"+s.HTTP+path, "", nil); err != nil {
			t.Fatal(err)
		}
	}
	n := harness.StartNsqd(t, s.Lookupd)
	awaitLookupds(t, n)
	harness.Eventually(t, harness.Timeout, func() error { return n.Publish("events", "first") })
	harness.Eventually(t, harness.Timeout, func() error { return n.HasChannels("events", "archive") })
	harness.Eventually(t, harness.Timeout, func() error {
		var status struct {
			Registry struct {
				Lacking int `json:"nsqds_without_channels"`
			} `json:"registry"`
		}
		if err := harness.Call(trusting, http.MethodGet, "http://"+s.HTTP+"/cluster/status", "", &status); err != nil {
			return err
		}
		if n := status.Registry.Lacking; n != 1 {
			return fmt.Errorf("the status counts %d nsqds", n)
		}
		return nil
	})
	// The log may lag behind the status.
	harness.Eventually(t, harness.Timeout, func() error {
		if log := s.Stderr.String(); strings.Count(log, "cannot fetch the channels") != 1 ||
			!strings.Contains(log, "SSL_CERT_FILE") || !strings.Contains(log, n.HTTP) {
			return errors.New("the replica has not logged exactly one warning with the fix")
		}
		return nil
	})
}

// TestTokensWithNSQ runs unmodified consumers that send a token in each supported way. The token
// must not appear in the replica's debug log.
func TestTokensWithNSQ(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	out, err := exec.Command(harness.Programs.Lookupctl, "token", "create", "consumer", "--may",
		"read", "-o", "json").Output()
	var made struct{ Token, Entry string }
	if err := errors.Join(err, json.Unmarshal(out, &made)); err != nil {
		t.Fatal(err)
	}
	logscan.Keep(made.Token)
	s := startSecured(t, "-auth-file", writeFile(t, made.Entry), "-log-level", "debug")
	n := harness.StartNsqd(t, s.Lookupd)
	harness.Eventually(t, harness.Timeout, func() error { return n.Publish("events", "first") })
	for channel, access := range map[string][]string{
		"header": {"-lookupd-http-address", s.HTTP, "-consumer-opt", "auth_secret," + made.Token},
		"query":  {"-lookupd-http-address", "https://" + s.HTTP + "/?access_token=" + made.Token},
	} {
		files := t.TempDir()
		harness.StartProcessEnv(t, s.env, "nsq_to_file", harness.Program("nsq_to_file"),
			append(access, "-topic", "events", "-channel", channel,
				"-output-dir", files, "-sync-interval", "100ms", "-consumer-opt", "lookupd_poll_interval,100ms")...)
		harness.Eventually(t, harness.Timeout, func() error {
			// Publish again, because only the first channel receives earlier messages.
			if err := n.Publish("events", channel); err != nil {
				return err
			}
			if harness.ReadLines(files).Includes(channel) != nil {
				return fmt.Errorf("no message has arrived on %s", channel)
			}
			return nil
		})
	}
	for _, query := range []string{"access_token=" + made.Token, "access%5Ftoken=" + made.Token,
		"access_token=" + made.Token + "%zz"} {
		// The token is read-only, so the request fails. Only its log line matters.
		_ = harness.Call(s.trusting(t), http.MethodPost, "https://"+s.HTTP+"/topic/create?topic=t&"+query, "", nil)
	}
	if !strings.Contains(s.Stderr.String(), "access_token=hidden") {
		t.Error("the requests are missing from the log")
	}
}

// TestCertificateIsRenewed checks that SIGHUP makes a replica serve a renewed certificate, and that
// it keeps serving if the new file is invalid.
func TestCertificateIsRenewed(t *testing.T) {
	t.Parallel()
	harness.SkipForNsqlookupd(t)
	s := startSecured(t)
	trusting := s.trusting(t)
	old := s.serial(t, trusting)
	if out, err := exec.Command(harness.Programs.Lookupctl, "tls", "renew", "--dir",
		s.dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if err := s.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, harness.Timeout, func() error {
		if s.serial(t, trusting) == old {
			return errors.New("the old certificate is in use")
		}
		return nil
	})
	if err := os.WriteFile(s.file("lookup1.pem"), []byte("broken"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	s.serial(t, trusting)
}

// serial opens a new connection, and returns the serial number of the replica's certificate.
func (s *secured) serial(t *testing.T, c *http.Client) string {
	t.Helper()
	c.CloseIdleConnections()
	resp, err := c.Get("https://" + s.HTTP + "/topics")
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	return resp.TLS.PeerCertificates[0].SerialNumber.String()
}

// awaitLookupds waits until an nsqd would ask its lookupds for a new topic's channels. It logs their peer info a
// moment before that, but announces a topic only afterwards.
func awaitLookupds(t *testing.T, n *harness.Nsqd) {
	t.Helper()
	harness.Eventually(t, harness.Timeout, func() error { return n.Post("/topic/create?topic=first", "") })
	harness.Eventually(t, harness.Timeout, func() error {
		log := n.Stderr.String()
		if !strings.Contains(log, "peer info") || !strings.Contains(log, "topic REGISTER first") {
			return errors.New("nsqd has not announced a topic to a lookupd yet")
		}
		return nil
	})
}
