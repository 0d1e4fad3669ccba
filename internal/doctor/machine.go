package doctor

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/auth"
	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/config/datapath"
	"github.com/raftlookupd/raftlookupd/internal/files/textfile"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/networks"
	"github.com/raftlookupd/raftlookupd/internal/platform"
)

const (
	roomNeeded  = 200 << 20 // bytes for a data path, as in docs/scaling.md#disk-and-memory-limits
	filesNeeded = 4096
	slowSync    = 20 * time.Millisecond
	syncs       = 50
	syncsFor    = 2 * time.Second
)

// Machine returns the checks of this machine for a replica with the command line args and the environment environ, as
// config.Parse takes them. If the configuration is wrong, there is only one check, which says so.
func Machine(args, environ []string) []Check {
	cfg, err := config.Parse(args, environ, new(strings.Builder))
	if err != nil {
		return []Check{{"configuration", always(func() []Finding { return misconfigured(err) })}}
	}
	m := machine{cfg}
	return []Check{
		{"configuration", always(func() []Finding {
			return append(doubtful(cfg.Log.Warnings), m.voters()...)
		})}, {"data path", m.disk}, {"open files", always(m.files)}, {"ports", m.ports},
		{"certificates and auth file", always(m.security)}, {"broadcast address", m.broadcast},
		{"replicas of -join", m.join},
	}
}

func misconfigured(err error) (found []Finding) {
	for line := range strings.SplitSeq(err.Error(), "\n") {
		found = append(found, Finding{
			Severity: api.Problem,
			What:     line,
			Why:      "the replica does not start",
			Do:       "correct the setting; 'raftlookupd -help' lists all",
		})
	}
	return found
}

func doubtful(warnings []string) (found []Finding) {
	for _, warning := range warnings {
		found = append(found, Finding{
			Severity: api.Warning,
			What:     warning,
			Why:      "a setting may not do what it was written for",
			Do:       "correct it; 'raftlookupd config' shows the settings in effect",
		})
	}
	return found
}

type machine struct{ config.Config }

func (m machine) voters() []Finding {
	if len(m.Join) == 0 || m.BootstrapExpect == 0 {
		return nil
	}
	if f, wrong := findings.NumberOfVoters(m.BootstrapExpect); wrong {
		return []Finding{f}
	}
	return nil
}

// disk looks at the room in the data path, and measures how long the disk takes to store something for good.
func (m machine) disk(ctx context.Context) []Finding {
	if !m.Given("data-path") {
		places, err := datapath.Find(os.Getenv(datapath.Variable))
		if err != nil {
			return unwritable(m.DataPath, err)
		}
		temporary := false
		if m.DataPath, temporary = places.Choose(len(m.Join) == 0); temporary {
			return []Finding{{
				Severity: api.Warning,
				What:     "no folder for the data can be written",
				Why:      "a replica here forgets everything when it stops",
				Do:       "give -data-path a directory of the replica's user",
			}}
		}
	}
	dir, err := filepath.Abs(m.DataPath)
	for err == nil { // until one exists
		var info os.FileInfo
		if info, err = os.Stat(dir); err == nil && !info.IsDir() {
			err = fmt.Errorf("%s is no directory", dir)
		} else if !errors.Is(err, os.ErrNotExist) || dir == filepath.Dir(dir) {
			break
		} else {
			dir, err = filepath.Dir(dir), nil
		}
	}
	if err != nil {
		return unwritable(m.DataPath, err)
	}
	type measured struct {
		times []time.Duration
		err   error
	}
	done := make(chan measured, 1) // a disk that hangs blocks the goroutine for good
	go func() {
		times, err := measureSync(dir)
		done <- measured{times, err}
	}()
	var found []Finding
	if free, err := platform.FreeSpace(dir); err == nil {
		found = lowOnSpace(dir, free)
	}
	select {
	case r := <-done:
		if r.err != nil {
			return append(found, unwritable(m.DataPath, r.err)...)
		}
		return append(found, slow(dir, r.times, m.CommitTimeout)...)
	case <-ctx.Done():
		return append(found, Finding{
			Severity: api.Problem,
			What:     "the disk of " + dir + " does not finish writing",
			Why:      "a replica there commits nothing, and ends",
			Do:       "repair or replace the disk",
		})
	}
}

