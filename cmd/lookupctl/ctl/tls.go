package ctl

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

// soon is how long before its expiry a certificate is flagged as expiring.
const soon = 30 * 24 * time.Hour

// These are the names of the CA's files in the certificate directory.
const (
	caFile    = "ca.pem"
	caKeyFile = "ca-key.pem"
)

func (p *program) tlsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "tls",
		Short: "Manage TLS certificates",
		Long: `tls creates a certificate authority (CA) and issues certificates, for clusters
that do not have a CA of their own. It generates ECDSA P-256 keys, in files that
only their owner can read.`,
		Example: `  lookupctl tls init lookup1 lookup2 lookup3 --client admin
  lookupctl tls inspect certs/lookup1.pem
  lookupctl tls renew`,
	}
	cmd.AddCommand(p.tlsInit(), p.tlsRenew(), p.tlsInspect(), p.tlsStatusCommand())
	return cmd
}

func (p *program) tlsInit() *cobra.Command {
	var dir, cluster string
	var clients []string
	cmd := &cobra.Command{
		Use:   "init [REPLICA[,HOST…]…]",
		Short: "Create a CA and certificates for replicas and clients",
		Long: `init creates a CA in --dir unless one exists, and issues a certificate for each
replica and client that does not have one. Certificates are valid for one year,
and the CA for ten.

A replica's certificate covers its name, any host names and IP addresses that
follow it after commas, and localhost. It also identifies its holder as a
replica, for -cluster-tls. If an existing certificate lacks one of the names,
init reissues it with both the old and the new names.

For each replica, init also writes a bundle named REPLICA.tar. Unpack it as root
in /etc on that machine. It contains the replica's certificate and key, ca.pem,
settings to first accept and then require TLS, and an example auth file.

Keep ca-key.pem secret. Anyone who has it can impersonate a replica or a client.`,
		Example: `  lookupctl tls init lookup1 lookup2 lookup3 --client admin
  lookupctl tls init lookup1,10.0.0.1,lookup1.example.com --dir /etc/raftlookupd/certs
  lookupctl tls init --client ci   # with the CA in ./certs`,
		RunE: p.offline(func(_ context.Context, args []string) error {
			if len(args)+len(clients) == 0 {
				return usagef("tls init requires REPLICA or --client")
			}
			ca, err := openAuthority(dir, p.clock())
			if err != nil {
				return err
			}
			var made, bundles []string
			for _, replica := range args {
				hosts := strings.Split(replica, ",")
				made = append(made, hosts[0])
				if err := issueNew(ca, dir, certs.Leaf{
					Name:  hosts[0],
					Hosts: append(withLocalhost(hosts), certs.RoleOf(cluster)),
				}, p.clock()); err != nil {
					return err
				}
				if err := writeBundle(dir, hosts[0], cluster, p.clock()); err != nil {
					return err
				}
				bundles = append(bundles, bundlePath(dir, hosts[0]))
			}
			for _, name := range clients {
				made = append(made, name)
				if err := issueNew(ca, dir, certs.Leaf{Name: name}, p.clock()); err != nil {
					return err
				}
			}
			if len(bundles) > 0 {
				p.note("Unpack one bundle in /etc on each machine: %s", strings.Join(bundles, " "))
			}
			return p.showCertificates(dir, append([]string{"ca"}, made...))
		}),
	}
	cmd.Flags().StringVar(&dir, "dir", "certs", "`directory` that holds the certificates")
	cmd.Flags().StringVar(&cluster, "cluster-name", "raftlookupd", "cluster `name`, as in the replicas' -cluster-tls-name")
	cmd.Flags().StringArrayVar(&clients, "client", nil,
		"`name` of a client, such as an operator or nsqadmin; repeatable")
	return cmd
}

