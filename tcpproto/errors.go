package tcpproto

import (
	"errors"

	"github.com/raftlookupd/raftlookupd/internal/listen/wrongport"
)

// ErrCloseTimeout is returned by Server.Close if a connection's goroutine has not exited within 5 s
// because a Session method is blocked.
var ErrCloseTimeout = errors.New("connections still busy after close timeout")

// Error codes. The first five are nsqlookupd's, and the last three are specific to raftlookupd.
const (
	codeBadProtocol = "E_BAD_PROTOCOL"
	codeInvalid     = "E_INVALID"
	codeBadBody     = "E_BAD_BODY"
	codeBadTopic    = "E_BAD_TOPIC"
	codeBadChannel  = "E_BAD_CHANNEL"
	codePending     = "E_PENDING"
	codeUnavailable = "E_UNAVAILABLE"
	codeLimit       = "E_LIMIT"
)

// protocolError is an error that is sent to the client.
type protocolError struct {
	code string
	text string
	// fatal is set if the connection closes after this error.
	fatal bool
	// cause is only logged, never sent to the client. It may be nil.
	cause error
	// http is set if the client speaks HTTP.
	http bool
}

// framed returns the error in its wire format.
func (e *protocolError) framed() []byte {
	if e.http {
		return wrongport.ToHTTP(e.text)
	}
	return frame(e.Error())
}

// Error returns the text that the client receives.
func (e *protocolError) Error() string {
	if e.text == "" {
		return e.code
	}
	return e.code + " " + e.text
}

func (e *protocolError) Unwrap() error { return e.cause }

func fatal(code, text string, cause error) *protocolError {
	return &protocolError{code: code, text: text, fatal: true, cause: cause}
}
