package simulation_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

// tlsFlags returns the flags that make r1, r2 and r3 require TLS from each other and from HTTP clients.
func tlsFlags(w *simulation.World) (flags []string, files certs.Files) {
	ca := certstest.New(w.T, "ca")
	files = ca.Replica(w.T)
	certstest.Write(w.T, files, ca.Issue(w.T, time.Now(), certs.RoleOf(certstest.Cluster), "r1", "r2", "r3"), nil)
	return append(clusterTLSFlagsFor(api.TLSRequire, files),
		"-tls-required=true",
		"-tls-cert="+files.Cert,
		"-tls-key="+files.Key,
	), files
}

func TestClusterWithTLSAndTokens(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		authFile := filepath.Join(w.TempDir(), "auth.toml")
		allow := func(token string) {
			const entry = "[[entry]]\nname = 'operator'\ntoken_sha256 = '%x'\nmay = ['read', 'write', 'admin']\n"
			w.Must(os.WriteFile(authFile, fmt.Appendf(nil, entry, sha256.Sum256([]byte(token))), 0o600))
		}
		allow("first")
		flags, files := tlsFlags(w)
		trust, err := certs.Files{CA: files.CA}.Client()
		w.Must(err)
		c := w.AddCluster("r", 3, append(flags, "-auth-file="+authFile)...)
		for _, r := range c {
			r.TLS = trust
			r.Token = "first"
			w.Must(r.Start())
		}
		w.Await("the cluster forms", c.Healthy)

		c.AwaitLeader().PowerCut()
		leader := c.AwaitLeader()
		w.Must(leader.Post("/topic/create?topic=orders"))

		allow("second")
		leader.Reload()
		w.Settle()
		if err := leader.Post("/topic/create?topic=payments"); err == nil {
			w.Errorf("the old token is still accepted after the reload")
		}
	})
}

func TestReplicaThatMissedARevocationIsReported(t *testing.T) {
	t.Parallel()
	simulation.Run(t, 1, func(w *simulation.World) {
		const anonymous = "[[entry]]\nname = 'anonymous'\nmay = ['read', 'write', 'admin']\n"
		revoked := fmt.Sprintf("[[entry]]\nname = 'ci'\ntoken_sha256 = '%x'\nmay = ['write']\n", sha256.Sum256(nil))
		current, stale := filepath.Join(w.TempDir(), "auth.toml"), filepath.Join(w.TempDir(), "auth.toml")
		w.Must(os.WriteFile(current, []byte(anonymous), 0o600))
		w.Must(os.WriteFile(stale, []byte(anonymous+revoked), 0o600))
		c := w.AddCluster("r", 3, "-cluster-tls=off")
		w.Must(errors.Join(c[0].Start("-auth-file="+current), c[1].Start("-auth-file="+current), c[2].Start()))
		awaitFindings := func(want string) {
			for _, r := range c {
				w.Await(r.Name()+" reports "+want, func() error {
					s, err := r.Status()
					var got string
					for _, f := range s.Findings {
						got += fmt.Sprint(f.Severity, " ", f.Kind, f.Where)
					}
					if err == nil && (got != want || s.Voting.MayFail != 1) {
						err = fmt.Errorf("it reports %q, and %d voters may fail", got, s.Voting.MayFail)
					}
					return err
				})
			}
		}
		awaitFindings("warning different_auth[r3]")

		w.Must(errors.Join(c[2].Stop(), c[2].Start("-auth-file="+stale)))
		awaitFindings("warning different_auth[r3]")
		for _, r := range c {
			mustLookupctl(w, r, "can-restart "+r.Name())
		}
		file, err := auth.Open(stale)
		w.Must(err)
		for _, path := range []string{"/cluster/status", "/metrics"} {
			r, err := c[2].Get(path)
			w.Must(errors.Join(err, r.Err()))
			if bytes.Contains(r.Body, []byte(file.Checksum()[:8])) {
				w.Errorf("%s reveals the checksum", path)
			}
		}

		w.Must(os.WriteFile(stale, []byte("# copied by hand\r\n"+anonymous), 0o600))
		awaitFindings("")
	})
}
