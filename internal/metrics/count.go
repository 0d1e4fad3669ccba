package metrics

import dto "github.com/prometheus/client_model/go"

// Count returns the number of the route's responses with status 200, 404 or 503. These are the
// statuses that a well-formed and authorized request can receive.
func (r *Route) Count() uint64 {
	var total float64
	for _, counter := range r.frequent {
		var m dto.Metric
		_ = counter.Write(&m) // A counter cannot fail to write its value.
		total += m.GetCounter().GetValue()
	}
	return uint64(total)
}