func unwritable(dir string, err error) []Finding {
	return []Finding{{
		Severity: api.Problem,
		What:     fmt.Sprintf("the data path %s cannot be written: %v", dir, err),
		Why:      "a replica does not start without it",
		Do:       "give -data-path a directory of the replica's user, and run doctor as that user",
	}}
}

// lowOnSpace returns a finding if the file system of a directory has too few free bytes.
func lowOnSpace(dir string, free int64) []Finding {
	if free >= roomNeeded {
		return nil
	}
	return []Finding{{
		Severity: api.Problem,
		What:     fmt.Sprintf("%s has only %d MiB left", dir, free>>20),
		Why:      fmt.Sprintf("a replica needs %d MiB, and takes no changes when its disk is full", roomNeeded>>20),
		Do:       "make room, or choose another -data-path",
	}}
}

// measureSync writes a file as raft.db is written, and returns how long each write took.
func measureSync(dir string) (times []time.Duration, err error) {
	f, err := os.CreateTemp(dir, ".lookupctl-doctor-*")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close(), os.Remove(f.Name())) }()
	page := make([]byte, 4096)
	for begin := time.Now(); len(times) < syncs && time.Since(begin) < syncsFor; {
		before := time.Now()
		if _, err := f.Write(page); err != nil {
			return nil, err
		}
		if err := f.Sync(); err != nil {
			return nil, err
		}
		times = append(times, time.Since(before))
	}
	return times, nil
}

// slow judges the times that a disk took. commit is -commit-timeout.
func slow(dir string, times []time.Duration, commit time.Duration) []Finding {
	slices.Sort(times)
	median, worst := times[len(times)/2], times[len(times)-1]
	what := fmt.Sprintf("the disk of %s takes %s to store something for good, and up to %s",
		dir, median.Round(time.Microsecond), worst.Round(time.Microsecond))
	const do = "use a local SSD for -data-path, and no disk that others keep busy"
	switch {
	case worst >= commit/2: // a change is stored by the leader, and by another replica
		return []Finding{{
			Severity: api.Problem,
			What:     what,
			Why:      "nsqds wait a second for an answer, then disconnect",
			Do:       do,
		}}
	case median >= slowSync:
		return []Finding{{Severity: api.Warning, What: what, Why: "each change waits for that", Do: do}}
	}
	return nil
}

func (m machine) files() []Finding {
	n, err := platform.OpenFiles()
	if err != nil {
		return nil
	}
	return fewFiles(n)
}

func fewFiles(n uint64) []Finding {
	if n >= filesNeeded {
		return nil
	}
	return []Finding{{
		Severity: api.Warning,
		What:     fmt.Sprintf("a process may open only %d files here", n),
		Why:      "each nsqd and each HTTP client needs one",
		Do:       "raise the hard limit: 'ulimit -Hn', or LimitNOFILE of the systemd unit",
	}}
}

// ports tries to listen as the replica will.
func (m machine) ports(ctx context.Context) (found []Finding) {
	addresses := map[string]string{
		"-tcp-address":     m.TCPAddress,
		"-http-address":    m.HTTPAddress,
		"-cluster-address": m.ClusterAddress,
		"-gossip-address":  m.GossipAddress,
	}
	for flag, address := range addresses {
		var lc net.ListenConfig
		l, err := lc.Listen(ctx, "tcp", address)
		if err == nil {
			err = l.Close()
		}
		if flag == "-gossip-address" && err == nil {
			var p net.PacketConn
			if p, err = lc.ListenPacket(ctx, "udp", address); err == nil {
				err = p.Close()
			}
		}
		if err != nil {
			found = append(found, Finding{
				Severity: api.Problem,
				What:     fmt.Sprintf("%s %s cannot be used: %v", flag, address, err),
				Why:      "the replica does not start",
				Do:       "stop the program that uses the port, or give another " + flag,
			})
		}
	}
	if len(found) == len(addresses) {
		return []Finding{{
			Severity: api.Warning,
			What:     "all ports of the replica are in use",
			Why:      "it runs already, or another one does",
			Do:       "nothing if it is to run; a second one needs ports of its own",
		}}
	}
	slices.SortFunc(found, func(a, b Finding) int { return strings.Compare(a.What, b.What) })
	return found
}

