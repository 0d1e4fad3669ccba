package fleet

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/raftlookupd/raftlookupd/e2e/internal/logscan"
	"github.com/raftlookupd/raftlookupd/e2e/internal/netlab"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// secureFlags require TLS and a token from clients, and mutual TLS from other replicas. The files
// are in the replica's working directory.
var secureFlags = []string{
	"-tls-cert", "server.pem", "-tls-key", "server-key.pem", "-tls-root-ca-file", "ca.pem",
	"-tls-required", "-auth-file", "auth.toml",
	"-cluster-tls", "require", "-cluster-tls-ca", "ca.pem", "-cluster-tls-cert", "peer.pem",
	"-cluster-tls-key", "peer-key.pem",
}

// Credentials describes which certificates the replicas present, and which CAs and tokens they
// accept. There are two CAs, numbered 0 and 1.
type Credentials struct {
	// Signer is the CA that signs the certificates.
	Signer int
	// Trusted holds the CAs that the replicas trust.
	Trusted []int
	// Tokens holds the client tokens that the replicas accept.
	Tokens []string
	// Expired is the replica whose peer certificate has expired, if any.
	Expired string
}

// Security holds the secrets of a fleet whose replicas require TLS and a token. Clients always
// trust both CAs, because NSQ's programs read their CAs only at startup. A Security is safe for
// concurrent use.
type Security struct {
	fleet *Fleet
	// dir holds the clients' files.
	dir string
	cas [2]authority
	// roots holds the CAs that clients trust.
	roots *x509.CertPool

	// mu is held while a replica's files are being written and while the replica is being started.
	mu          sync.Mutex
	credentials Credentials
	// token is the token that clients send.
	token string
	// previousToken is the token that clients sent before the current one.
	previousToken string
	issued        map[*Replica]certificates
}

type authority struct {
	*certs.Authority
	pem []byte
}

// certificates holds the certificates that were most recently issued to one replica.
type certificates struct{ server, peer certs.Pair }

// Secure makes the replicas require TLS and tokens, and configures all clients to match. Call it
// before the first replica starts.
func (f *Fleet) Secure() error {
	s := &Security{
		fleet:  f,
		dir:    filepath.Join(filepath.Dir(f.Replicas[0].Dir), "clients"),
		roots:  x509.NewCertPool(),
		issued: map[*Replica]certificates{},
	}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return err
	}
	var both []byte
	for i := range s.cas {
		ca, pair, err := certs.NewAuthority(fmt.Sprint("CA ", i), time.Now())
		if err != nil {
			return err
		}
		s.cas[i] = authority{ca, pair.Cert}
		both = append(both, pair.Cert...)
	}
	s.roots.AppendCertsFromPEM(both)
	for _, client := range []*http.Client{f.client, f.patient} {
		t := client.Transport.(*http.Transport)
		t.TLSClientConfig = &tls.Config{RootCAs: s.roots}
		client.Transport = authorizer{t, s}
	}
	s.credentials = Credentials{Trusted: []int{0}, Tokens: []string{NewToken()}}
	f.Security = s
	return errors.Join(os.WriteFile(s.caFile(), both, 0o644), s.Use(s.credentials.Tokens[0]))
}

func (s *Security) caFile() string    { return filepath.Join(s.dir, "ca.pem") }
func (s *Security) tokenFile() string { return filepath.Join(s.dir, "token") }

// NewToken returns a random token, and tells the logscan package that the token is a secret.
func NewToken() string {
	token := "rl_" + strings.ToLower(rand.Text())
	logscan.Keep(token)
	return token
}

// sharedKey matches the keys in a replica's keys.json.
var sharedKey = regexp.MustCompile(`"([A-Za-z0-9+/]{43}=)"`)

// KeepKeys tells the logscan package that the replica's current shared keys are secrets.
func (r *Replica) KeepKeys() {
	// Ignore the error, because a new replica has no keys yet.
	text, _ := os.ReadFile(filepath.Join(r.DataPath(), "keys.json"))
	for _, key := range sharedKey.FindAllSubmatch(text, -1) {
		logscan.Keep(string(key[1]))
	}
}

// Use makes all clients send token from now on.
func (s *Security) Use(token string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.token, s.previousToken = token, s.token
	return replaceFile(s.tokenFile(), []byte(token+"\n"))
}

// authorizer adds the current token to HTTPS requests that do not already carry a token.
type authorizer struct {
	*http.Transport
	security *Security
}

// RoundTrip implements http.RoundTripper.
func (a authorizer) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme == "https" && r.Header.Get("Authorization") == "" {
		a.security.mu.Lock()
		token := a.security.token
		a.security.mu.Unlock()
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+token)
	}
	return a.Transport.RoundTrip(r)
}

