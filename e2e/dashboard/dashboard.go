// Package dashboard draws the Grafana dashboard of deploy/monitoring from its JSON and the answers
// of a Prometheus, because tests have no Grafana. So the documents can show it, and each panel is
// known to have data.
package dashboard

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/internal/svg"
)

// Dashboard is what is drawn of one.
type Dashboard struct {
	Title       string
	Panels      []*Panel
	Annotations struct {
		List []struct{ Name, Expr string }
	}
	period Period
	marks  []float64 // of annotations, in minutes
}

// Panel is a row, a graph or a single value.
type Panel struct {
	Type, Title string
	GridPos     struct{ X, Y, W, H float64 }
	Collapsed   bool
	Panels      []*Panel // of a collapsed row
	Targets     []struct{ Expr, LegendFormat string }
	FieldConfig struct {
		Defaults struct {
			Unit       string
			NoValue    string // is shown when there is no data
			Thresholds struct {
				Steps []struct {
					Color string
					Value *float64 // nil: it is the colour of smaller values
				}
			}
		}
	}
	curves []svg.Curve
}

// Read reads the JSON of a dashboard.
func Read(path string) (*Dashboard, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var d Dashboard
	if err := json.Unmarshal(text, &d); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &d, nil
}

// Series is one result of a query over a time.
type Series struct {
	Metric map[string]string
	Values [][2]any // a Unix time, and a value as text
}

// Period is the time that is shown.
type Period struct {
	From, To time.Time
	Step     time.Duration
}

// Ask returns what a query has during a period.
type Ask func(query string, p Period) ([]Series, error)

// find returns an error if there is nothing. But a query that ends with "> 0" may have nothing else than zeros.
func (ask Ask) find(query string, p Period) ([]Series, error) {
	found, err := ask(query, p)
	if err != nil || len(found) > 0 {
		return found, err
	}
	if all, filters := strings.CutSuffix(query, " > 0"); filters {
		_, err := ask.find(all, p)
		return nil, err
	}
	return nil, fmt.Errorf("no data for %s", query)
}

// Fill asks for the data of all panels, also of those in collapsed rows. It returns an error for
// each query that has none.
func (d *Dashboard) Fill(p Period, ask Ask) error {
	variables := strings.NewReplacer("$cluster", "raftlookupd", "$instance", ".+", "$__rate_interval", "10s")
	var missing []error
	d.period, d.marks = p, nil
	for _, a := range d.Annotations.List {
		found, err := ask.find(variables.Replace(a.Expr), p)
		missing = append(missing, err)
		for _, s := range found {
			d.marks = append(d.marks, s.begins(p)...)
		}
	}
	for _, panel := range d.all() {
		panel.curves = nil
		for _, target := range panel.Targets {
			found, err := ask.find(variables.Replace(target.Expr), p)
			missing = append(missing, err)
			for _, s := range found {
				panel.curves = append(panel.curves, svg.Curve{Name: s.name(target.LegendFormat), Points: s.points(p)})
			}
		}
		if panel.Type != "row" && len(panel.curves) == 0 && panel.FieldConfig.Defaults.NoValue == "" {
			missing = append(missing, fmt.Errorf("the panel %q is empty, and has no text for that", panel.Title))
		}
	}
	return errors.Join(missing...)
}

func (d *Dashboard) all() []*Panel {
	all := slices.Clone(d.Panels)
	for _, row := range d.Panels {
		all = append(all, row.Panels...)
	}
	return all
}

var label = regexp.MustCompile(`{{(\w+)}}`)

// name returns the legend of a series.
func (s Series) name(format string) string {
	return label.ReplaceAllStringFunc(format, func(l string) string { return s.Metric[strings.Trim(l, "{}")] })
}

// points returns minutes since the beginning and values. Where the series has no value, the point has none either.
func (s Series) points(p Period) [][2]float64 {
	var points [][2]float64
	at := p.From
	for _, v := range s.Values {
		seconds, _ := v[0].(float64)
		text, _ := v[1].(string)
		value, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsInf(value, 0) {
			value = math.NaN()
		}
		now := time.UnixMilli(int64(seconds * 1000))
		if now.Sub(at) > p.Step*3/2 {
			points = append(points, [2]float64{at.Sub(p.From).Minutes(), math.NaN()})
		}
		points = append(points, [2]float64{now.Sub(p.From).Minutes(), value})
		at = now
	}
	return points
}

// begins returns the minutes at which the series appears.
func (s Series) begins(p Period) []float64 {
	var minutes []float64
	gap := false // what is there from the start has begun before
	for _, point := range s.points(p) {
		if gap && !math.IsNaN(point[1]) {
			minutes = append(minutes, point[0])
		}
		gap = math.IsNaN(point[1])
	}
	return minutes
}
