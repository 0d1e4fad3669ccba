package findings

import (
	"maps"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
	"github.com/raftlookupd/raftlookupd/internal/diag"
)

// minFailedHandshakes is the number of failures, summed over all replicas, at which a client is reported.
const minFailedHandshakes = 3

// handshakeCauses explains the causes in api.FailedHandshakes.
var handshakeCauses = map[string]struct{ what, do string }{
	"distrusted": {
		what: "do not trust the replica's certificate",
		do: "give the clients the CA certificate (the NSQ tools read SSL_CERT_FILE, or on macOS and Windows " +
			"the system's trust store); " +
			"make sure that they connect to a name or IP address that the replica's certificate lists",
	},
	"no_certificate": {
		what: "present no client certificate",
		do:   "give each client a certificate, or relax -tls-client-auth-policy",
	},
	"certificate": {
		what: "present a certificate that the replica rejects",
		do:   "renew the client certificate, or add its CA to -tls-root-ca-file",
	},
	"version": {
		what: "support only older TLS versions",
		do:   "upgrade the clients, or lower -tls-min-version",
	},
	"no_tls": {
		what: "connect to the TCP port without TLS",
		do: "run a TLS proxy next to each nsqd, " +
			"or allow plaintext on the TCP port by changing -tls-required=all to -tls-required=true",
	},
}

// checkHandshakes reports clients whose TLS handshakes keep failing, with one finding per cause.
func (c *checker) checkHandshakes() {
	type client struct{ cause, address string }
	counts := make(map[client]int)
	for _, m := range c.members {
		for _, failed := range m.ClientTLS.Failed {
			counts[client{failed.Cause, failed.Address}] += failed.Count
		}
	}
	addresses := make(map[string][]string)
	replicas := make(map[string][]string)
	for _, m := range c.members {
		for _, failed := range m.ClientTLS.Failed {
			if counts[client{failed.Cause, failed.Address}] >= minFailedHandshakes {
				addresses[failed.Cause] = append(addresses[failed.Cause], failed.Address)
				replicas[failed.Cause] = append(replicas[failed.Cause], m.Name)
			}
		}
	}
	for _, cause := range slices.Sorted(maps.Keys(addresses)) {
		f := api.Finding{
			Kind:  diag.TLSHandshakes,
			Where: distinct(replicas[cause]),
			Why:   "these clients cannot look up topics or register",
			Do:    "to see the exact error, search the log: `journalctl -u raftlookupd | grep 'a connection'`",
		}
		what := "cannot connect"
		if explained, ok := handshakeCauses[cause]; ok {
			what = explained.what
			f.Do = explained.do + "; " + f.Do
		}
		f.What = "client TLS handshakes keep failing: clients at " + joinNames(distinct(addresses[cause])) + " " + what
		c.add(f)
	}
}
