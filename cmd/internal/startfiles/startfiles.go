// Package startfiles loads the files that a configuration names. The daemon starts with the result, and
// its restart check and lookupctl doctor use the same code to predict whether a start would fail.
package startfiles

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"

	"github.com/raftlookupd/raftlookupd/httpapi/networks"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/keyfile"
)

// Files holds the loaded files. A field is nil if its file is not configured or is unusable.
type Files struct {
	ClusterTLS *certs.Peers
	ClientTLS  *certs.Server
	Auth       *auth.File
	Networks   *networks.File
}

// Load reads the certificates, the auth file and the networks file, and checks the gossip keys. It
// returns an error for each that is unusable.
func Load(cfg config.Config) (files Files, errs []error) {
	usable := func(flag string, err error) bool {
		if err != nil {
			errs = append(errs, fmt.Errorf("%w (%s)", err, cfg.Place(flag)))
		}
		return err == nil
	}
	if c := cfg.ClusterTLS; c.Mode.Enabled() {
		paths := certs.Files{Cert: c.Cert, Key: c.Key, CA: c.CA}
		loaded, err := certs.NewPeers(paths, c.Name)
		if usable(flagAtFault(err, paths, "cluster-tls-cert", "cluster-tls-key", "cluster-tls-ca"), err) {
			files.ClusterTLS = loaded
		}
	}
	if c := cfg.Security; c.Cert != "" {
		loaded, err := certs.NewServer(ClientTLS(c), clientAuth(c), minVersion(c.MinVersion))
		if usable(flagAtFault(err, ClientTLS(c), "tls-cert", "tls-key", "tls-root-ca-file"), err) {
			files.ClientTLS = loaded
		}
	}
	if path := cfg.Security.AuthFile; path != "" {
		loaded, err := auth.Open(path)
		if usable("auth-file", err) {
			files.Auth = loaded
		}
	}
	if path := cfg.Security.NetworksFile; path != "" {
		loaded, err := networks.Open(path)
		if usable("networks-file", err) {
			files.Networks = loaded
		}
	}
	_, err := keyfile.Read(cfg.ClusterTLS.GossipKeys)
	usable("gossip-key-file", err)
	return files, errs
}

// flagAtFault returns the flag of the file that an error is about, or else that of the certificate.
func flagAtFault(err error, paths certs.Files, certFlag, keyFlag, caFlag string) string {
	switch failed, ok := errors.AsType[*fs.PathError](err); {
	case !ok || failed.Path == paths.Cert:
		return certFlag
	case failed.Path == paths.Key:
		return keyFlag
	}
	return caFlag
}

// ClientTLS returns the TLS files of the TCP and HTTP ports. The daemon also uses them when it calls
// nsqds.
func ClientTLS(c config.Security) certs.Files { return certs.Files{Cert: c.Cert, Key: c.Key, CA: c.CA} }

// clientAuth translates -tls-client-auth-policy into a policy of crypto/tls.
func clientAuth(c config.Security) tls.ClientAuthType {
	switch {
	case c.ClientAuth == "require-verify":
		return tls.RequireAndVerifyClientCert
	case c.ClientAuth == "require" && c.CA == "":
		return tls.RequireAnyClientCert
	case c.ClientAuth == "require":
		return tls.RequireAndVerifyClientCert // With a CA configured, client certificates must be verified.
	case c.CA != "":
		return tls.VerifyClientCertIfGiven
	case c.ClientAuth == "request":
		return tls.RequestClientCert
	}
	return tls.NoClientCert
}

func minVersion(name string) uint16 {
	return map[string]uint16{
		"tls1.0": tls.VersionTLS10,
		"tls1.1": tls.VersionTLS11,
		"tls1.2": tls.VersionTLS12,
		"tls1.3": tls.VersionTLS13,
	}[name]
}
