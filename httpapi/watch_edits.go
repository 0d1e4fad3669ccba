package httpapi

import (
	"slices"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// This file finds the topics that a stream must send because a configuration file was edited.

// refreshTable switches to the client's current address table.
func (c *watcher) refreshTable() {
	table := c.s.Networks.Table(c.client)
	c.repeats = c.repeats || !table.Equal(c.table)
	c.table = table
}

// scopeChanged reports whether the client may have gained or lost topics since the last update. A
// stream of named topics cannot gain one, and ends if it loses one.
func (c *watcher) scopeChanged() bool { return c.all && !c.scope.Equal(c.sentScope) }

// withEdited adds the topics that an edit has affected to a selection. The result may include topics
// that the client must not see.
func (c *watcher) withEdited(topics selection, state *fsm.State) selection {
	if !c.repeats && !c.scopeChanged() {
		return topics
	}
	switch {
	case !c.all:
		for _, name := range c.topics {
			if exists, _, _ := state.Size(name, ""); exists {
				topics.names = append(topics.names, name)
			}
		}
	case c.repeats:
		topics = topics.or(everyTopic)
	}
	if c.scopeChanged() {
		topics = topics.or(func(name string, _ uint64) bool { return !c.sentScope.Includes(name) })
		topics.names = append(topics.names, c.changedWhileHidden(state)...)
	}
	slices.Sort(topics.names)
	topics.names = slices.Compact(topics.names)
	return topics
}

// changedWhileHidden returns the changed topics that were outside the client's scope at the last update,
// as far as the registry remembers them. The client may know a deleted one from before it lost its
// permission.
func (c *watcher) changedWhileHidden(state *fsm.State) []string {
	if c.hiddenSince == 0 {
		return nil
	}
	// An incomplete list is still useful, but after a restore it includes an empty name.
	changed, _ := state.ChangedSince(c.hiddenSince)
	return slices.DeleteFunc(changed, func(name string) bool { return name == "" || c.sentScope.Includes(name) })
}
