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

	"github.com/raftlookupd/raftlookupd/e2e/logscan"
	"github.com/raftlookupd/raftlookupd/e2e/netlab"
	"github.com/raftlookupd/raftlookupd/internal/certs"
)

// secureFlags demand TLS and a token from clients, and TLS from other replicas. The files are in the replica's
// directory.
var secureFlags = []string{
	"-tls-cert", "server.pem", "-tls-key", "server-key.pem", "-tls-root-ca-file", "ca.pem",
	"-tls-required", "-auth-file", "auth.toml",
	"-cluster-tls", "require", "-cluster-tls-ca", "ca.pem", "-cluster-tls-cert", "peer.pem",
	"-cluster-tls-key", "peer-key.pem",
}

// Papers describe the certificates of the replicas, and what the replicas accept. There are two CAs, 0 and 1.
type Papers struct {
	Signer  int      // the CA that signs certificates
	Trusted []int    // CAs that the replicas trust
	Tokens  []string // of clients
	Expired string   // name of the replica whose certificate for other replicas has expired; "" for none
}

// Security has the secrets of a fleet whose replicas demand TLS and a token. Its clients always trust both CAs, because
// programs of NSQ read their CAs only when they start. Its methods may be called from any goroutine.
type Security struct {
	fleet *Fleet
	dir   string // files of clients
	cas   [2]authority
	roots *x509.CertPool // that clients trust

	mu     sync.Mutex // held while a replica gets its files and starts
	papers Papers
	token  string // that clients send
	former string // the previous token of the clients
	shown  map[*Replica]certificates
}

type authority struct {
	*certs.Authority
	pem []byte
}

// certificates are the newest ones of a replica.
type certificates struct{ server, peer certs.Pair }

