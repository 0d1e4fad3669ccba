package ctl

import (
	"archive/tar"
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
)

const (
	// bundleDir is the only directory in a bundle. Operators unpack bundles in /etc.
	bundleDir = "raftlookupd/"

	// serviceGroup is the group that the systemd unit runs with. This group must be able to read
	// the key.
	serviceGroup = "raftlookupd"
)

// The settings are appended to /etc/default/raftlookupd. They start with a newline because that file
// may not end with one.
const (
	acceptTLSSettings = `
# Accept TLS on every port, next to plain connections.
RAFTLOOKUPD_TLS_CERT=/etc/raftlookupd/replica.pem
RAFTLOOKUPD_TLS_KEY=/etc/raftlookupd/replica-key.pem
RAFTLOOKUPD_TLS_ROOT_CA_FILE=/etc/raftlookupd/ca.pem
RAFTLOOKUPD_CLUSTER_TLS=prefer
RAFTLOOKUPD_CLUSTER_TLS_CERT=/etc/raftlookupd/replica.pem
RAFTLOOKUPD_CLUSTER_TLS_KEY=/etc/raftlookupd/replica-key.pem
RAFTLOOKUPD_CLUSTER_TLS_CA=/etc/raftlookupd/ca.pem
RAFTLOOKUPD_CLUSTER_TLS_NAME=%s
RAFTLOOKUPD_TLS_EXEMPT_NSQD=auto
`
	requireTLSSettings = `
# Require TLS and check permissions. Later lines override earlier ones.
RAFTLOOKUPD_CLUSTER_TLS=require
RAFTLOOKUPD_TLS_REQUIRED=true
RAFTLOOKUPD_AUTH_FILE=/etc/raftlookupd/auth.toml
`
)

// exampleAuthFile is deliberately not named auth.toml in the bundle. Under that name, unpacking a
// renewed bundle would overwrite the permissions that are in use.
const exampleAuthFile = `# Everyone may read. nsqds need this, because they cannot authenticate.
[[entry]]
name = "anonymous"
may = ["read"]

# The holder of the certificate from "lookupctl tls init --client admin" may do everything.
[[entry]]
name = "operators"
certificate = "admin"
may = ["read", "write", "admin", "debug"]
`

type bundleFile struct {
	name    string
	content []byte
	// public marks a file that every user may read.
	public bool
}

// writeBundle packs what one replica's machine needs into dir/name.tar. The bundle never includes the
// CA's key.
func writeBundle(dir, name, cluster string, now time.Time) error {
	files := []bundleFile{
		{name: "accept-tls.env", content: fmt.Appendf(nil, acceptTLSSettings, cluster)},
		{name: "require-tls.env", content: []byte(requireTLSSettings)},
		{name: "auth.example.toml", content: []byte(exampleAuthFile)},
	}
	for _, pem := range []struct{ from, to string }{
		{from: caFile, to: "ca.pem"},
		{from: name + "-key.pem", to: "replica-key.pem"},
		{from: name + ".pem", to: "replica.pem"},
	} {
		content, err := os.ReadFile(filepath.Join(dir, pem.from))
		if err != nil {
			return fmt.Errorf("create bundle for %s: %w", name, err)
		}
		files = append(files, bundleFile{name: pem.to, content: content, public: pem.from == caFile})
	}
	archive, err := packBundle(files, now)
	if err != nil {
		return fmt.Errorf("create bundle for %s: %w", name, err)
	}
	return replaceFile(bundlePath(dir, name), archive, 0o600)
}

func bundlePath(dir, name string) string { return filepath.Join(dir, name+".tar") }

// packBundle returns a tar archive whose entries are owned by root and readable by the service's
// group. Other users can read only the public files, because an nsqd on the same machine may need the CA.
func packBundle(files []bundleFile, now time.Time) ([]byte, error) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	header := tar.Header{
		Typeflag: tar.TypeDir,
		Name:     bundleDir,
		Mode:     0o755,
		Uname:    "root",
		Gname:    serviceGroup,
		ModTime:  now.Truncate(time.Second), // Rounding up would make tar warn of a future time.
	}
	if err := w.WriteHeader(&header); err != nil {
		return nil, err
	}
	header.Typeflag = tar.TypeReg
	for _, f := range files {
		header.Mode = 0o640
		if f.public {
			header.Mode = 0o644
		}
		header.Name = bundleDir + f.name
		header.Size = int64(len(f.content))
		if err := w.WriteHeader(&header); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.content); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return archive.Bytes(), nil
}

// clusterOf returns the -cluster-tls-name that a certificate was issued for, or false if it is not
// a replica certificate. "tls init" lists the DNS name replica.CLUSTER directly after localhost.
// That position distinguishes the name from an ordinary hostname such as replica.example.com.
func clusterOf(leaf certs.Leaf) (string, bool) {
	if leaf.ServerOnly {
		return "", false
	}
	for _, host := range leaf.Hosts[slices.Index(leaf.Hosts, "localhost")+1:] {
		if cluster, ok := strings.CutPrefix(host, certs.RoleOf("")); ok {
			return cluster, true
		}
	}
	return "", false
}
