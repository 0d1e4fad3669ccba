package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/lib/hostaddr"
)

// Health is the configuration of "raftlookupd healthcheck".
type Health struct {
	URL string
	// Given is false if URL was derived from the default address.
	Given bool
	// CA, Cert and Key are the optional -tls-root-ca-file, -tls-cert and -tls-key for https URLs.
	CA, Cert, Key string
	TokenFile     string
}

// ParseHealth parses the arguments of "raftlookupd healthcheck". The URL comes from the single
// positional argument (a URL, host:port, host or :port), or else from -http-address. An argument
// that is only a path replaces /readyz.
//
// -http-address and the TLS settings are read from the flags, the environment and the file, as in
// Parse. All other settings are ignored, so the daemon's own command line can be reused. After
// -help, the error is flag.ErrHelp.
func ParseHealth(args, environ []string) (h Health, err error) {
	p := newParser()
	p.takesArgument = true
	p.options = append(p.options, option{name: "token-file", arg: "FILE", field: ignored{}, flagOnly: true})
	line, rest, err := p.readFlags(args)
	switch {
	case err != nil:
		return h, err
	case len(rest) > 1:
		return h, fmt.Errorf("unexpected second address %q", rest[1])
	}
	h.TokenFile, _ = line["token-file"].value.(string)
	address, path := strings.Join(rest, ""), readyPath
	if strings.HasPrefix(address, "/") {
		address, path = "", address
	}
	settings := map[string]*string{"tls-root-ca-file": &h.CA, "tls-cert": &h.Cert, "tls-key": &h.Key}
	if address == "" {
		settings["http-address"] = &address
	}
	if err := p.find(settings, line, p.environment(environ)); err != nil && address == "" {
		return h, err
	}
	h.Given = address != ""
	if strings.Contains(address, "://") {
		h.URL = withPath(address)
		return h, nil
	}
	h.URL, err = urlAt(cmp.Or(address, p.config.HTTPAddress), path)
	return h, err
}

// find looks up each of the given string settings on the command line, in the environment and in
// the file, and stores the first value that it finds. A setting that appears in none of them is
// left unchanged.
func (p *parser) find(settings map[string]*string, line, env map[string]typed) error {
	var file settingsFile
	path, err := p.takeConfigPath(line, env)
	if path != "" {
		file, err = readFile(path)
	}
	for name, to := range settings {
		o := p.option(name)
		for _, value := range []any{line[name].value, env[name].value, file.values[o.key()]} {
			if text, _ := value.(string); text != "" && *to == "" {
				if *to, _ = p.cleanValue(o, text, place{}); *to == "" {
					*to = text
				}
			}
		}
	}
	return err
}

const readyPath = "/readyz"

// withPath returns the URL, and appends readyPath if the URL has no path.
func withPath(url string) string {
	_, rest, _ := strings.Cut(url, "://")
	if _, path, _ := strings.Cut(rest, "/"); path == "" {
		return strings.TrimSuffix(url, "/") + readyPath
	}
	return url
}

// urlAt returns the URL of path at a listen or dial address. A wildcard host becomes loopback.
func urlAt(address, path string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil { // The address has no port.
		_, port, _ = net.SplitHostPort(defaults("").HTTPAddress)
		host = strings.Trim(address, "[]")
	}
	number, err := net.LookupPort("tcp", port)
	if err != nil || !hostaddr.IsValidHost(host) && host != "" {
		return "", fmt.Errorf("%q is not an address: give HOST:PORT or a URL", address)
	}
	if number == 0 {
		return "",
			errors.New("-http-address has port 0, which picks a free port: give the HOST:PORT that the replica logs")
	}
	switch host {
	case "", "0.0.0.0":
		host = "127.0.0.1"
	case "::":
		host = "::1"
	}
	return "http://" + net.JoinHostPort(host, strconv.Itoa(number)) + path, nil
}
