package upgrade

import (
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
	"github.com/raftlookupd/raftlookupd/e2e/internal/releases"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/testkit/subprocess"
)

// corpusStart is one way to start raftlookupd. testdata/corpus/starts.toml explains the fields.
type corpusStart struct {
	Args  []string
	Env   []string
	Files map[string]string
	TLS   bool
}

// startOutcome is how a started program treats a client that has neither TLS nor a token.
type startOutcome string

const (
	outcomeRejected   startOutcome = "rejects the settings"
	outcomeOpen       startOutcome = "serves everyone"
	outcomeRedirects  startOutcome = "redirects to HTTPS"
	outcomeNeedsToken startOutcome = "requires a token"
)

const corpusAuthFile = "[[entry]]\nname = 'admin'\ncertificate = 'admin'\nmay = ['read']\n"

func readCorpus(t *testing.T, name string, into any) {
	t.Helper()
	meta, err := toml.DecodeFile(filepath.Join("testdata", "corpus", name), into)
	if err != nil || len(meta.Undecoded()) > 0 {
		t.Fatalf("%s: %v, unknown keys %v", name, err, meta.Undecoded())
	}
}

// TestCorpusOfStarts starts the releases and this version with the same command lines, environment
// variables and files. The corpus records no expected results, because the releases themselves are
// the reference.
func TestCorpusOfStarts(t *testing.T) {
	harness.SkipForNsqlookupd(t)
	t.Parallel()
	var corpus struct{ Accepted, Protection, Corrected map[string]corpusStart }
	readCorpus(t, "starts.toml", &corpus)
	pems := corpusPEMs(t)

	for name, c := range corpus.Accepted {
		t.Run("accepted/"+name, func(t *testing.T) {
			tag, want := c.newestRelease(t, pems, releases.All(), true)
			if got, log := c.run(t, pems, harness.Programs.Raftlookupd); got != want {
				t.Errorf("%s %s, but this version %s:\n%s", tag, want, got, log)
			}
		})
	}
	for name, c := range corpus.Protection {
		t.Run("protection/"+name, func(t *testing.T) {
			// The first release has no security settings and rejects every such case, so it is left
			// out.
			tag, _ := c.newestRelease(t, pems, mixableReleases, false)
			if got, log := c.run(t, pems, harness.Programs.Raftlookupd); got == outcomeOpen {
				t.Errorf("%s rejects it, but this version %s:\n%s", tag, got, log)
			}
		})
	}
	for name, c := range corpus.Corrected {
		t.Run("corrected/"+name, func(t *testing.T) {
			c.newestRelease(t, pems, releases.All(), true)
			if got, _ := c.run(t, pems, harness.Programs.Raftlookupd); got != outcomeRejected {
				t.Errorf("this version %s: move the case to [accepted]", got)
			}
		})
	}
}

// newestRelease returns the newest release that starts (or, if starts is false, fails to) and its
// outcome. Where releases disagree the newest counts, so older ones need not run. If there is no
// such release, the case tests nothing and fails.
func (c corpusStart) newestRelease(
	t *testing.T, pems *strings.Replacer, tags []string, starts bool,
) (string, startOutcome) {
	t.Helper()
	var seen []string
	for _, tag := range slices.Backward(tags) {
		outcome, log := c.run(t, pems, harness.Release(t, tag))
		if (outcome != outcomeRejected) == starts {
			return tag, outcome
		}
		seen = append(seen, fmt.Sprintf("%s %s:\n%s", tag, outcome, log))
	}
	t.Fatalf("no release behaves as the case claims:\n%s", strings.Join(seen, "\n"))
	return "", ""
}

// run starts bin with this case, and returns the outcome and the tail of its log.
func (c corpusStart) run(t *testing.T, pems *strings.Replacer, bin string) (startOutcome, string) {
	t.Helper()
	const anyPort = "127.0.0.1:0"
	address := harness.FreeAddress(t)
	cmd := exec.Command(bin, "-http-address", address, "-tcp-address", anyPort, "-cluster-address", anyPort,
		"-gossip-address", anyPort, "-broadcast-address", "127.0.0.1")
	if c.TLS {
		cmd.Args = append(cmd.Args, "-tls-cert=cert.pem", "-tls-key=key.pem", "-tls-root-ca-file=ca.pem")
	}
	if _, ok := c.Files["c.toml"]; ok {
		cmd.Args = append(cmd.Args, "-config=c.toml")
	}
	cmd.Args = append(cmd.Args, c.Args...)
	cmd.Env = append(subprocess.Environ(), c.Env...)
	cmd.Dir = c.writeFiles(t, pems)
	var log harness.Output
	cmd.Stderr = &log
	p, err := subprocess.Start("raftlookupd", cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()

	client := harness.NewHTTPClient()
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	defer client.CloseIdleConnections()
	outcome := outcomeRejected
	harness.Eventually(t, harness.Timeout, func() error {
		if p.HasExited() {
			return nil
		}
		// /info requires read permission but no leader.
		resp, err := client.Get("http://" + address + "/info")
		if err != nil {
			return err
		}
		resp.Body.Close()
		switch resp.StatusCode {
		case http.StatusPermanentRedirect:
			outcome = outcomeRedirects
		case http.StatusUnauthorized:
			outcome = outcomeNeedsToken
		default:
			outcome = outcomeOpen
		}
		return nil
	})
	return outcome, log.Tail()
}

// writeFiles writes the case's files to a new directory and returns it.
func (c corpusStart) writeFiles(t *testing.T, pems *strings.Replacer) string {
	t.Helper()
	files := map[string]string{
		"ca.pem":    "{ca}",
		"cert.pem":  "{cert}",
		"key.pem":   "{key}",
		"auth.toml": corpusAuthFile,
	}
	maps.Copy(files, c.Files)
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(pems.Replace(text)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// corpusPEMs returns a replacer for the certificate placeholders in the corpus's files.
func corpusPEMs(t *testing.T) *strings.Replacer {
	t.Helper()
	ca, root, err := certs.NewAuthority("ca", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := ca.Issue(certs.Leaf{Name: "r1", Hosts: []string{"127.0.0.1"}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	opaque := func(kind string) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte("opaque")}))
	}
	return strings.NewReplacer(
		"{ca}", string(root.Cert),
		"{cert}", string(leaf.Cert),
		"{key}", string(leaf.Key),
		"{trusted}", strings.ReplaceAll(string(root.Cert), " CERTIFICATE", " TRUSTED CERTIFICATE"),
		"{crl}", opaque("X509 CRL"),
		"{unparsable}", opaque("CERTIFICATE"),
	)
}
