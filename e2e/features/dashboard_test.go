package features

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// dashboard is the part of the Grafana dashboard's JSON that contains queries.
type dashboard struct {
	Panels      []panel
	Annotations struct{ List []struct{ Expr string } }
}

// panel is a row, a graph or a single value.
type panel struct {
	Type, Title string
	Targets     []struct {
		Expr           string
		Instant, Range bool
	}

	// Panels holds the panels of a collapsed row.
	Panels []panel

	FieldConfig struct{ Defaults fieldConfig }
}

// fieldConfig says how a panel displays its values.
type fieldConfig struct {
	// NoValue is the text that Grafana shows when there is no data.
	NoValue string

	// Mappings replace the text and color of a value. The dashboard maps only null and 0.
	Mappings []struct {
		Type    string
		Options struct {
			Match  string
			Result display
			Zero   display `json:"0"`
		}
	}

	Thresholds struct {
		Steps []struct {
			Color string
			Value float64
		}
	}
}

// display is how a value appears. Text is empty if the panel shows the number itself.
type display struct{ Color, Text string }

func readDashboard(t *testing.T) dashboard {
	t.Helper()
	var d dashboard
	if err := json.Unmarshal([]byte(harness.ReadFile(t, "../../deploy/monitoring/dashboard.json")), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// seriesCounter runs a PromQL query and returns the number of series in its result.
type seriesCounter func(query string) (int, error)

// require returns an error if a query has no result. A query that ends in "> 0" may be empty, as
// long as it has a result without that filter.
func (count seriesCounter) require(query string) (int, error) {
	n, err := count(query)
	if err != nil || n > 0 {
		return n, err
	}
	if unfiltered, ok := strings.CutSuffix(query, " > 0"); ok {
		_, err := count.require(unfiltered)
		return 0, err
	}
	return 0, fmt.Errorf("no data for %s", query)
}

// hasData runs the queries of all annotations and panels, including those in collapsed rows. It
// reports each query without data, and each empty panel that has no text for that case.
func (d dashboard) hasData(count seriesCounter) error {
	variables := strings.NewReplacer("$cluster", "raftlookupd", "$instance", ".+", "$__rate_interval", "10s")
	var errs []error
	for _, a := range d.Annotations.List {
		_, err := count.require(variables.Replace(a.Expr))
		errs = append(errs, err)
	}
	panels := slices.Clone(d.Panels)
	for _, row := range d.Panels {
		panels = append(panels, row.Panels...)
	}
	for _, p := range panels {
		series := 0
		for _, target := range p.Targets {
			n, err := count.require(variables.Replace(target.Expr))
			series += n
			errs = append(errs, err)
		}
		if p.Type != "row" && series == 0 && p.FieldConfig.Defaults.NoValue == "" {
			errs = append(errs, fmt.Errorf("panel %q is empty and has no noValue text", p.Title))
		}
	}
	return errors.Join(errs...)
}

// TestDashboardCheck tests hasData, which TestPrometheus runs against a real Prometheus. An idle
// cluster, where every "> 0" query is empty, must pass, and missing metrics must be reported.
func TestDashboardCheck(t *testing.T) {
	d := readDashboard(t)
	idle := func(query string) (int, error) {
		if strings.HasSuffix(query, " > 0") {
			return 0, nil
		}
		return 1, nil
	}
	if err := d.hasData(idle); err != nil {
		t.Error(err)
	}
	err := d.hasData(func(query string) (int, error) {
		if strings.Contains(query, "raftlookupd_term") || strings.Contains(query, "raftlookupd_reads_total") {
			return 0, nil
		}
		return idle(query)
	})
	for _, want := range []string{"no data for max(changes(raftlookupd_term", `"Elections" is empty`,
		"no data for sum by (level, result)"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no error %q in %v", want, err)
		}
	}
}
