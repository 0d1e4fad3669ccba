package storage

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// CheckEntry returns an error if the content of an entry is damaged.
func CheckEntry(entry *raft.Log) error {
	switch {
	case entry.Type == raft.LogCommand:
		return fsm.CheckEntry(entry.Data)
	case entry.Type == raft.LogConfiguration:
		_, err := DecodeConfiguration(entry.Data)
		return err
	case len(entry.Data) > 0:
		return fmt.Errorf("%d bytes of unexpected data in an entry of type %s", len(entry.Data), entry.Type)
	}
	return nil
}

// DecodeConfiguration decodes a Raft configuration. The result is an error for any configuration
// that hashicorp/raft would panic on or would never write.
func DecodeConfiguration(data []byte) (c raft.Configuration, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("configuration: %v", p)
		}
	}()
	c = raft.DecodeConfiguration(data)
	seen := make(map[string]bool, 2*len(c.Servers))
	voters := 0
	for _, s := range c.Servers {
		id, address := "id "+string(s.ID), "address "+string(s.Address)
		switch {
		case s.ID == "" || s.Address == "":
			return c, errors.New("configuration: a server has no id or no address")
		case seen[id] || seen[address]:
			return c, fmt.Errorf("configuration: duplicate server %s", s.ID)
		case s.Suffrage != raft.Voter && s.Suffrage != raft.Nonvoter && s.Suffrage != raft.Staging:
			return c, fmt.Errorf("configuration: server %s has suffrage %d", s.ID, s.Suffrage)
		}
		seen[id], seen[address] = true, true
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	if voters == 0 {
		return c, errors.New("configuration: no server votes")
	}
	return c, nil
}
