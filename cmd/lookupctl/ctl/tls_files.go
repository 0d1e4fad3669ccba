package ctl

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/lib/files/pemfile"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// These are the names of the CA's files in the certificate directory.
const (
	caFile    = "ca.pem"
	caKeyFile = "ca-key.pem"
)

func readAuthority(dir string) (*certs.Authority, error) {
	cert, err := pemfile.Read(filepath.Join(dir, caFile))
	if err != nil {
		return nil, err
	}
	key, err := pemfile.Read(filepath.Join(dir, caKeyFile))
	if err != nil {
		return nil, err
	}
	ca, err := certs.ReadAuthority(certs.Pair{Cert: []byte(cert.Text), Key: []byte(key.Text)})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, caFile), err)
	}
	return ca, nil
}

var errIsAuthority = errors.New("is the certificate of a CA; move it away to reuse its name")

// readLeaf returns the name and hosts of a certificate in dir.
func readLeaf(dir, name string) (certs.Leaf, error) {
	file, err := pemfile.Read(filepath.Join(dir, name+".pem"))
	if err != nil {
		return certs.Leaf{}, err
	}
	all, err := certs.Parse([]byte(file.Text))
	if err != nil {
		return certs.Leaf{}, fmt.Errorf("read %s: %w", name+".pem", err)
	}
	if all[0].IsCA {
		return certs.Leaf{}, fmt.Errorf("%s.pem %w", name, errIsAuthority)
	}
	return certs.LeafOf(all[0]), nil
}

func checkFileName(name string) error {
	if name == "" || name == "ca" || name != filepath.Base(name) || strings.HasPrefix(name, ".") ||
		strings.HasSuffix(name, "-key") || strings.ContainsAny(name, " \t\n") {
		return usagef("%q is not a valid certificate name", name)
	}
	return nil
}

// isSamePair reports whether symbolic links lead both names to the same certificate and key.
func isSamePair(dir, a, b string) bool {
	a, b = filepath.Join(dir, a), filepath.Join(dir, b)
	return isSameTarget(a+".pem", b+".pem") && isSameTarget(a+"-key.pem", b+"-key.pem")
}

// isSameTarget reports whether replaceFile would write the same file for both paths. That file need not exist.
func isSameTarget(a, b string) bool {
	a, errA := platform.FollowLinks(a)
	b, errB := platform.FollowLinks(b)
	if errA != nil || errB != nil || filepath.Base(a) != filepath.Base(b) {
		return false
	}
	dirA, errA := os.Stat(filepath.Dir(a))
	dirB, errB := os.Stat(filepath.Dir(b))
	return errA == nil && errB == nil && os.SameFile(dirA, dirB)
}

// writePair atomically replaces the key and then the certificate. A replica that reloads between
// the two writes sees a mismatched pair and keeps using the old pair.
func writePair(dir, name string, pair certs.Pair) error {
	if err := replaceFile(filepath.Join(dir, name+"-key.pem"), pair.Key, 0o600); err != nil {
		return err
	}
	return replaceFile(filepath.Join(dir, name+".pem"), pair.Cert, 0o644)
}

// replaceFile writes a file atomically. A new file gets the given mode. An existing file keeps its
// owner, its mode and any symbolic link to it, so that the service can still read a key that root
// has renewed.
func replaceFile(path string, content []byte, mode fs.FileMode) error {
	return writeAtomically(path, mode, os.Rename, func(temp *os.File) error {
		// An unprivileged user cannot preserve another user's ownership, and becomes the owner instead.
		err := platform.CopyOwnerAndMode(temp, path)
		if err == nil || errors.Is(err, fs.ErrPermission) {
			_, err = temp.Write(content)
		}
		return err
	})
}
