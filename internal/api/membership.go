package api

// AwaitsPromotion is the Status.Reason of a new replica that has caught up and does not vote yet.
const AwaitsPromotion = "is waiting to be promoted to voter"

// Left is the response of /cluster/leave.
type Left struct {
	Message string `json:"message"`
	// Removed lists the dead voters that were removed before the replica left. Only a forced
	// request removes dead voters.
	Removed []RemovedReplica `json:"removed,omitempty"`
}

// RemovedReplica identifies a replica that was removed from its cluster.
type RemovedReplica struct {
	Name string `json:"name"`
	ID   string `json:"id"`
}

// String returns the name and the ID.
func (r RemovedReplica) String() string { return r.Name + " (id " + r.ID + ")" }
