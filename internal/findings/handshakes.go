package findings

import (
	"maps"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// minFailedHandshakes is the number of failures, summed over all replicas, at which a client is reported.
const minFailedHandshakes = 3

// handshakeCauses explains the causes in api.FailedHandshakes.
var handshakeCauses = map[string]struct{ what, do string }{
	"distrusted": {
		what: "they do not trust the replica's certificate",
		do:   "give them the CA (SSL_CERT_FILE for the NSQ tools), and use an address that is in the certificate",
	},
	"no_certificate": {
		what: "they present no client certificate",
		do:   "give them one, or relax -tls-client-auth-policy",
	},
	"certificate": {
		what: "their client certificate is rejected",
		do:   "renew it, or add its CA to -tls-root-ca-file",
	},
	"version": {
		what: "they only support older TLS versions",
		do:   "upgrade them, or lower -tls-min-version",
	},
	"no_tls": {
		what: "they connect to the TCP port without TLS",
		do:   "run a TLS proxy next to each nsqd, or set -tls-required=true instead of all",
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
			Severity: api.Warning,
			Kind:     TLSHandshakes,
			Where:    distinct(replicas[cause]),
			What: "client TLS handshakes keep failing: connections from " +
				joinNames(distinct(addresses[cause])) + " fail",
			Why: "these clients cannot look up topics or register",
			Do:  "the log has details: `journalctl -u raftlookupd | grep 'a connection'`",
		}
		if explained, ok := handshakeCauses[cause]; ok {
			f.What += " because " + explained.what
			f.Do = explained.do + "; " + f.Do
		}
		c.add(f)
	}
}
