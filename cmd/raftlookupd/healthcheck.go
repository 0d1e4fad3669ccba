package main

import (
	"context"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/certs"
	"github.com/raftlookupd/raftlookupd/internal/config"
	"github.com/raftlookupd/raftlookupd/internal/files/textfile"
)

const healthcheckHelp = `raftlookupd healthcheck exits with 0 when a replica is ready, and with 1 when it is not.

Usage: raftlookupd healthcheck [-http-address HOST:PORT] [-config FILE] [HOST:PORT | URL | PATH]

Without an argument it asks the replica of this machine at its -http-address. It finds that as the daemon does: in
the flag, in RAFTLOOKUPD_HTTP_ADDRESS, in the file of -config (RAFTLOOKUPD_CONFIG), else 0.0.0.0:4161. The daemon's
other flags may be given, and are not looked at. With the path /livez it succeeds while the process runs, ready or not.

That works with -tls-required and -auth-file too, because /readyz is open to everyone. To check TLS as well, give a URL
like https://lookup1:4161. Then -tls-root-ca-file has the CA of the replica's certificate, and -tls-cert and -tls-key are
shown to the replica. They too are found as the daemon does. For a URL with another path, -token-file FILE has the token.
`

// healthcheck asks a replica whether it is ready, because an image of scratch has no other program that could ask.
func healthcheck(args, environ []string, out io.Writer) error {
	h, err := config.ParseHealth(args, environ)
	if errors.Is(err, flag.ErrHelp) {
		_, err := io.WriteString(out, healthcheckHelp)
		return err
	}
	if err != nil {
		return usageError{fmt.Errorf("healthcheck: %w (usage: see raftlookupd healthcheck -help)", err)}
	}
	if err := ready(h); err != nil {
		if !h.Given {
			err = fmt.Errorf(
				"%w; if the replica has another -http-address, give that here too, or set RAFTLOOKUPD_HTTP_ADDRESS for both", err)
		}
		return fmt.Errorf("healthcheck: %w", err)
	}
	return nil
}

// ready returns an error unless the answer is 200. It uses no proxy, because a replica is in the operator's own
// network.
func ready(h config.Health) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, h.URL, nil)
	if err != nil {
		return err
	}
	if h.TokenFile != "" {
		token, err := textfile.Read(h.TokenFile, textfile.Limit)
		if err != nil {
			return fmt.Errorf("-token-file: %w", err)
		}
		req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
	}
	files := certs.Files{CA: h.CA, Cert: h.Cert, Key: h.Key} // read only if the URL, or a redirect, is https
	resp, err := (&http.Client{
		Transport: &http.Transport{DialTLSContext: files.DialTLS, DisableKeepAlives: true},
	}).Do(req)
	if err != nil {
		return fmt.Errorf("%w%s", err, adviceOnTLS(err))
	}
	if err := resp.Body.Close(); err != nil {
		return err
	}
	switch resp.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusUnauthorized, http.StatusForbidden:
		return fmt.Errorf("%s answers %s: give a token with -token-file, or ask /readyz, which needs none",
			h.URL, resp.Status)
	}
	return fmt.Errorf("%s answers %s", h.URL, resp.Status)
}

// adviceOnTLS returns what to do when the replica's certificate is refused, "" for other errors.
func adviceOnTLS(err error) string {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "; give the CA that signed its certificate with -tls-root-ca-file"
	case errors.As(err, new(x509.HostnameError)):
		return "; give the address as the certificate has it"
	}
	return ""
}
