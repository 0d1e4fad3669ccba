package diag

// RepairMode says which nsqds a replica gives their missing channels. It is empty if the replica does not say.
type RepairMode string

const (
	// RepairOn means all nsqds that are connected to the replica.
	RepairOn RepairMode = "on"
	// RepairOff means none, because of -create-missing-channels=false.
	RepairOff RepairMode = "off"
	// RepairLocal means at most those on the replica's machine, because it serves HTTP only on a loopback address.
	RepairLocal RepairMode = "local"
)

// Repair is what only a replica itself knows about the repair of its nsqds. Its lists hold only the first few items.
type Repair struct {
	Mode     RepairMode     `json:"mode,omitempty"`
	Failures []FailedRepair `json:"failures,omitempty"`
	Suspects []Suspect      `json:"suspects,omitempty"`
}

// Nsqd identifies an nsqd by its broadcast address and TCP port.
type Nsqd struct {
	Address string `json:"address"`
	Port    int    `json:"port"`
}

// FailedRepair is a topic whose owed channels a replica has been unable to create on an nsqd for a while.
type FailedRepair struct {
	Nsqd  Nsqd   `json:"nsqd"`
	Topic string `json:"topic"`
	// Channels holds the first of the owed channels, and Owed counts them all.
	Channels []string `json:"channels"`
	Owed     int      `json:"owed"`
	// IsBare is set if the topic has no channel on the nsqd. Blockers then holds the first of the registered channels
	// that it is not owed.
	IsBare   bool     `json:"bare,omitempty"`
	Blockers []string `json:"blockers,omitempty"`
	// Reason is why a call to the nsqd has failed, and may quote the nsqd. It is empty if no call has.
	Reason string `json:"reason,omitempty"`
	// Advice says how to fix Reason.
	Advice string `json:"advice,omitempty"`
}

// Suspect is an nsqd that may be the one of a recorded pause, under a new name.
type Suspect struct {
	Nsqd    Nsqd   `json:"nsqd"`
	Topic   string `json:"topic"`
	PauseID string `json:"pause_id"`
}
