package doctor

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/findings"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// These checks of a machine are also part of a cluster's report, if the machine runs a replica.
const (
	checkConfiguration = "configuration"
	checkFiles         = "certificates and auth file"
)

// Machine returns the checks that determine whether a replica with the given settings could run on
// h. If the configuration is invalid, Machine returns a single check that reports the errors.
func Machine(h host.Host, source config.Source) []Check {
	cfg, err := source.Parse(io.Discard)
	if err != nil {
		return []Check{{checkConfiguration, nonBlocking(func() []Finding { return configErrors(err) })}}
	}
	m := machine{Config: cfg, source: source, host: h}
	return []Check{
		{checkConfiguration, nonBlocking(func() []Finding {
			return append(configWarnings(cfg.Log.Warnings), m.checkVoterCount()...)
		})},
		{"data path", m.checkDataPath},
		{"open files", nonBlocking(m.checkOpenFiles)},
		{"ports", m.checkPorts},
		{checkFiles, nonBlocking(m.checkFiles)},
		{"broadcast address", m.checkBroadcast},
		{"replicas of -join", m.checkJoin},
	}
}

func configErrors(err error) (found []Finding) {
	for line := range strings.SplitSeq(err.Error(), "\n") {
		found = append(found, Finding{
			Severity: api.Problem,
			What:     "the configuration is invalid: " + line,
			Why:      "the replica cannot start, or starts without a protection",
			Do:       "correct the setting; to list the flags, run: `raftlookupd -help`",
		})
	}
	return found
}

func configWarnings(warnings []string) (found []Finding) {
	for _, warning := range warnings {
		found = append(found, Finding{
			Severity: api.Warning,
			What:     "a setting looks wrong: " + warning,
			Why:      "the setting may not have the intended effect",
			Do:       "correct the setting; to see the settings in effect, run: `raftlookupd config`",
		})
	}
	return found
}

// machine is the host to check, with the configuration of the replica that will run on it.
type machine struct {
	config.Config
	source config.Source
	host   host.Host
}

func (m machine) checkVoterCount() []Finding {
	if len(m.Join) == 0 || m.BootstrapExpect == 0 {
		return nil
	}
	if f, wrong := findings.NumberOfVoters(m.BootstrapExpect); wrong {
		return []Finding{f}
	}
	return nil
}

func (m machine) checkOpenFiles() []Finding {
	if service := m.source.Service; service != nil {
		if limit, ok := service.OpenFiles(); ok {
			return checkFileLimit(limit)
		}
	}
	n, err := platform.OpenFiles()
	if err != nil {
		return nil
	}
	return checkFileLimit(n)
}

func checkFileLimit(n uint64) []Finding {
	if n >= findings.MinOpenFiles {
		return nil
	}
	return []Finding{{
		Severity: api.Warning,
		What:     fmt.Sprintf("processes on this machine are limited to %d open files", n),
		Why:      "every connection from an nsqd or an HTTP client needs a file descriptor",
		Do:       "raise the hard limit with ulimit -Hn, or with LimitNOFILE in the systemd unit",
	}}
}

// checkPorts tries to listen on each of the replica's addresses.
func (m machine) checkPorts(_ context.Context) (found []Finding) {
	addresses := map[string]string{
		"-tcp-address":     m.TCPAddress,
		"-http-address":    m.HTTPAddress,
		"-cluster-address": m.ClusterAddress,
		"-gossip-address":  m.GossipAddress,
	}
	for flag, address := range addresses {
		l, err := m.host.Listen("tcp", address)
		if err == nil {
			err = l.Close()
		}
		if flag == "-gossip-address" && err == nil {
			var p net.PacketConn
			if p, err = m.host.ListenPacket("udp", address); err == nil {
				err = p.Close()
			}
		}
		if err != nil {
			found = append(found, Finding{
				Severity: api.Problem,
				What:     fmt.Sprintf("cannot listen on %s: %s: %v", flag, address, err),
				Why:      "the replica cannot start",
				Do:       "stop the program that uses the port, or set a different " + flag,
			})
		}
	}
	if len(found) == len(addresses) {
		return []Finding{{
			Severity: api.Warning,
			What:     "all of the replica's ports are in use",
			Why:      "this replica or another one is probably running already",
			Do:       "if the replica is already running, no action is needed; otherwise, choose other ports",
		}}
	}
	slices.SortFunc(found, func(a, b Finding) int { return strings.Compare(a.What, b.What) })
	return found
}

// checkBroadcast checks the address that is advertised to nsqds and consumers. The check is skipped
// if -join is empty or lists only loopback addresses.
func (m machine) checkBroadcast(ctx context.Context) []Finding {
	isRemote := func(address string) bool { return !hostaddr.IsLoopback(address) }
	if m.BroadcastAddress == "" || !slices.ContainsFunc(m.Join, isRemote) {
		return nil
	}
	return checkBroadcastAddress(ctx, m.host.LookupHost, m.BroadcastAddress)
}

func checkBroadcastAddress(
	ctx context.Context,
	resolve func(context.Context, string) ([]string, error),
	host string,
) []Finding {
	f := Finding{
		Severity: api.Problem,
		Why: "nsqds use this address to fetch the channels of new topics; " +
			"if an nsqd cannot reach it, consumers may miss messages",
		Do: "set -broadcast-address to a hostname or IP address that nsqds can reach",
	}
	if fault := hostaddr.Fault(host); fault != "" {
		f.What = fmt.Sprintf("the broadcast address is unreachable: %s (%s)", host, fault)
		return []Finding{f}
	}
	ips, err := resolve(ctx, strings.Trim(host, "[]"))
	if err != nil {
		f.Severity = api.Warning
		f.What = "the broadcast address does not resolve on this machine: " + host
		return []Finding{f}
	}
	if !slices.ContainsFunc(ips, func(ip string) bool { return !hostaddr.IsLoopback(ip) }) {
		f.Severity = api.Warning
		f.What = fmt.Sprintf("the broadcast address resolves to loopback: on this machine, %s resolves to %s",
			host, output.Abbreviate(ips, maxNames))
		f.Why = fmt.Sprintf("if other machines also resolve %s to loopback, their nsqds cannot reach this replica "+
			"to fetch the channels of new topics", host)
		return []Finding{f}
	}
	return nil
}

// isOwn reports whether the given address (ip:port) is this replica's own gossip address.
func (m machine) isOwn(address string) bool {
	at, err := netip.ParseAddrPort(address)
	_, port, _ := net.SplitHostPort(m.GossipAddress)
	return err == nil && fmt.Sprint(at.Port()) == port && hostaddr.IsOwn(m.host, at.Addr().Unmap())
}
