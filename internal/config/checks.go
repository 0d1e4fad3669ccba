package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/api/consistency"
	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// check validates the value of one option. Its errors do not name the option.
type check func(value any) []error

// checkOf adapts a function that validates a value of the field's type.
func checkOf[T any](validate func(T) error) check {
	return func(value any) []error {
		if err := validate(value.(T)); err != nil {
			return []error{err}
		}
		return nil
	}
}

// forEach validates every element of a list.
func forEach(validate func(string) error) check {
	return func(list any) (errs []error) {
		for _, element := range list.([]string) {
			errs = append(errs, checkOf(validate)(element)...)
		}
		return errs
	}
}

// optional returns a check that accepts the empty string and passes other values to c.
func optional(c check) check {
	return func(value any) []error {
		if value == "" {
			return nil
		}
		return c(value)
	}
}

func oneOf[S ~string](values ...S) check {
	var allowed []string
	for _, value := range values {
		allowed = append(allowed, string(value))
	}
	return checkOf(func(value string) error {
		if !slices.Contains(allowed, value) {
			return fmt.Errorf("must be one of %s, not %q", strings.Join(allowed, ", "), value)
		}
		return nil
	})
}

func between(least, most time.Duration) check {
	return checkOf(func(d time.Duration) error {
		if d < least || d > most {
			return fmt.Errorf("must be from %v to %v, not %v", least, most, d)
		}
		return nil
	})
}

func positive(d time.Duration) error {
	if d <= 0 {
		return fmt.Errorf("must be above 0, not %v", d)
	}
	return nil
}

func notNegative[T int | time.Duration](n T) error {
	if n < 0 {
		return fmt.Errorf("must not be negative, got %v", n)
	}
	return nil
}

func notEmpty(value string) error {
	if value == "" {
		return errors.New("must not be empty")
	}
	return nil
}

// nsqdDeadline is how long an nsqd waits for a response before it drops the connection
// (nsqio/nsq, nsqd/lookup_peer.go).
const nsqdDeadline = time.Second

func withinNsqdDeadline(d time.Duration) error {
	if d <= 0 || d >= nsqdDeadline {
		return fmt.Errorf("must be above 0 and below the %v that nsqd waits, not %v", nsqdDeadline, d)
	}
	return nil
}

func consistencyLevel(name string) error {
	_, err := consistency.Parse(name)
	return err
}

var (
	replicaNamePattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,64}$`)
	dnsNamePattern     = regexp.MustCompile(
		`^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*$`)
)

func replicaName(name string) error {
	if !replicaNamePattern.MatchString(name) {
		return fmt.Errorf("must be 1 to 64 characters of A-Z a-z 0-9 . _ -, not %q", name)
	}
	return nil
}

func dnsName(name string) error {
	if !dnsNamePattern.MatchString(name) || len(name) > 200 {
		return fmt.Errorf("must be a DNS name, not %q", name)
	}
	return nil
}

func cidr(network string) error {
	_, err := hostaddr.ParseNetwork(network)
	return err
}

// hostOnly accepts a hostname or an IP address without a scheme or a port.
func hostOnly(address string) error {
	if host, port := split(address); port != "" || host != strings.Trim(address, "[]") || !hostaddr.IsValidHost(host) {
		return fmt.Errorf("must be only a hostname or IP address, not %q%s", address, suggestAddress(host))
	}
	return nil
}

// listenAddress returns a check that accepts host:port. An empty host means every interface, and
// port 0 means any free port. If the port is missing, the error suggests usualPort.
func listenAddress(usualPort string) check {
	return checkOf(func(address string) error {
		host, port, err := net.SplitHostPort(address)
		if err == nil && validPort(port) && !strings.ContainsAny(host, " \t/") {
			return nil
		}
		host, port = split(address)
		suggestion := suggestAddress(net.JoinHostPort(cmp.Or(host, "0.0.0.0"), cmp.Or(port, usualPort)))
		return fmt.Errorf("must be host:port, not %q%s", address, suggestion)
	})
}

// dialAddress accepts host or host:port.
func dialAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = strings.TrimSuffix(strings.TrimPrefix(address, "["), "]"), "0"
	}
	if hostaddr.IsValidHost(host) && validPort(port) {
		return nil
	}
	host, port = split(address)
	if port != "" {
		host = net.JoinHostPort(host, port)
	}
	return fmt.Errorf("must be host or host:port, not %q%s", address, suggestAddress(host))
}
