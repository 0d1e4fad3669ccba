package api

// Keyring tells which keys the replicas of a cluster share, without the keys.
type Keyring struct {
	Keys      []SharedKey   `json:"keys"`
	Replicas  int           `json:"replicas"`  // how many should have them
	Replacing bool          `json:"replacing"` // until every replica has only the newest
	Waiting   []KeysMissing `json:"waiting"`   // for these replicas, before the next step
}

// SharedKey is one key.
type SharedKey struct {
	Purpose     KeyPurpose `json:"purpose"`
	Fingerprint string     `json:"fingerprint"` // 8 hexadecimal digits
	InUse       bool       `json:"in_use"`      // by the leader; other keys are only accepted
	Installed   int        `json:"installed"`   // number of replicas that have it
	UsedBy      int        `json:"used_by"`     // number of replicas that use it
}

// KeysMissing is a replica that has not confirmed the newest keys.
type KeysMissing struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}
