package storage

import (
	"encoding/json"
	"fmt"
	"slices"
)

// Phase says where a replica is between its first start and its departure. It is durable. Only
// DataPath.Enter changes it:
//
//	phase     meaning                                                                   may become
//	New       it belongs to no cluster                                                  Joining, Forming, Admitted
//	Joining   as New, but it was told to join a cluster or has left one: it never       Joining, Forming, Admitted
//	          forms a cluster alone
//	Forming   it may have written the first entry of a new cluster                      Joining, Forming, Admitted, Member, Leaving
//	Admitted  it belongs to a cluster, and its log is still empty                       Admitted, Member, Leaving
//	Member    it belongs to a cluster, and its log has had entries: an empty log is     Member, Leaving
//	          a damaged one
//	Leaving   its next start deletes the log, and takes a new id                        Leaving, Joining
type Phase uint8

// The phases of a replica.
const (
	New Phase = iota
	Joining
	Forming
	Admitted
	Member
	Leaving
)

// next holds for each phase those that may follow it.
var next = [...][]Phase{
	New:      {Joining, Forming, Admitted},
	Joining:  {Joining, Forming, Admitted},
	Forming:  {Joining, Forming, Admitted, Member, Leaving},
	Admitted: {Admitted, Member, Leaving},
	Member:   {Member, Leaving},
	Leaving:  {Leaving, Joining},
}

// String returns the name of the phase.
func (p Phase) String() string {
	if names := [...]string{"new", "joining", "forming", "admitted", "member", "leaving"}; int(p) < len(names) {
		return names[p]
	}
	return fmt.Sprintf("Phase(%d)", uint8(p))
}

// Enter changes the phase, and with it what change changes. Both become durable, or neither does.
// It returns an error when the phase may not follow the present one. It waits for the disk.
func (d *DataPath) Enter(p Phase, change func(*Identity)) error {
	return d.update(func(me *Identity) error {
		if !slices.Contains(next[me.Phase], p) {
			return fmt.Errorf("a replica that is %s cannot become %s", me.Phase, p)
		}
		me.Phase = p
		change(me)
		return nil
	})
}

// The words for phases in IdentityFile are those of release 0.1.0, because that release may have to
// read the file again.
type phaseWords struct {
	Forming      bool `json:"forming,omitempty"`
	Bootstrapped bool `json:"bootstrapped"`
	Joins        bool `json:"joins,omitempty"`
	Reset        bool `json:"reset,omitempty"`
}

func (p Phase) words() phaseWords {
	return phaseWords{
		Forming:      p == Forming,
		Bootstrapped: p == Member || p == Leaving,
		Joins:        p == Joining || p == Leaving,
		Reset:        p == Leaving,
	}
}

// phase returns the phase of a replica of that cluster.
func (w phaseWords) phase(cluster string) Phase {
	switch {
	case w.Reset:
		return Leaving
	case w.Bootstrapped:
		return Member
	case w.Forming:
		return Forming
	case cluster != "":
		return Admitted
	case w.Joins:
		return Joining
	}
	return New
}

// MarshalJSON implements json.Marshaler.
func (i Identity) MarshalJSON() ([]byte, error) {
	type plain Identity
	return json.Marshal(struct {
		plain
		phaseWords
	}{plain(i), i.Phase.words()})
}

// UnmarshalJSON implements json.Unmarshaler.
func (i *Identity) UnmarshalJSON(b []byte) error {
	type plain Identity
	var is struct {
		plain
		phaseWords
	}
	err := json.Unmarshal(b, &is)
	*i = Identity(is.plain)
	i.Phase = is.phase(is.Cluster)
	return err
}