func (p *program) tlsRenew() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "renew [CERTIFICATE…]",
		Short: "Renew certificates",
		Long: `renew issues new certificates and keys for the same names, signed by the CA in
--dir. Without arguments, it renews every certificate except the CA's. It also
rewrites the bundles of the renewed replicas. Replicas reload changed files
automatically within five seconds.`,
		Example: `  lookupctl tls renew
  lookupctl tls renew lookup1 --dir /etc/raftlookupd/certs`,
		RunE: p.offline(func(_ context.Context, names []string) error {
			ca, err := readAuthority(dir)
			if err != nil {
				return fmt.Errorf("read the CA in %s: %w; create one with 'lookupctl tls init'", dir, err)
			}
			if len(names) == 0 {
				if names, err = leavesIn(dir); err != nil {
					return err
				}
			}
			for _, name := range names {
				if err := renew(ca, dir, name, p.clock()); err != nil {
					return err
				}
			}
			return p.showCertificates(dir, names)
		}),
	}
	cmd.Flags().StringVar(&dir, "dir", "certs", "`directory` that holds the certificates")
	return cmd
}

func (p *program) tlsInspect() *cobra.Command {
	return &cobra.Command{
		Use:   "inspect FILE…",
		Short: "Show the names, issuer and expiry of certificates",
		Long: `inspect shows the names, issuer and expiry date of every certificate in the
given files. It skips private keys.`,
		Example: "  lookupctl tls inspect certs/*.pem",
		RunE: p.offline(func(_ context.Context, files []string) error {
			var all []Certificate
			for _, file := range files {
				found, err := describe(file, p.clock())
				if err != nil && len(files) > 1 && strings.HasSuffix(file, "-key.pem") {
					// A glob such as *.pem also matches the private keys.
					continue
				}
				if err != nil {
					return err
				}
				p.warn(certs.Files{Cert: file}.Warnings()...)
				all = append(all, found...)
			}
			return p.showCertificateList(all)
		}),
	}
}

func withLocalhost(hosts []string) []string {
	return append(append([]string(nil), hosts...), "localhost", "127.0.0.1", "::1")
}

// openAuthority loads the CA in dir. If there is none, it creates the directory and a new CA.
func openAuthority(dir string, now time.Time) (*certs.Authority, error) {
	ca, err := readAuthority(dir)
	if !errors.Is(err, fs.ErrNotExist) {
		return ca, err
	}
	if _, err := os.Stat(filepath.Join(dir, caFile)); err == nil {
		return nil, fmt.Errorf("%s contains %s but not its key %s", dir, caFile, caKeyFile)
	}
	ca, pair, err := certs.NewAuthority("raftlookupd CA "+now.UTC().Format(time.DateOnly), now)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	return ca, writePair(dir, "ca", pair)
}

func readAuthority(dir string) (*certs.Authority, error) {
	cert, err := os.ReadFile(filepath.Join(dir, caFile))
	if err != nil {
		return nil, err
	}
	key, err := os.ReadFile(filepath.Join(dir, caKeyFile))
	if err != nil {
		return nil, err
	}
	ca, err := certs.ReadAuthority(certs.Pair{Cert: cert, Key: key})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, caFile), err)
	}
	return ca, nil
}

// issueNew issues a certificate unless one with that name already covers all of the hosts. A
// reissued certificate keeps its previous hosts.
func issueNew(ca *certs.Authority, dir string, l certs.Leaf, now time.Time) error {
	if err := checkFileName(l.Name); err != nil {
		return err
	}
	switch old, err := readLeaf(dir, l.Name); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case len(l.Hosts) == 0 && len(old.Hosts) > 0:
		return usagef("%s is a replica; choose a different name for the client", l.Name)
	default:
		had := len(old.Hosts)
		for _, host := range l.Hosts {
			if ip := net.ParseIP(host); ip != nil {
				host = ip.String()
			}
			if !slices.Contains(old.Hosts, host) {
				old.Hosts = append(old.Hosts, host)
			}
		}
		if len(old.Hosts) == had {
			return nil
		}
		l = old
	}
	pair, err := ca.Issue(l, now)
	if err != nil {
		return err
	}
	return writePair(dir, l.Name, pair)
}

func renew(ca *certs.Authority, dir, name string, now time.Time) error {
	if err := checkFileName(name); err != nil {
		return err
	}
	old, err := readLeaf(dir, name)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; create a new certificate with 'lookupctl tls init'", err)
	} else if err != nil {
		return err
	}
	pair, err := ca.Issue(old, now)
	if err != nil {
		return err
	}
	if err := writePair(dir, name, pair); err != nil {
		return err
	}
	if cluster, isReplica := clusterOf(old); isReplica {
		return writeBundle(dir, name, cluster, now)
	}
	return nil
}

