package datapath

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/raftlookupd/raftlookupd/internal/lib/files/textfile"
)

// identityFile is the file in which a replica records its cluster and, within seconds, its peers.
const identityFile = "replica.json"

// peersFile lists a peer from the first contact on.
const peersFile = "peers.json"

// Stored reports whether a replica has used the directory, and returns the addresses (host:port) of the
// other replicas that it knows or has known. A directory that cannot be read counts as used. Stored
// neither locks nor verifies anything; opening the data path does.
func Stored(path string) (used bool, peers []string) {
	identity, err := readIdentity(path)
	if err != nil {
		return !errors.Is(err, os.ErrNotExist), nil
	}
	peers = slices.Concat(identity.Given, identity.Peers)
	for _, former := range identity.Former {
		peers = append(peers, former.Addresses...)
	}
	var table struct{ Peers []struct{ Gossip string } }
	text, _ := textfile.Read(filepath.Join(path, peersFile), textfile.Limit) // The file is optional.
	if len(identity.Peers) == 0 && json.Unmarshal([]byte(text), &table) == nil {
		for _, peer := range table.Peers {
			if peer.Gossip != "" {
				peers = append(peers, peer.Gossip)
			}
		}
	}
	return identity.Cluster != "" || len(peers) > 0, peers
}

// MemberName returns the name under which the directory's replica belongs to a cluster, and which it therefore
// cannot change. The result is "" if there is none, or if it cannot be read.
func MemberName(path string) string {
	identity, err := readIdentity(path)
	if err != nil || identity.Cluster == "" || identity.Reset {
		return ""
	}
	return identity.Name
}

// identity holds some fields of identityFile.
type identity struct {
	Name         string
	Cluster      string `json:"cluster_id"`
	Given, Peers []string
	Former       []struct{ Addresses []string }
	// Reset is set if the next start erases the data.
	Reset bool
}

func readIdentity(path string) (is identity, err error) {
	text, err := textfile.Read(filepath.Join(path, identityFile), textfile.Limit)
	if err != nil {
		return is, err
	}
	err = json.Unmarshal([]byte(text), &is)
	return is, err
}
