package rpc

// AdmissionPath is the route at which a joining replica asks why it has not been added to the
// cluster yet.
const AdmissionPath = "/admission"

// AdmissionAnswer is the response at AdmissionPath.
type AdmissionAnswer struct {
	// Leader and Name are the ID and the name of the current leader. They are empty if there is
	// none.
	Leader string `json:"leader"`
	Name   string `json:"name"`
	// Refused is the reason why the leader rejects the joining replica. The field is empty if the
	// replica is not rejected.
	Refused string `json:"refused,omitempty"`
	// Delayed describes what the leader is waiting for before it adds the joining replica. The
	// field is empty if there is no delay.
	Delayed string `json:"delayed,omitempty"`
}
