package rpc

// AdmissionPath is where a replica asks why it is not part of the cluster yet. See AdmissionAnswer.
const AdmissionPath = "/admission"

// AdmissionAnswer tells a replica why it is not part of the cluster yet.
type AdmissionAnswer struct {
	Leader  string `json:"leader"`            // id of the leader, "" for none
	Name    string `json:"name"`              // name of the leader
	Refused string `json:"refused,omitempty"` // why the leader refuses the replica, "" unless it does
	Delayed string `json:"delayed,omitempty"` // what the leader waits for, "" for nothing
}
