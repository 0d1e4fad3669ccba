package nsqds

import (
	"cmp"
	"errors"
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// maxListed is how many nsqds a warning lists, and maxNames how many channels or candidates.
const (
	maxListed = 5
	maxNames  = 10
)

// Fleet reaches the nsqds that are registered with one lookupd or cluster.
type Fleet struct {
	Lookupd *client.Client
	API     nsqdapi.Client
	// Host connects to other lookupds, and resolves their names.
	Host host.Host
	// Out receives warnings and progress.
	Out   *output.Printer
	Names *client.Names
	// PollEvery is the pause between two attempts of a request.
	PollEvery time.Duration
}

// adviceOnNsqd returns the next step after a failed request to an nsqd, to be appended to the error
// message.
func adviceOnNsqd(err error) string {
	if errors.As(err, new(*nsqdapi.Error)) {
		return "; check the nsqd's log"
	}
	return cmp.Or(client.AdviceOnTLS(err), "; make its HTTP port reachable from this machine")
}
