package doctor

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/httpapi/networks"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/files/textfile"
)

// checkFiles checks the certificates, the gossip keys, the auth file and the networks file.
func (m machine) checkFiles() (found []Finding) {
	errs, expiring := Files(m.Config)
	for _, err := range errs {
		found = append(found, Finding{
			Severity: api.Problem,
			What:     "a configured file is unusable: " + err.Error(),
			Why:      "the replica cannot start",
			Do:       "repair the file; if it is a certificate, examine it with: `lookupctl tls inspect FILE`",
		})
	}
	return append(found, expiring...)
}

// Files loads the files that a configuration names, as a starting replica does. The results are the
// errors that would prevent the start, and findings about certificates that are due for renewal.
func Files(m config.Config) (errs []error, expiring []Finding) {
	now := time.Now()
	bad := func(flag string, err error) { errs = append(errs, fmt.Errorf("%w (%s)", err, m.Place(flag))) }
	if c := m.Security; c.Cert != "" {
		if s, err := certs.NewServer(certs.Files{Cert: c.Cert, Key: c.Key, CA: c.CA},
			tls.NoClientCert, tls.VersionTLS12); err != nil {
			bad("tls-cert", err)
		} else {
			expiring = append(expiring,
				checkExpiry(now, s.Leaf().NotBefore, s.Leaf().NotAfter, c.Cert)...)
		}
	}
	if c := m.ClusterTLS; c.Cert != "" {
		if p, err := certs.NewPeers(certs.Files{Cert: c.Cert, Key: c.Key, CA: c.CA}, c.Name); err != nil {
			bad("cluster-tls-cert", err)
		} else {
			expiring = append(expiring,
				checkExpiry(now, p.Leaf().NotBefore, p.Leaf().NotAfter, c.Cert)...)
		}
	}
	if m.Security.AuthFile != "" {
		if _, err := auth.Open(m.Security.AuthFile); err != nil {
			bad("auth-file", err)
		}
	}
	if m.Security.NetworksFile != "" {
		if _, err := networks.Open(m.Security.NetworksFile); err != nil {
			bad("networks-file", err)
		}
	}
	if m.ClusterTLS.GossipKeys != "" {
		if _, err := readGossipKeys(m.ClusterTLS.GossipKeys); err != nil {
			bad("gossip-key-file", err)
		}
	}
	return errs, expiring
}

// readGossipKeys returns the keys in a file, or an error if any of them is invalid. The error never
// contains a key.
func readGossipKeys(path string) (keys [][]byte, err error) {
	text, err := textfile.Read(path, textfile.Limit)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(text, "\n") {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		if !config.IsGossipKey(line) {
			return nil, fmt.Errorf("%s, line %d: not a gossip key: must be 16, 24 or 32 bytes in base64",
				path, i+1)
		}
		key, _ := base64.StdEncoding.DecodeString(line) // IsGossipKey has checked the encoding.
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s contains no gossip key", path)
	}
	return keys, nil
}
