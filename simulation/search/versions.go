package search

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/nsqlookupd"
)

// version identifies the content of a listing, by its index or its ETag.
type version struct {
	cluster string
	request nsqlookupd.Listing
	header  string
	value   string
}

// checkVersion checks that all responses with the same index or ETag have the same content. Otherwise a long
// poll would miss a change, or a cache would keep an old listing. Only the lookups of NSQ's client libraries may
// differ, by a rotation of their nsqds, and then they must not share an ETag.
func (g *group) checkVersion(s *sighting) {
	header := s.response.Header
	if !s.served() || header.Get("X-Raftlookup-Overlay") != "" {
		return
	}
	for _, name := range []string{"X-Raftlookup-Index", "ETag"} {
		v := version{header.Get("X-Raftlookup-Cluster"), s.request, name, header.Get(name)}
		first := g.versions[v]
		if first != nil {
			mayRotate := name != "ETag" && (first.mayBeRotated() || s.mayBeRotated())
			same := bytes.Equal(first.response.Body, s.response.Body) ||
				(mayRotate && isRotation(first.response.Body, s.response.Body))
			g.verifyListing(checkVersions, same, s, "%s and %s respond with the same %s, %s, but the first had %s",
				first.node, s.node, name, v.value, first.response.Body)
		}
		// Keep another client's response if there is one, so that all of those are compared byte for byte.
		if v.value != "" && (first == nil || first.mayBeRotated()) {
			g.versions[v] = s
		}
	}
}

func (s *sighting) mayBeRotated() bool {
	return s.request.Path == "/lookup" && s.accept == simulation.AcceptNSQ
}

// isRotation reports whether a rotation of its nsqds turns one lookup's body into the other.
func isRotation(body, other []byte) bool {
	var lookup struct{ Producers []json.RawMessage }
	if json.Unmarshal(body, &lookup) != nil {
		return false
	}
	var nsqds [][]byte
	for _, producer := range lookup.Producers {
		nsqds = append(nsqds, producer)
	}
	comma := []byte(",")
	for i := range nsqds {
		rotated := bytes.Join(slices.Concat(nsqds[i:], nsqds[:i]), comma)
		if bytes.Equal(bytes.Replace(body, bytes.Join(nsqds, comma), rotated, 1), other) {
			return true
		}
	}
	return false
}
