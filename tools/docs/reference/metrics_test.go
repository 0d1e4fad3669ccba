package reference

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"testing"
	"text/template"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/raftlookupd/raftlookupd/simulation"
	"github.com/raftlookupd/raftlookupd/testkit/certstest"
)

// metric is a row of the reference of metrics.
type metric struct {
	Name, Type, Help string
	Labels           []string
}

// scrape returns /metrics of a replica that exports every metric: a leader with a follower and a
// certificate.
func scrape(t *testing.T) (exposition []byte) {
	t.Helper()
	simulation.Run(t, 1, func(w *simulation.World) {
		files := certstest.New(w.T, "ca").Replica(w.T)
		leader := w.StartCluster(3, "-tls-cert="+files.Cert, "-tls-key="+files.Key).AwaitLeader()
		response, err := leader.Get("/metrics")
		w.Must(err)
		w.Must(response.Err())
		exposition = response.Body
	})
	return exposition
}

// metricsPage returns the reference of metrics.
func metricsPage(t *testing.T) string {
	t.Helper()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(scrape(t)))
	if err != nil {
		t.Fatal(err)
	}
	var tables struct{ Own, Libraries []metric }
	for _, name := range slices.Sorted(maps.Keys(families)) {
		family := families[name]
		m := metric{Name: name, Type: strings.ToLower(family.GetType().String()), Help: family.GetHelp()}
		for _, label := range family.GetMetric()[0].GetLabel() {
			m.Labels = append(m.Labels, label.GetName())
		}
		if m.Help == "" {
			t.Errorf("%s has no help text", name)
		}
		switch prefix, _, _ := strings.Cut(name, "_"); prefix {
		case "go", "process": // These depend on the platform and on the version of Go.
		case "raftlookupd":
			tables.Own = append(tables.Own, m)
		default:
			tables.Libraries = append(tables.Libraries, m)
		}
	}
	var page strings.Builder
	layout := template.Must(template.New("metrics.tmpl").Funcs(functions(root)).ParseFiles("metrics.tmpl"))
	if err := layout.Execute(&page, tables); err != nil {
		t.Fatal(err)
	}
	return page.String()
}
