package startfiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
	"github.com/raftlookupd/raftlookupd/internal/lib/platform"
)

// CheckMachine finds the addresses and the data path that a replica could not use on this machine. It
// touches neither the ports nor the lock of a running replica.
//
// Only the machine's own service is known to start here, and as a known user. For other settings, and
// where the cause may pass, the results are therefore warnings.
func CheckMachine(h host.Host, source config.Source, cfg config.Config) (errs []error, warnings []string) {
	c := machineCheck{host: h, source: source, cfg: cfg}
	c.checkListeners()
	c.checkGossipName()
	c.checkWritable()
	return c.errs, c.warnings
}

// machineCheck holds the state of CheckMachine.
type machineCheck struct {
	host   host.Host
	source config.Source
	cfg    config.Config

	errs     []error
	warnings []string
}

// report records an error if it is certain to stop the machine's service, and otherwise a warning.
func (c *machineCheck) report(err error, isCertain bool) {
	if service := c.source.Service; isCertain && service != nil && service.Unsupported == "" {
		c.errs = append(c.errs, err)
	} else {
		c.warnings = append(c.warnings, "the replica may not start on this machine: "+err.Error())
	}
}

// checkListeners listens as the start does, but on free ports.
func (c *machineCheck) checkListeners() {
	service := c.source.Service
	sameNetwork := service != nil && !service.HasOwnNetwork()
	var resolved []config.Listener
	for _, l := range c.cfg.Listeners() {
		place := c.cfg.Place(l.Flag)
		if sameNetwork && service.ForbidsPort(l.Port()) {
			c.report(fmt.Errorf("%s: port %d is privileged: choose another, or add CAP_NET_BIND_SERVICE to the "+
				"unit's AmbientCapabilities and CapabilityBoundingSet", place, l.Port()), true)
		}
		made, err := c.host.Listen("tcp", net.JoinHostPort(hostaddr.HostOf(l.Address), "0"))
		if err != nil {
			isCertain := sameNetwork && isMissing(err)
			if op, ok := errors.AsType[*net.OpError](err); ok {
				err = op.Err // The rest names port 0.
			}
			c.report(fmt.Errorf("%s: cannot listen on %s: %w: choose an address of this machine",
				place, l.Address, err), isCertain)
			continue
		}
		l.Address = net.JoinHostPort(hostaddr.HostOf(made.Addr().String()), strconv.Itoa(l.Port()))
		resolved = append(resolved, l)
		_ = made.Close()
	}
	for _, err := range config.Clashes(resolved) {
		c.report(err, sameNetwork)
	}
}

// isMissing reports whether an error says that the machine lacks an address, or that DNS lacks a name.
func isMissing(err error) bool {
	dns, ok := errors.AsType[*net.DNSError](err)
	return (ok && dns.IsNotFound) || errors.Is(err, syscall.EADDRNOTAVAIL)
}

// checkGossipName only warns, because a replica that has resolved the name before remembers the result.
func (c *machineCheck) checkGossipName() {
	const flag = "gossip-advertise-address"
	name := hostaddr.HostOf(c.cfg.GossipAdvertiseAddress)
	if c.cfg.Given(flag) && len(hostaddr.LookUp(context.Background(), c.host, name)) == 0 {
		c.report(fmt.Errorf("%s: %s does not resolve", c.cfg.Place(flag), name), false)
	}
}

// checkWritable checks that the replica can write to cfg.DataPath, or create it.
func (c *machineCheck) checkWritable() {
	service, given := c.source.Service, c.cfg.Given("data-path")
	// systemd creates its own directories, and a standalone replica can do with a temporary one.
	if (service != nil && service.Manages(c.cfg.DataPath)) || (!given && c.cfg.IsStandalone()) {
		return
	}
	var dir string
	var err error
	c.source.Do(func() {
		dir = nearestEntry(c.cfg.DataPath)
		err = platform.CheckWritable(dir)
		if info, _ := os.Stat(dir); errors.Is(err, syscall.ENOTDIR) || (info != nil && !info.IsDir()) {
			err = nil // CheckDataPath reports this.
		}
	})
	if err != nil {
		// Only root can take on the permissions of the service's user.
		isCertain := given && (os.Geteuid() == 0 || !errors.Is(err, fs.ErrPermission))
		c.report(fmt.Errorf("%s: cannot write to %s: %w: make %s a directory that the replica's user can "+
			"write to, or choose another path", c.cfg.Place("data-path"), dir, err, c.cfg.DataPath), isCertain)
	}
}

// nearestEntry returns the path or its nearest ancestor that exists, if only as a broken link.
func nearestEntry(path string) string {
	for {
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
			return path
		}
		path = filepath.Dir(path)
	}
}