// writeFiles writes all of a replica's security files, with new certificates for its current
// addresses. The caller must hold mu.
func (s *Security) writeFiles(r *Replica) error {
	signer, issued := s.cas[s.credentials.Signer], time.Now()
	server, err := signer.Issue(certs.Leaf{Name: r.Name(), Hosts: []string{r.Name(), r.IP, r.PeerIP()}}, issued)
	if err != nil {
		return err
	}
	if s.credentials.Expired == r.Name() {
		issued = issued.Add(-2 * certs.LeafValidity)
	}
	peer, err := signer.Issue(certs.Leaf{Name: r.Name(), Hosts: []string{certs.RoleOf("raftlookupd")}}, issued)
	if err != nil {
		return err
	}
	var trusted, auth bytes.Buffer
	for _, ca := range s.credentials.Trusted {
		trusted.Write(s.cas[ca].pem)
	}
	for i, token := range s.credentials.Tokens {
		fmt.Fprintf(&auth,
			"[[entry]]\nname = \"client %d\"\ntoken_sha256 = \"%x\"\n"+
				"may = [\"read\", \"write\", \"admin\", \"debug\"]\n",
			i, sha256.Sum256([]byte(token)))
	}
	fmt.Fprintf(&auth, "[[entry]]\nname = \"programs of NSQ\"\nnetwork = %q\nmay = [\"read\"]\n", netlab.Network)
	logscan.Keep(string(server.Key))
	logscan.Keep(string(peer.Key))
	s.issued[r] = certificates{server, peer}
	return errors.Join(
		replaceFile(filepath.Join(r.Dir, "ca.pem"), trusted.Bytes()),
		replaceFile(filepath.Join(r.Dir, "server-key.pem"), server.Key),
		replaceFile(filepath.Join(r.Dir, "server.pem"), server.Cert),
		replaceFile(filepath.Join(r.Dir, "peer-key.pem"), peer.Key),
		replaceFile(filepath.Join(r.Dir, "peer.pem"), peer.Cert),
		replaceFile(filepath.Join(r.Dir, "auth.toml"), auth.Bytes()))
}

func replaceFile(path string, text []byte) error {
	if err := os.WriteFile(path+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// Credentials returns the current credentials.
func (s *Security) Credentials() Credentials {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.credentials
}

// Reissue applies the given function to the credentials and rewrites the files of all replicas.
func (s *Security) Reissue(change func(*Credentials)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.credentials)
	var errs []error
	for r := range s.issued {
		errs = append(errs, s.writeFiles(r))
	}
	return errors.Join(errs...)
}

// SecretFiles returns the names of the security files in each replica's directory.
func SecretFiles() []string {
	return slices.DeleteFunc(slices.Clone(secureFlags), func(s string) bool { return filepath.Ext(s) == "" })
}

// Corrupt overwrites one of a replica's SecretFiles with invalid content, until the next Reissue or
// start.
func (s *Security) Corrupt(r *Replica, file string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return replaceFile(filepath.Join(r.Dir, file), []byte("[broken\n"))
}

// Reload sends SIGHUP to make the replicas reread their files. Reload skips replicas that do not
// respond, because SIGHUP can kill a process that is still starting.
func (s *Security) Reload(ctx context.Context) {
	for _, r := range s.equipped() {
		p := r.Process
		if _, err := r.Get(ctx, "/ping"); err == nil {
			// Signal fails only if the process has exited.
			_ = p.Signal(syscall.SIGHUP)
		}
	}
}

// equipped returns every replica that has been started with security files.
func (s *Security) equipped() []*Replica {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*Replica
	for r := range s.issued {
		all = append(all, r)
	}
	return all
}

// InForce checks that every running replica uses the current credentials. Stopped replicas will
// read the credentials when they start.
func (s *Security) InForce(ctx context.Context) error {
	credentials := s.Credentials()
	for _, r := range s.equipped() {
		if r.Process.HasExited() || !r.secured.Load() {
			continue
		}
		s.mu.Lock()
		given, former := s.issued[r], s.previousToken
		s.mu.Unlock()
		if err := errors.Join(s.presents(ctx, r, replicaHTTP, given, given.server),
			s.presents(ctx, r, clusterPort, given, given.peer)); err != nil {
			return err
		}
		for _, token := range credentials.Tokens {
			if err := s.accepts(ctx, r, token, true); err != nil {
				return err
			}
		}
		if former != "" && !slices.Contains(credentials.Tokens, former) {
			if err := s.accepts(ctx, r, former, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// presents checks that a replica's port presents the wanted certificate.
func (s *Security) presents(ctx context.Context, r *Replica, port string, given certificates, want certs.Pair) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	own, err := tls.X509KeyPair(given.peer.Cert, given.peer.Key)
	if err != nil {
		return err
	}
	raw, err := s.fleet.Lab.Dial(ctx, "tcp", r.IP+":"+port)
	if err != nil {
		return err
	}
	defer raw.Close()
	// Verification is skipped because the certificate is compared directly below.
	conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{own}})
	if err := conn.HandshakeContext(ctx); err != nil {
		return fmt.Errorf("port %s of %s: %w", port, r.Name(), err)
	}
	if block, _ := pem.Decode(want.Cert); !bytes.Equal(block.Bytes, conn.ConnectionState().PeerCertificates[0].Raw) {
		return fmt.Errorf("port %s of %s presents an old certificate", port, r.Name())
	}
	return nil
}

// accepts checks whether a replica accepts the token. wantAccepted is the expected outcome.
func (s *Security) accepts(ctx context.Context, r *Replica, token string, wantAccepted bool) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.url()+"/topics", nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := s.fleet.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if is := resp.StatusCode != http.StatusUnauthorized; is != wantAccepted {
		return fmt.Errorf("%s accepts a token: %v, want %v", r.Name(), is, wantAccepted)
	}
	return nil
}

// withCATrust wraps the command line of an NSQ program so that the program trusts the replicas'
// CAs.
func (f *Fleet) withCATrust(program string, args []string) (string, []string) {
	if f.Security == nil {
		return program, args
	}
	return "env", append([]string{"SSL_CERT_FILE=" + f.Security.caFile(), program}, args...)
}
