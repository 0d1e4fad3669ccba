package api

// Keyring describes the keys that the replicas of a cluster share. It contains no key material.
type Keyring struct {
	Keys []SharedKey `json:"keys"`
	// Replicas is the number of replicas that should hold the keys.
	Replicas int `json:"replicas"`
	// Replacing is true while a key rotation is in progress. The rotation ends when every replica
	// holds only the newest keys.
	Replacing bool `json:"replacing"`
	// Waiting lists the replicas that must confirm the keys before the rotation can continue.
	Waiting []KeysMissing `json:"waiting"`
}

// SharedKey describes one key of a Keyring.
type SharedKey struct {
	Purpose KeyPurpose `json:"purpose"`
	// Fingerprint is 8 hexadecimal digits that identify the key.
	Fingerprint string `json:"fingerprint"`
	// InUse reports that the leader uses this key. Other keys are only accepted.
	InUse bool `json:"in_use"`
	// Installed counts the replicas that hold the key, and UsedBy counts the replicas that use it.
	Installed int `json:"installed"`
	UsedBy    int `json:"used_by"`
}

// KeysMissing is a replica that has not confirmed the newest keys.
type KeysMissing struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
}
