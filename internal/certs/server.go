package certs

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/raftlookupd/raftlookupd/internal/files/pemfile"
)

// Files names PEM files.
type Files struct {
	Cert string // the certificate, and the intermediate ones that others need to check it
	Key  string // of Cert
	CA   string // certificates that those of the other side are checked against; "" for none
}

// Warnings describes the parts of the certificate and CA files that cannot be used.
func (f Files) Warnings() []string {
	var warnings []string
	for _, path := range slices.Compact([]string{f.Cert, f.CA}) {
		if warning := pemfile.Warning(path); warning != "" {
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// Server holds the TLS settings of a listener. Its methods may be called from any goroutine.
type Server struct {
	files      Files
	clientAuth tls.ClientAuthType
	minVersion uint16

	reloading sync.Mutex
	sum       [sha256.Size]byte // of the files that current was made from
	current   atomic.Pointer[tls.Config]
}

// NewServer reads the files of a listener. minVersion is one of crypto/tls, such as tls.VersionTLS12.
func NewServer(files Files, clientAuth tls.ClientAuthType, minVersion uint16) (*Server, error) {
	s := &Server{files: files, clientAuth: clientAuth, minVersion: minVersion}
	_, err := s.Reload()
	return s, err
}

// Config returns a configuration for tls.Server. Each handshake uses the files as they were read last.
func (s *Server) Config() *tls.Config {
	return &tls.Config{
		MinVersion: s.minVersion,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return s.current.Load(), nil
		},
	}
}

// Reload reads the files again and reports whether they have changed. After an error the settings
// of before stay in use.
func (s *Server) Reload() (changed bool, err error) {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	l, err := s.files.load(s.sum)
	if l == nil {
		return false, err
	}
	s.sum = l.sum
	s.current.Store(&tls.Config{
		MinVersion:   s.minVersion,
		ClientAuth:   s.clientAuth,
		Certificates: []tls.Certificate{l.pair},
		ClientCAs:    l.roots,
	})
	return true, nil
}

// Leaf returns the certificate that the listener shows.
func (s *Server) Leaf() *x509.Certificate { return s.current.Load().Certificates[0].Leaf }

// CAFile returns the first of the files whose CAs make a client trust the certificate, as an
// absolute path. It returns "" if the CAs of the system do, and if none of the files does.
func (s *Server) CAFile(files ...string) string {
	pair := s.current.Load().Certificates[0]
	with := x509.VerifyOptions{Intermediates: x509.NewCertPool()}
	for _, der := range pair.Certificate[1:] {
		if c, err := x509.ParseCertificate(der); err == nil {
			with.Intermediates.AddCert(c)
		}
	}
	if _, err := pair.Leaf.Verify(with); err == nil {
		return ""
	}
	for _, file := range files {
		if file == "" {
			continue
		}
		var err error
		if with.Roots, err = pemfile.ReadPool(file); err != nil {
			continue // Reload tells of it
		}
		if _, err = pair.Leaf.Verify(with); err != nil {
			continue
		}
		if path, err := filepath.Abs(file); err == nil {
			return path
		}
	}
	return ""
}

// loaded is what Files have.
type loaded struct {
	pair  tls.Certificate
	roots *x509.CertPool    // nil without a CA file
	sum   [sha256.Size]byte // of the files
}

// load reads and parses the files. It returns nil if their checksum is still the former one, and after an error.
func (f Files) load(former [sha256.Size]byte) (*loaded, error) {
	c, sum, err := f.read()
	if err != nil || sum == former {
		return nil, err
	}
	l := &loaded{sum: sum}
	if l.pair, err = pemfile.Pair(c.cert, c.key); err != nil {
		return nil, err
	}
	if f.CA != "" {
		if l.roots, err = c.ca.Pool(); err != nil {
			return nil, err
		}
	}
	return l, nil
}

type contents struct{ cert, key, ca pemfile.File }

// read returns the contents of the files, and a checksum of all of them.
func (f Files) read() (c contents, sum [sha256.Size]byte, err error) {
	hash := sha256.New()
	var errs []error
	for _, file := range []struct {
		path string
		to   *pemfile.File
	}{{f.Cert, &c.cert}, {f.Key, &c.key}, {f.CA, &c.ca}} {
		if file.path == "" {
			continue
		}
		read, err := pemfile.Read(file.path)
		errs = append(errs, err)
		*file.to = read
		_, _ = fmt.Fprintf(hash, "%d\n%s", len(read.Text), read.Text) // a hash accepts everything
	}
	return c, [sha256.Size]byte(hash.Sum(nil)), errors.Join(errs...)
}
