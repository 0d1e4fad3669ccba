package ctl

import (
	"cmp"
	"errors"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// nsqdAPI returns a client for nsqds. The client never sends the token, which is meant for replicas
// only.
func (p *program) nsqdAPI() nsqdapi.Client {
	return nsqdapi.Client{HTTP: nsqdapi.NewHTTP(p.host, p.creds.Files, p.client.Timeout)}
}

// adviceOnNsqd returns the next step after a failed request to an nsqd, to be appended to the error
// message.
func adviceOnNsqd(err error) string {
	if errors.As(err, new(*nsqdapi.Error)) {
		return "; check the nsqd's log"
	}
	return cmp.Or(client.AdviceOnTLS(err), "; make its HTTP port reachable from this machine")
}
