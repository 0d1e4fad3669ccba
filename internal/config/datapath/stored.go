package datapath

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/lib/files/textfile"
)

// identityFile is the file in which a replica records its cluster and its peers.
const identityFile = "replica.json"

// Stored reports whether a replica has used the directory, and returns the addresses (host:port) of the
// other replicas that it knows or has known. A directory that cannot be read counts as used. Stored
// neither locks nor verifies anything; opening the data path does.
func Stored(path string) (used bool, peers []string) {
	var identity struct {
		Cluster      string `json:"cluster_id"`
		Given, Peers []string
		Former       []struct{ Addresses []string }
	}
	text, err := textfile.Read(filepath.Join(path, identityFile), textfile.Limit)
	if err != nil || json.Unmarshal([]byte(text), &identity) != nil {
		return !errors.Is(err, os.ErrNotExist), nil
	}
	peers = slices.Concat(identity.Given, identity.Peers)
	for _, former := range identity.Former {
		peers = append(peers, former.Addresses...)
	}
	return identity.Cluster != "" || len(peers) > 0, peers
}