// Secure makes the replicas demand TLS and tokens, and makes all clients use both. Call it before the first replica
// starts.
func (f *Fleet) Secure() error {
	s := &Security{
		fleet: f,
		dir:   filepath.Join(filepath.Dir(f.Replicas[0].Dir), "clients"),
		roots: x509.NewCertPool(),
		shown: map[*Replica]certificates{},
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
	s.papers = Papers{Trusted: []int{0}, Tokens: []string{NewToken()}}
	f.Security = s
	return errors.Join(os.WriteFile(s.caFile(), both, 0o644), s.Use(s.papers.Tokens[0]))
}

func (s *Security) caFile() string    { return filepath.Join(s.dir, "ca.pem") }
func (s *Security) tokenFile() string { return filepath.Join(s.dir, "token") }

// NewToken returns a token, and adds it to the secrets that no log may contain.
func NewToken() string {
	token := "rl_" + strings.ToLower(rand.Text())
	logscan.Keep(token)
	return token
}

// sharedKey matches the keys in a replica's keys.json.
var sharedKey = regexp.MustCompile(`"([A-Za-z0-9+/]{43}=)"`)

// KeepKeys adds the present keys of the replica to the secrets that no log may contain.
func (r *Replica) KeepKeys() {
	text, _ := os.ReadFile(filepath.Join(r.DataPath(), "keys.json")) // a new replica has none
	for _, key := range sharedKey.FindAllSubmatch(text, -1) {
		logscan.Keep(string(key[1]))
	}
}

// Use makes all clients send another token.
func (s *Security) Use(token string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.token, s.former = token, s.token
	return replaceFile(s.tokenFile(), []byte(token+"\n"))
}

// authorizer adds the current token to requests without one.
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

// equip writes all files of a replica, with new certificates for its present addresses. The caller holds mu.
func (s *Security) equip(r *Replica) error {
	signer, issued := s.cas[s.papers.Signer], time.Now()
	server, err := signer.Issue(certs.Leaf{Name: r.Name(), Hosts: []string{r.Name(), r.IP, r.PeerIP()}}, issued)
	if err != nil {
		return err
	}
	if s.papers.Expired == r.Name() {
		issued = issued.Add(-2 * certs.LeafValidity)
	}
	peer, err := signer.Issue(certs.Leaf{Name: r.Name(), Hosts: []string{certs.RoleOf("raftlookupd")}}, issued)
	if err != nil {
		return err
	}
	var trusted, auth bytes.Buffer
	for _, ca := range s.papers.Trusted {
		trusted.Write(s.cas[ca].pem)
	}
	for i, token := range s.papers.Tokens {
		fmt.Fprintf(&auth,
			"[[entry]]\nname = \"client %d\"\ntoken_sha256 = \"%x\"\nmay = [\"read\", \"write\", \"admin\", \"debug\"]\n", i, sha256.Sum256([]byte(token)))
	}
	fmt.Fprintf(&auth, "[[entry]]\nname = \"programs of NSQ\"\nnetwork = %q\nmay = [\"read\"]\n", netlab.Network)
	logscan.Keep(string(server.Key))
	logscan.Keep(string(peer.Key))
	s.shown[r] = certificates{server, peer}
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

// Papers returns the current papers.
func (s *Security) Papers() Papers {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.papers
}

// Reissue changes the papers, and writes the files of all replicas again.
func (s *Security) Reissue(change func(*Papers)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.papers)
	var errs []error
	for r := range s.shown {
		errs = append(errs, s.equip(r))
	}
	return errors.Join(errs...)
}

// SecretFiles returns the names of the files that each replica has in its directory.
func SecretFiles() []string {
	return slices.DeleteFunc(slices.Clone(secureFlags), func(s string) bool { return filepath.Ext(s) == "" })
}

// Spoil replaces one of SecretFiles of a replica by invalid text, until the next Reissue or start.
func (s *Security) Spoil(r *Replica, file string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return replaceFile(filepath.Join(r.Dir, file), []byte("[broken\n"))
}

// HangUp makes all replicas read their files again (SIGHUP). It leaves out replicas that do not answer, because SIGHUP
// may end a process that has just begun.
func (s *Security) HangUp(ctx context.Context) {
	for _, r := range s.equipped() {
		p := r.Process
		if _, err := r.Get(ctx, "/ping"); err == nil {
			_ = p.Signal(syscall.SIGHUP) // fails only if it has ended
		}
	}
}

// equipped returns all replicas that have ever been started.
func (s *Security) equipped() []*Replica {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []*Replica
	for r := range s.shown {
		all = append(all, r)
	}
	return all
}

// InForce returns nil if every running replica uses the current papers. The others read them when they start.
func (s *Security) InForce(ctx context.Context) error {
	papers := s.Papers()
	for _, r := range s.equipped() {
		if r.Process.HasExited() || !r.secured.Load() {
			continue
		}
		s.mu.Lock()
		given, former := s.shown[r], s.former
		s.mu.Unlock()
		if err := errors.Join(s.shows(ctx, r, replicaHTTP, given, given.server),
			s.shows(ctx, r, clusterPort, given, given.peer)); err != nil {
			return err
		}
		for _, token := range papers.Tokens {
			if err := s.accepts(ctx, r, token, true); err != nil {
				return err
			}
		}
		if former != "" && !slices.Contains(papers.Tokens, former) {
			if err := s.accepts(ctx, r, former, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// shows returns nil if a port of a replica presents a certificate.
func (s *Security) shows(ctx context.Context, r *Replica, port string, given certificates, want certs.Pair) error {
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
	// compared below
	conn := tls.Client(raw, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{own}})
	if err := conn.HandshakeContext(ctx); err != nil {
		return fmt.Errorf("port %s of %s: %w", port, r.Name(), err)
	}
	if block, _ := pem.Decode(want.Cert); !bytes.Equal(block.Bytes, conn.ConnectionState().PeerCertificates[0].Raw) {
		return fmt.Errorf("port %s of %s shows an old certificate", port, r.Name())
	}
	return nil
}

// accepts returns nil if a replica accepts a token, or refuses it, as wanted.
func (s *Security) accepts(ctx context.Context, r *Replica, token string, want bool) error {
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
	if is := resp.StatusCode != http.StatusUnauthorized; is != want {
		return fmt.Errorf("%s accepts a token: %v, and should: %v", r.Name(), is, want)
	}
	return nil
}

// trusting returns the command line for a program of NSQ that trusts the replicas' certificates.
func (f *Fleet) trusting(program string, args []string) (string, []string) {
	if f.Security == nil {
		return program, args
	}
	return "env", append([]string{"SSL_CERT_FILE=" + f.Security.caFile(), program}, args...)
}
