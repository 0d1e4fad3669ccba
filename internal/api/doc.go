// Package api defines the JSON documents and the errors of the HTTP API, which the daemon and
// lookupctl share.
//
// Field names, enumerated values and error messages such as NO_LEADER are part of the public
// interface and never change. Fields may be added, and text that is meant for people may be reworded.
package api
