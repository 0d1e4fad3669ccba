package pemfile

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/lib/files/textfile"
)

// File is the path and the content of a PEM file.
type File struct{ Path, Text string }

func Read(path string) (File, error) {
	text, err := textfile.Read(path, textfile.Large) // Bundles with revocation lists can be large.
	return File{path, text}, err
}

// Pool returns the usable certificates of the file as CAs.
func (f File) Pool() (*x509.CertPool, error) {
	all, err := Certificates(f.Text)
	if err != nil {
		return nil, fmt.Errorf("use CA file %s: %w", f.Path, err)
	}
	return PoolOf(all), nil
}

// PoolOf returns a pool of the given certificates.
func PoolOf(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}

// ReadPool returns the usable certificates of a file as CAs.
func ReadPool(path string) (*x509.CertPool, error) {
	f, err := Read(path)
	if err != nil {
		return nil, err
	}
	return f.Pool()
}

// Pair combines the certificates in the first file with the private key in the second. The two may
// be the same file.
func Pair(cert, key File) (tls.Certificate, error) {
	if _, err := Certificates(cert.Text); err != nil {
		return tls.Certificate{}, fmt.Errorf("use certificate %s: %w", cert.Path, err)
	}
	certText, certDamage := normalize(cert)
	keyText, keyDamage := normalize(key)
	pair, err := tls.X509KeyPair(certText, keyText)
	if err != nil {
		causes := slices.Concat([]string{err.Error()}, certDamage, keyDamage)
		return pair, fmt.Errorf("use certificate %s with key %s: %s", cert.Path, key.Path, summarize(causes))
	}
	return pair, nil
}

// normalize returns the intact blocks of a file in the form that crypto/tls reads, and describes the
// damaged ones.
func normalize(f File) (text []byte, damage []string) {
	found, damage := blocks(f.Text)
	for _, b := range found {
		text = append(text, pem.EncodeToMemory(b.Block)...)
	}
	for i := range damage {
		damage[i] = f.Path + ": " + damage[i]
	}
	return text, damage
}

// ReadPair reads a certificate file and a key file, and combines them with Pair.
func ReadPair(cert, key string) (tls.Certificate, error) {
	c, errCert := Read(cert)
	k, errKey := Read(key)
	if err := errors.Join(errCert, errKey); err != nil {
		return tls.Certificate{}, err
	}
	return Pair(c, k)
}

// Certificates returns the usable certificates in PEM data, which may also contain keys. It fails
// only if there are none.
func Certificates(text string) ([]*x509.Certificate, error) {
	all, skipped := parse(text)
	if len(all) == 0 {
		return nil, errors.New(summarize(slices.Insert(skipped, 0, "it has no certificate in PEM form")))
	}
	return all, nil
}

// Warning describes the parts of a certificate or CA file that cannot be used. The result is "" if
// there are none. It is also "" if the whole file is unusable, because Pool and Pair report that as
// an error. Warning reads only regular files, because opening a named pipe a second time would block.
func Warning(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}
	f, err := Read(path)
	if err != nil {
		return ""
	}
	all, skipped := parse(f.Text)
	if len(all) == 0 || len(skipped) == 0 {
		return ""
	}
	return fmt.Sprintf("%s is only partly usable: %s", path, summarize(skipped))
}

// parse returns the certificates in PEM data, and describes each block that is neither a
// certificate nor a key.
func parse(text string) (all []*x509.Certificate, skipped []string) {
	found, skipped := blocks(text)
	for _, b := range found {
		switch {
		case b.Type == certificate:
			if c, err := x509.ParseCertificate(b.Bytes); err != nil {
				skipped = append(skipped, fmt.Sprintf("%s: %v", b.name, err))
			} else {
				all = append(all, c)
			}
		case b.Type == "X509 CRL":
			skipped = append(skipped, b.name+" is ignored, because revocation is not checked")
		case !strings.HasSuffix(b.Type, "PRIVATE KEY") && !strings.HasSuffix(b.Type, "PARAMETERS"):
			skipped = append(skipped, b.name+" is neither a CERTIFICATE nor a key: remove or convert it")
		}
	}
	return all, skipped
}

// summarize joins the first few problems into one line.
func summarize(problems []string) string {
	const most = 5
	if len(problems) > most {
		return fmt.Sprintf("%s; and %d more", strings.Join(problems[:most], "; "), len(problems)-most)
	}
	return strings.Join(problems, "; ")
}

type block struct {
	*pem.Block
	// name identifies the block in errors, as in "block 2 (CERTIFICATE, line 21)".
	name string
}

const (
	begin       = "-----BEGIN"
	end         = "-----END"
	certificate = "CERTIFICATE"
)

// blocks returns the intact blocks in PEM data, and describes the damaged ones. A block may begin
// on the line where another ends, as happens when files without a final newline are concatenated.
func blocks(text string) (all []block, damage []string) {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		if lines[i] = strings.TrimSpace(line); strings.HasPrefix(lines[i], "#") {
			lines[i] = ""
		}
	}
	parts := strings.Split(strings.Join(lines, "\n"), begin)
	line := 1 + strings.Count(parts[0], "\n")
	if strings.Contains(parts[0], end) {
		damage = append(damage, "the beginning of its first block is missing")
	}
	for i, part := range parts[1:] {
		kind, _, _ := strings.Cut(part, "\n")
		// If the BEGIN line lacks its newline, key material follows on the same line. Cut that
		// material off so that it cannot appear in an error.
		kind, _, _ = strings.Cut(kind, "-")
		b := block{name: fmt.Sprintf("block %d (%s, line %d)", i+1, strings.TrimSpace(kind), line)}
		if b.Block, _ = pem.Decode([]byte(begin + part)); b.Block == nil {
			damage = append(damage, b.name+" is cut off or damaged")
		} else {
			all = append(all, b)
		}
		if strings.Count(part, end) > 1 {
			damage = append(damage, "the beginning of the block after "+b.name+" is missing")
		}
		line += strings.Count(part, "\n")
	}
	return all, damage
}
