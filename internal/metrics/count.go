package metrics

import dto "github.com/prometheus/client_model/go"

// Count returns how many requests the route has responded to with 200, 404 or 503, which are the
// responses to well-formed and authorized requests.
func (r *Route) Count() uint64 {
	var total float64
	for _, counter := range r.frequent {
		var m dto.Metric
		_ = counter.Write(&m) // A counter cannot fail to write its value.
		total += m.GetCounter().GetValue()
	}
	return uint64(total)
}
