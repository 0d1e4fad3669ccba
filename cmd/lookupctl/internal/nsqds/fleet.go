package nsqds

import (
	"time"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/output"
	"github.com/raftlookupd/raftlookupd/internal/lib/await"
	"github.com/raftlookupd/raftlookupd/internal/lib/host"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// maxNames is how many nsqds an error lists.
const maxNames = 10

// Fleet reaches the nsqds that are registered with one lookupd or cluster.
type Fleet struct {
	Lookupd *client.Client
	API     nsqdapi.Client
	// Host connects to other lookupds, and resolves their names.
	Host host.Host
	// Out receives warnings and progress.
	Out *output.Printer
	// PollEvery is the pause between two attempts of a request.
	PollEvery time.Duration

	// clusterMu guards cluster, which is nil until a check needs it.
	clusterMu await.Mutex
	cluster   *clusterInfo
}
