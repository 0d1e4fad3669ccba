package features

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/e2e/internal/harness"
)

// TestDashboardTiles evaluates the queries of the overview's tiles with promtool, and checks how the
// results would appear. It does not run Grafana: show and showEmpty are a model of its stat panel.
func TestDashboardTiles(t *testing.T) {
	t.Parallel()
	const (
		expiry = "tls_certificate_not_after_timestamp_seconds"
		day    = 24 * 60 * 60
		now    = 60
	)
	green, orange, red := display{Color: "green"}, display{Color: "orange"}, display{Color: "red"}
	tiles := readTiles(t)
	queries := queryTest{time: now}
	for i, c := range []struct {
		tile, metric string
		samples      []int // one for each replica
		value        float64
		want         display
	}{
		{"Leader", "has_leader", []int{0, 1}, 1, green},
		{"Leader", "has_leader", []int{0, 0}, 0, red},
		{"Voters alive", "voters_alive", []int{2, 3}, 3, display{Color: "text"}},
		{"Fault tolerance", "failure_tolerance", []int{1}, 1, green},
		{"Not ready", "ready", []int{1, 1}, 0, green},
		{"Not ready", "ready", []int{0, 0, 1}, 2, red},
		{"Findings", "finding", []int{0, 0}, 0, green},
		{"Findings", "finding", []int{0, 2, 2}, 1, orange},
		{"Diverged", "registry_divergences_total", []int{0, 0}, 0, green},
		{"Diverged", "registry_divergences_total", []int{0, 1}, 1, red},
		{"Address conflicts", "producer_address_conflicts", []int{0, 0}, 0, green},
		{"Address conflicts", "producer_address_conflicts", []int{0, 1, 1}, 1, red},
		{"nsqds", "registry_producers", []int{5, 5}, 5, display{Color: "text"}},
		{"Certificate expiry", expiry, []int{now + 90*day}, 90 * day, green},
		{"Certificate expiry", expiry, []int{now + 90*day, now - 1}, -1, red},
		{"Certificate expiry", expiry, nil, 0, display{"gray", "No TLS"}},
	} {
		tile, ok := tiles[c.tile]
		if !ok {
			t.Fatalf("there is no tile %q", c.tile)
		}
		// Each case is a live cluster. The dead cluster had the same samples until the last scrape.
		job := fmt.Sprint("live", i)
		queries.addSeries("build_info", job, "1 1")
		for _, sample := range c.samples {
			queries.addSeries(c.metric, job, fmt.Sprint(sample, sample))
			queries.addSeries(c.metric, "dead", fmt.Sprint(sample, " stale"))
		}
		queries.expect(tile, job, c.value)
		if got := tile.FieldConfig.Defaults.show(c.value); got != c.want {
			t.Errorf("%s shows %v as %v, want %v", c.tile, c.value, got, c.want)
		}
	}

	queries.addSeries("build_info", "dead", "1 stale")
	// Relabeling has dropped all other metrics of this cluster, which therefore seems to have no TLS.
	queries.addSeries("build_info", "filtered", "1 1")
	for title, tile := range tiles {
		if target := tile.Targets[0]; !target.Instant || target.Range {
			t.Errorf("%s has a range query, so it keeps showing the last sample of a dead cluster", title)
		}
		want := display{"gray", "No data"}
		switch title {
		case "Leader", "Fault tolerance":
			want.Color = "red"
		case "Voters alive", "nsqds":
			want.Color = "text"
		}
		if got := tile.FieldConfig.Defaults.showEmpty(); got != want {
			t.Errorf("%s shows %v without data, want %v", title, got, want)
		}
		queries.expect(tile, "dead")
		if title != "Certificate expiry" {
			queries.expect(tile, "filtered")
		}
	}
	queries.run(t)
}

// readTiles returns the dashboard's stat panels by title.
func readTiles(t *testing.T) map[string]panel {
	t.Helper()
	tiles := map[string]panel{}
	for _, p := range readDashboard(t).Panels {
		if p.Type == "stat" {
			tiles[p.Title] = p
		}
	}
	return tiles
}

// show returns how a value appears. A mapping takes precedence over the thresholds.
func (f fieldConfig) show(value float64) display {
	for _, m := range f.Mappings {
		if m.Type == "value" && value == 0 {
			return m.Options.Zero
		}
	}
	var shown display
	for i, step := range f.Thresholds.Steps {
		if i == 0 || value >= step.Value {
			shown.Color = step.Color
		}
	}
	return shown
}

// showEmpty returns how an empty result appears. Unless null is mapped, Grafana gives it the color
// of the lowest threshold.
func (f fieldConfig) showEmpty() display {
	for _, m := range f.Mappings {
		if m.Type == "special" && m.Options.Match == "null" {
			return m.Options.Result
		}
	}
	return display{f.Thresholds.Steps[0].Color, cmp.Or(f.NoValue, "No data")}
}

// queryTest is a unit test for promtool, with two scrapes.
type queryTest struct {
	time            int // the second scrape and all queries, in Unix time
	series, queries []map[string]any
}

// addSeries adds a metric of a new instance, with its values in promtool's notation.
func (q *queryTest) addSeries(metric, job, values string) {
	q.series = append(q.series, map[string]any{
		"series": fmt.Sprintf(`raftlookupd_%s{job=%q, instance="%d"}`, metric, job, len(q.series)),
		"values": values,
	})
}

// expect requires that a tile's query returns exactly these values for a job.
func (q *queryTest) expect(tile panel, job string, values ...float64) {
	var samples []map[string]any
	for _, value := range values {
		samples = append(samples, map[string]any{"labels": "{}", "value": value})
	}
	q.queries = append(q.queries, map[string]any{
		"expr":        strings.ReplaceAll(tile.Targets[0].Expr, "$cluster", job),
		"eval_time":   fmt.Sprint(q.time, "s"),
		"exp_samples": samples,
	})
}

func (q *queryTest) run(t *testing.T) {
	t.Helper()
	_, err := exec.LookPath("promtool")
	harness.Needs(t, err)
	text, err := json.Marshal(map[string]any{"tests": []map[string]any{{
		"interval":         fmt.Sprint(q.time, "s"),
		"input_series":     q.series,
		"promql_expr_test": q.queries,
	}}})
	file := filepath.Join(t.TempDir(), "tiles.json")
	if err := errors.Join(err, os.WriteFile(file, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
