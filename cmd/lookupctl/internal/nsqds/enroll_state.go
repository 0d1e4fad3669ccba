package nsqds

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/ctl/enroll"
)

// FormerAddresses records the replicas' addresses in enroll's state file, and returns the recorded
// addresses that no replica has any more. The cluster forgets the address of a removed replica, and
// a probe cannot tell that address from another cluster's lookupd that is down or behind a firewall.
//
// Each line holds a cluster ID and an address. The ID keeps a replica that has lost its data and
// formed a cluster of its own from taking the other replicas for removed ones. The file is only
// appended to, so runs may share it, and an address whose line was torn is written again.
func FormerAddresses(path, clusterID string, replicas []enroll.Replica) ([]string, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	var recorded, current []string
	text, err := io.ReadAll(f)
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) == 2 && fields[0] == clusterID {
			recorded = append(recorded, fields[1])
		}
	}
	for _, r := range replicas {
		if err == nil && !slices.Contains(recorded, r.TCP) {
			_, err = f.WriteString(clusterID + " " + r.TCP + "\n")
		}
		current = append(current, r.TCP)
	}
	return enroll.Without(recorded, current), errors.Join(err, f.Close())
}