// security looks at the files of certificates, keys, permissions and networks.
func (m machine) security() (found []Finding) {
	errs, expiring := Files(m.Config)
	for _, err := range errs {
		found = append(found, Finding{
			Severity: api.Problem,
			What:     err.Error(),
			Why:      "the replica does not start",
			Do:       "repair the file; 'lookupctl tls inspect' shows certificates",
		})
	}
	return append(found, expiring...)
}

// Files reads the files that a configuration names, as a replica will. It returns why the replica
// would not start, and what it finds about certificates that end.
func Files(m config.Config) (errs []error, expiring []Finding) {
	now := time.Now()
	bad := func(flag string, err error) { errs = append(errs, fmt.Errorf("%w (%s)", err, m.Place(flag))) }
	if c := m.Security; c.Cert != "" {
		if s, err := certs.NewServer(certs.Files{Cert: c.Cert, Key: c.Key, CA: c.CA},
			tls.NoClientCert, tls.VersionTLS12); err != nil {
			bad("tls-cert", err)
		} else {
			expiring = append(expiring,
				expiry(now, s.Leaf().NotBefore, s.Leaf().NotAfter, "the certificate "+c.Cert)...)
		}
	}
	if c := m.ClusterTLS; c.Cert != "" {
		if p, err := certs.NewPeers(certs.Files{Cert: c.Cert, Key: c.Key, CA: c.CA}, c.Name); err != nil {
			bad("cluster-tls-cert", err)
		} else {
			expiring = append(expiring,
				expiry(now, p.Leaf().NotBefore, p.Leaf().NotAfter, "the certificate "+c.Cert)...)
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

// readGossipKeys returns the keys in a file, or an error unless a replica can use all of them. The error shows none.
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
			return nil, fmt.Errorf("%s, line %d: not a key for gossip: it needs 16, 24 or 32 bytes in base64",
				path, i+1)
		}
		key, _ := base64.StdEncoding.DecodeString(line) // IsGossipKey has checked it
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("%s has no key for gossip", path)
	}
	return keys, nil
}

// broadcast looks at the address that nsqds and consumers are told. A replica alone on its machine
// may announce anything.
func (m machine) broadcast(ctx context.Context) []Finding {
	if !slices.ContainsFunc(m.Join, func(a string) bool { return !hostaddr.IsLoopback(a) }) {
		return nil
	}
	return announced(ctx, net.DefaultResolver.LookupHost, m.BroadcastAddress)
}

func announced(ctx context.Context, resolve func(context.Context, string) ([]string, error), host string) []Finding {
	f := Finding{
		Severity: api.Problem,
		Why:      "nsqds ask there for the channels of new topics, and would lose messages",
		Do:       "set -broadcast-address to a name or an address that nsqds reach",
	}
	if fault := hostaddr.Fault(host); fault != "" {
		f.What = fmt.Sprintf("the broadcast address %s leads nowhere: %s", host, fault)
		return []Finding{f}
	}
	ips, err := resolve(ctx, strings.Trim(host, "[]"))
	if err != nil {
		f.Severity, f.What = api.Warning, fmt.Sprintf("the broadcast address %s has no IP address on this machine", host)
		return []Finding{f}
	}
	if !slices.ContainsFunc(ips, func(ip string) bool { return !hostaddr.IsLoopback(ip) }) {
		f.Severity, f.What = api.Warning, fmt.Sprintf("the broadcast address %s is %s on this machine", host, list(ips))
		f.Why = "if it is so in DNS too, nsqds on other machines cannot ask there for the channels of new topics"
		return []Finding{f}
	}
	return nil
}

// isOwn reports whether an address (ip:port) is that of this replica's gossip.
func (m machine) isOwn(address string) bool {
	at, err := netip.ParseAddrPort(address)
	_, port, _ := net.SplitHostPort(m.GossipAddress)
	if err != nil || fmt.Sprint(at.Port()) != port {
		return false
	}
	if at.Addr().IsLoopback() {
		return true
	}
	all, _ := net.InterfaceAddrs()
	return slices.ContainsFunc(all, func(a net.Addr) bool {
		own, err := netip.ParsePrefix(a.String())
		return err == nil && own.Addr().Unmap() == at.Addr().Unmap()
	})
}
