package view

import (
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/api"
)

// NameOf returns the name of the replica with the given id, or "" if it is not known. The replica may have left
// the cluster.
func (v *View) NameOf(id string) string {
	if known, ok := v.Registry.Head().Replica(id); ok {
		return known.Name
	}
	if m, ok := v.Members.Get(id); ok {
		return m.Name
	}
	return v.Port.Book.Name(id)
}

// IDOf returns the id of the Raft server with the given name. It returns an error of package api if no server has the
// name, or several have it.
func (v *View) IDOf(name string) (string, error) {
	var found []string
	for id := range v.Servers() {
		if v.NameOf(id) == name {
			found = append(found, id)
		}
	}
	return onlyID(name, found)
}

// onlyID returns the one id in found, the ids of all servers with the given name.
func onlyID(name string, found []string) (string, error) {
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return "", api.Errorf(api.ErrNoSuchReplica,
			"no replica of this cluster is called %s: lookupctl members lists them", name)
	}
	return "", api.Errorf(api.ErrRefused, "%d replicas have the name %s (ids %s): give the id instead",
		len(found), name, strings.Join(found, ", "))
}
