// Package api defines the JSON documents and the errors of the HTTP API. The daemon and lookupctl
// share these definitions.
//
// Field names, enumerated values and error messages such as NO_LEADER are part of the public
// interface and never change. Fields may be added, and text that is meant for people may be reworded.
package api
