package daemon

import (
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/raftlookupd/raftlookupd/cluster"
)

// Recover writes to out what a data path has. With yes it also makes its replica the only one of a new cluster.
func Recover(out io.Writer, dataPath string, yes bool, log *slog.Logger) error {
	s, err := cluster.Recover(dataPath, !yes, log)
	if err != nil {
		return err
	}
	var text strings.Builder
	fmt.Fprintf(&text, "Data path %s: replica %s (id %.8s…) of cluster %.8s….\n", dataPath, s.Name, s.ID, s.Cluster)
	fmt.Fprintf(&text,
		"Its log ends at term %d, entry %d. The registry there has topics: %d, channels: %d, producers: %d.\n",
		s.LastTerm, s.LastIndex, s.Registry.Topics, s.Registry.Channels, s.Registry.Producers)
	fmt.Fprintf(&text, "The cluster's other replicas: %s.\n\n", otherServers(s))
	if yes {
		fmt.Fprintf(&text, "Replica %s is now the only one of a new cluster. Next:\n"+
			"  1. make sure that no other replica of the old cluster runs: a majority of them would continue it;\n"+
			"  2. start %[1]s as usual;\n"+
			"  3. on each other machine, move the data path away and start the replica as usual: it joins as a new one.\n", s.Name)
	} else {
		fmt.Fprintf(&text,
			"Recovery makes %s the only replica of a new cluster with this registry. Changes that only the other\n"+
				"replicas have are lost, and no replica can join the new cluster with its old data.\n\n"+
				"First stop the other replicas and move their data paths away, because a majority of them would continue the old\n"+
				"cluster beside the new one. If several replicas survived, recover the one with the longest log: the highest term,\n"+
				"then the highest entry.\n\n"+
				"Nothing was changed. To recover, run: raftlookupd recover -data-path %s -yes\n", s.Name, dataPath)
	}
	_, err = io.WriteString(out, text.String())
	return err
}

func otherServers(s *cluster.Survivor) string {
	var list []string
	for _, server := range s.Servers {
		if server.ID == s.ID {
			continue
		}
		name := server.Name
		if name == "" {
			name = fmt.Sprintf("id %.8s…", server.ID)
		}
		if !server.Votes {
			name += " (reader)"
		}
		list = append(list, name)
	}
	if len(list) == 0 {
		return "none"
	}
	return strings.Join(list, ", ")
}
