package search

import (
	"slices"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// wasHeldThrough reports whether a node lists a deleted name because of a limit that cluster/DESIGN.md states: the
// deletion found nothing in the registry, and a replica that held the durable name back missed the request.
//
// It replays the committed log, which shows what the deletion found and whose entry created the name afterwards.
// Until there is such an entry, only the replica that holds the name may list it.
func (g *group) wasHeldThrough(deletion *order, name entry, listedBy *node) bool {
	covers := func(d fsm.Deletion) bool {
		return d.Topic == name.Topic && (d.Channel == "" || d.Channel == name.Channel)
	}
	registry := fsm.New()
	var holder string
	for _, e := range g.ledger.committedEntries(g.id) {
		existed := hasName(registry.State(), name)
		outcome, err := registry.Apply(e.Index, e.Data)
		g.Must(err)
		switch {
		case e.AppendedAt.Before(deletion.began):
		case slices.ContainsFunc(outcome.Requested, covers):
			return false
		case !existed && hasName(registry.State(), name):
			holder = outcome.Replica
		}
	}
	if !hasName(registry.State(), name) {
		holder = listedBy.inspection.ID
	}
	_, hadAccepted := deletion.missedBy[holder][name]
	return hadAccepted && !isEphemeral(name)
}

func hasName(state *fsm.State, name entry) bool {
	hasTopic, hasChannel, _ := state.Size(name.Topic, name.Channel)
	return hasTopic && (hasChannel || name.Channel == "")
}
