package api

// TLSProbeAgent is the User-Agent with which lookupctl tests an HTTPS address. A replica with a certificate
// redirects such a request if it arrives in plaintext, as -tls-required would.
const TLSProbeAgent = "lookupctl/tls-probe"

// ClientTLS describes how a replica's clients use TLS. It is the zero value for a replica without
// -tls-cert.
type ClientTLS struct {
	// Enabled reports that the client ports accept TLS.
	Enabled bool `json:"enabled"`
	// Required reports that plain HTTP requests are redirected to HTTPS.
	Required bool `json:"required"`
	// CertificateRequired reports that -tls-client-auth-policy rejects clients without a certificate.
	CertificateRequired bool `json:"certificate_required"`
	// NsqdExempt reports that nsqds are never redirected, because of -tls-exempt-nsqd.
	NsqdExempt bool `json:"nsqd_exempt,omitempty"`
	// NsqdAddress is the host:port at which nsqds fetch channels.
	NsqdAddress string `json:"nsqd_address,omitempty"`
	// ObservedMS is how long the replica has been recording its clients.
	ObservedMS int64 `json:"observed_ms"`
	// Plain lists the clients whose latest request used plain HTTP, most recent first.
	Plain []PlainClient `json:"plain_clients,omitempty"`
	// Hosts lists the addresses to which plain HTTP requests were sent, most recent first.
	Hosts []PlainHost `json:"plain_hosts,omitempty"`
	// Failed lists the clients with the most failed handshakes in the last few minutes.
	Failed []FailedHandshakes `json:"failed_handshakes,omitempty"`
}

// PlainClient is a client that was served over plain HTTP.
type PlainClient struct {
	// Address is the client's IP address.
	Address   string `json:"address"`
	UserAgent string `json:"user_agent"`
	// Path and AgoMS describe the client's most recent request.
	Path  string `json:"path"`
	AgoMS int64  `json:"ago_ms"`
	// FollowsRedirect is true if the client is known to follow the redirect to HTTPS. Such a client
	// survives -tls-required with its plain addresses, provided that it trusts the CA.
	FollowsRedirect bool `json:"follows_redirect,omitempty"`
}

// PlainHost is the Host header of a plain HTTP request, and so the target of its redirect to HTTPS.
type PlainHost struct {
	Host  string `json:"host"`
	AgoMS int64  `json:"ago_ms"`
}

// FailedHandshakes counts the recent TLS handshakes of one client that failed for the same cause.
type FailedHandshakes struct {
	// Address is the client's IP address.
	Address string `json:"address"`
	// Cause is the reason label of raftlookupd_tls_handshake_failures_total, such as distrusted.
	Cause string `json:"cause"`
	Count int    `json:"count"`
}

// WithoutAddresses returns a copy for callers who may not see the addresses of other clients.
func (c ClientTLS) WithoutAddresses() ClientTLS {
	plain := c.Plain
	c.Plain = nil
	c.Hosts = nil
	c.Failed = nil
	for _, client := range plain {
		c.Plain = append(c.Plain, PlainClient{AgoMS: client.AgoMS, FollowsRedirect: client.FollowsRedirect})
	}
	return c
}
