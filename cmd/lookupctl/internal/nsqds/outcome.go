package nsqds

import (
	"cmp"
	"crypto/x509"
	"errors"

	"github.com/raftlookupd/raftlookupd/cmd/lookupctl/internal/client"
	"github.com/raftlookupd/raftlookupd/internal/diag"
	"github.com/raftlookupd/raftlookupd/internal/nsqdapi"
)

// Outcome says what became of a step.
type Outcome struct {
	Step
	Result Result
	// Created holds the channels that the step has created, and Remaining those that the nsqd may still lack.
	Created, Remaining []string
	// Err is the cause of the results Failed, Skipped and LeftPaused.
	Err   error
	Pause Pause
	// Waiting holds the messages that were seen waiting for the topic's first channels.
	Waiting nsqdapi.Queue
}

// Result classifies an Outcome.
type Result int

const (
	// Done means that the nsqd has the channels now.
	Done Result = iota
	// DoneByReplicas means that the step failed with Err, but the registry shows the channels on the nsqd now.
	DoneByReplicas
	// NothingToDo means that the nsqd already had the channels, or no longer has the topic.
	NothingToDo
	// Failed means that channels are missing, and that repeating the command is enough.
	Failed
	// Skipped means that the step was not tried, after an interrupt or a failure on the same nsqd.
	Skipped
	// LeftPaused means that the topic may deliver nothing until the operator finishes the step.
	LeftPaused
)

// HasFailed reports whether channels are missing, and repeating the command is enough.
func (o Outcome) HasFailed() bool { return o.Result == Failed || o.Result == Skipped }

// Pause is what a step has learned about a pause of its topic.
type Pause int

const (
	// PauseUnknown means that the step did not need to ask.
	PauseUnknown Pause = iota
	// NotPaused means that the topic delivers.
	NotPaused
	// AlreadyPaused means that somebody else has paused the topic, so it stays paused.
	AlreadyPaused
	// PauseMayFollow means that a request to pause the topic timed out, and may yet arrive.
	PauseMayFollow
)

// String names the step's topic and nsqd.
func (s Step) String() string { return "topic " + s.Topic + " on " + s.Nsqd.DisplayName() }

// Curl returns the command that posts to a route of the step's nsqd. channel may be empty.
func (s Step) Curl(path, channel string) string {
	query := client.Params("topic", s.Topic, "channel", channel).Encode()
	return "curl -fsS -X POST " + diag.Quote("http://"+s.Nsqd.HTTPAddress()+path+"?"+query)
}

// Advice returns the next step after a request to an nsqd has failed, to be appended to the error.
func Advice(err error) string {
	switch {
	case errors.Is(err, errOtherNsqd):
		return "; check its -broadcast-address and -broadcast-http-port, or restart it if its machine was renamed"
	case errors.As(err, new(*nsqdapi.Error)):
		return "; check the nsqd's log"
	}
	return cmp.Or(adviceOnTLS(err), "; make its HTTP port reachable from this machine")
}

// adviceOnTLS is like client.AdviceOnTLS, for a request to an nsqd. A timer's --cacert is the file with which
// the replica verifies clients, so the nsqds' CA must stay out of it.
func adviceOnTLS(err error) string {
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		return "; name the CA that signed its certificate in SSL_CERT_FILE"
	}
	return client.AdviceOnTLS(err)
}