// readLeaf returns the name and hosts of a certificate in dir.
func readLeaf(dir, name string) (certs.Leaf, error) {
	text, err := os.ReadFile(filepath.Join(dir, name+".pem"))
	if err != nil {
		return certs.Leaf{}, err
	}
	all, err := certs.Parse(text)
	if err != nil {
		return certs.Leaf{}, fmt.Errorf("read %s: %w", name+".pem", err)
	}
	return certs.Leaf{Name: all[0].Subject.CommonName, Hosts: certs.Hosts(all[0])}, nil
}

func checkFileName(name string) error {
	if name == "" || name == "ca" || name != filepath.Base(name) || strings.HasPrefix(name, ".") ||
		strings.HasSuffix(name, "-key") || strings.ContainsAny(name, " \t\n") {
		return usagef("%q is not a valid certificate name", name)
	}
	return nil
}

// writePair atomically replaces the key and then the certificate. A replica that reloads in between
// sees a mismatched pair and keeps using the old one.
func writePair(dir, name string, pair certs.Pair) error {
	if err := replaceFile(filepath.Join(dir, name+"-key.pem"), pair.Key, 0o600); err != nil {
		return err
	}
	return replaceFile(filepath.Join(dir, name+".pem"), pair.Cert, 0o644)
}

// replaceFile writes a file atomically. A new file gets mode. An existing one keeps its owner, its
// mode and any symbolic link to it, so that the service can still read a key that root has renewed.
func replaceFile(path string, content []byte, mode fs.FileMode) error {
	path, err := platform.FollowLinks(path)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path+".new", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	// An unprivileged user cannot preserve another user's ownership, and becomes the owner instead.
	if err = platform.CopyOwnerAndMode(f, path); err == nil || errors.Is(err, fs.ErrPermission) {
		_, err = f.Write(content)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return os.Rename(f.Name(), path)
}

// leavesIn returns the names of the certificates in dir, excluding the CA.
func leavesIn(dir string) ([]string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*.pem"))
	if err != nil {
		return nil, err
	}
	var names []string
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".pem")
		if name != "ca" && !strings.HasSuffix(name, "-key") {
			names = append(names, name)
		}
	}
	return names, nil
}

func (p *program) showCertificates(dir string, names []string) error {
	var all []Certificate
	for _, name := range names {
		found, err := describe(filepath.Join(dir, name+".pem"), p.clock())
		if err != nil {
			return err
		}
		all = append(all, found...)
	}
	return p.showCertificateList(all)
}

func describe(file string, now time.Time) ([]Certificate, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	parsed, err := certs.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	var all []Certificate
	for _, c := range parsed {
		all = append(all, Certificate{
			File:   file,
			Name:   c.Subject.CommonName,
			Hosts:  append([]string{}, certs.Hosts(c)...),
			CA:     c.IsCA,
			Issuer: c.Issuer.CommonName,
			From:   c.NotBefore,
			Until:  c.NotAfter,
			Valid:  now.After(c.NotBefore) && now.Before(c.NotAfter),
		})
	}
	return all, nil
}

func (p *program) showCertificateList(all []Certificate) error {
	return p.show(Certificates{all}, func(pg *page) {
		rows := [][]cell{{{"FILE", bold}, {"NAME", bold}, {"USE", bold}, {"ISSUER", bold},
			{"EXPIRES", bold}, {"STATE", bold}}}
		for _, c := range all {
			state, look := "valid", good
			switch {
			case !c.Valid && p.clock().Before(c.From):
				state, look = "not yet valid", bad
			case !c.Valid:
				state, look = "expired", bad
			case c.Until.Sub(p.clock()) < soon:
				state, look = "expires soon", bad
			}
			use := strings.Join(c.Hosts, " ")
			if c.CA {
				use = "signing"
			} else if use == "" {
				use = "client"
			}
			rows = append(rows, []cell{{c.File, plain}, {c.Name, plain}, {use, plain},
				{c.Issuer, plain}, {c.Until.UTC().Format(time.DateOnly), plain}, {state, look}})
		}
		pg.table(rows)
	})
}
