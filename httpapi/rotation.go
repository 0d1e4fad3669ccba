package httpapi

import (
	"hash/maphash"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/fsm"
)

// nsqMediaType is what go-nsq and pynsq send in Accept, followed by a version.
const nsqMediaType = "application/vnd.nsq"

var turnSeed = maphash.MakeSeed()

// turnOf returns the rotation of a lookup's nsqds for the request's connection, or 0 if they stay sorted.
// A consumer with a low max_in_flight reads only from the first nsqd, so NSQ's client libraries must not
// all get the same order.
func turnOf(r *http.Request) uint64 {
	isNSQ := func(accept string) bool { return strings.Contains(accept, nsqMediaType) }
	if !slices.ContainsFunc(r.Header["Accept"], isNSQ) || slices.ContainsFunc(r.Header["User-Agent"], isLookupctl) {
		return 0
	}
	return maphash.String(turnSeed, r.RemoteAddr)
}

func isLookupctl(userAgent string) bool { return strings.HasPrefix(userAgent, "lookupctl/") }

// rotation is the body of a lookup in the order of one connection.
type rotation struct {
	body *fsm.LookupBody
	turn uint64
}

// write joins the parts in a buffer, because net/http would make a system call for each large one.
func (r rotation) write(w io.Writer) {
	out := newChunkBuffer(w)
	defer out.close()
	for _, part := range r.body.Rotated(r.turn) {
		_, _ = out.Write(part)
	}
}
