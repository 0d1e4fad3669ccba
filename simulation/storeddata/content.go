package storeddata

import "time"

// ContentFile is the name of the file that holds a Content as JSON.
const ContentFile = "content.json"

// Content is what a release reported about its data just before it was stopped.
type Content struct {
	Registry Registry  `json:"registry"`
	Replicas []Replica `json:"replicas"`
	Keys     []Key     `json:"keys"`
	// Drained is the field of that name in /cluster/nsqds.
	Drained any `json:"drained"`
	// Responses maps the targets of GET requests to the decoded responses.
	Responses map[string]any `json:"responses"`
}

// Registry is the response of /cluster/fingerprint.
type Registry struct {
	Index       uint64 `json:"index"`
	Fingerprint string `json:"fingerprint"`
}

// Replica holds the stored fields of /cluster/status.
type Replica struct {
	Name       string    `json:"name"`
	ID         string    `json:"id"`
	ClusterID  string    `json:"cluster_id"`
	Term       uint64    `json:"term"`
	LastBackup time.Time `json:"last_backup,omitzero"`
	Addresses  struct {
		TCP string `json:"tcp"`
	} `json:"addresses"`
}

// Key holds the stored fields of a key in /cluster/keyring.
type Key struct {
	Purpose     string `json:"purpose"`
	Fingerprint string `json:"fingerprint"`
}
