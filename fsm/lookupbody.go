package fsm

import "fmt"

// LookupBody is a rendered response to /lookup. It is shared between requests and must not be modified.
type LookupBody struct {
	JSON []byte
	// bounds holds the offset in JSON of each producer that takes part in a rotation, and then the
	// offset at which another one would begin. It is nil if fewer than two take part.
	bounds []int
}

// Render returns the body of a result whose first producers, as many as rotating says, are equally
// good for the client. The others always stay last.
func (r LookupResult) Render(rotating int) *LookupBody {
	producers := make([][]byte, len(r.Producers))
	for i := range r.Producers {
		producers[i] = marshal(&r.Producers[i])
	}
	return renderLookup(r.Channels, producers, func(p []byte) []byte { return p }, rotating)
}

func renderLookup[P any](channels []string, producers []P, jsonOf func(P) []byte, rotating int) *LookupBody {
	names := marshal(channels)
	size := len(names) + len(`{"channels":,"producers":[]}`)
	for _, p := range producers {
		size += len(jsonOf(p)) + 1
	}
	b := fmt.Appendf(make([]byte, 0, size), `{"channels":%s,"producers":[`, names)
	var bounds []int
	if rotating > 1 {
		bounds = append(make([]int, 0, rotating+1), len(b))
	}
	for i, p := range producers {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, jsonOf(p)...)
		if bounds != nil && i < rotating {
			bounds = append(bounds, len(b)+1)
		}
	}
	return &LookupBody{JSON: append(b, `]}`...), bounds: bounds}
}

// Rotates reports whether the body has more than one rotation.
func (b *LookupBody) Rotates() bool { return b.bounds != nil }

// Rotated returns the parts which, joined, are the body with its producers rotated by turn places. They
// share its memory.
func (b *LookupBody) Rotated(turn uint64) [5][]byte {
	n := len(b.bounds) - 1
	if n < 2 || turn%uint64(n) == 0 {
		return [5][]byte{b.JSON}
	}
	first, cut, end := b.bounds[0], b.bounds[turn%uint64(n)], b.bounds[n]-1
	comma := cut - 1
	return [5][]byte{b.JSON[:first], b.JSON[cut:end], b.JSON[comma:cut], b.JSON[first:comma], b.JSON[end:]}
}
