package storage

import (
	"encoding/json"
	"fmt"
	"slices"
)

// Phase is the durable membership state of a replica. Only DataPath.Enter changes it.
type Phase uint8

const (
	// New means that the replica belongs to no cluster.
	New Phase = iota
	// Joining is like New, but the replica has left a cluster or was told to join one. A replica in
	// this phase never bootstraps a cluster on its own.
	Joining
	// Forming means that the replica may have written the first entry of a new cluster.
	Forming
	// Admitted means that the replica belongs to a cluster, but its log is still empty.
	Admitted
	// Member means that the replica belongs to a cluster and has stored entries. From then on, an
	// empty log is a sign of corruption.
	Member
	// Leaving means that the next start deletes the replica's data and gives it a new ID.
	Leaving
)

// next lists, for each phase, the phases that may follow it.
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

// Enter moves the replica to phase p and applies the change function to the identity, in one
// durable write. Enter returns an error if p may not follow the current phase.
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

// phaseFlags is the stored form of a Phase in IdentityFile.
type phaseFlags struct {
	Forming      bool `json:"forming,omitempty"`
	Bootstrapped bool `json:"bootstrapped"`
	Joins        bool `json:"joins,omitempty"`
	Reset        bool `json:"reset,omitempty"`
}

func (p Phase) flags() phaseFlags {
	return phaseFlags{
		Forming:      p == Forming,
		Bootstrapped: p == Member || p == Leaving,
		Joins:        p == Joining || p == Leaving,
		Reset:        p == Leaving,
	}
}

// phase decodes the flags, given the stored cluster ID.
func (f phaseFlags) phase(cluster string) Phase {
	switch {
	case f.Reset:
		return Leaving
	case f.Bootstrapped:
		return Member
	case f.Forming:
		return Forming
	case cluster != "":
		return Admitted
	case f.Joins:
		return Joining
	}
	return New
}

// MarshalJSON implements json.Marshaler.
func (i Identity) MarshalJSON() ([]byte, error) {
	type plain Identity
	return json.Marshal(struct {
		plain
		phaseFlags
	}{plain(i), i.Phase.flags()})
}

// UnmarshalJSON implements json.Unmarshaler.
func (i *Identity) UnmarshalJSON(b []byte) error {
	type plain Identity
	var is struct {
		plain
		phaseFlags
	}
	err := json.Unmarshal(b, &is)
	*i = Identity(is.plain)
	i.Phase = is.phase(is.Cluster)
	return err
}
