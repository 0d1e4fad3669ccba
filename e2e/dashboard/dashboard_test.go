package dashboard

import (
	"errors"
	"html"
	"os"
	"strings"
	"testing"
	"time"
)

const published = "../../deploy/monitoring/dashboard.json"

// TestPictureShowsTheDashboard fails when the dashboard has changed after its picture was drawn.
func TestPictureShowsTheDashboard(t *testing.T) {
	d, err := Read(published)
	text, readErr := os.ReadFile("../../docs/images/dashboard.svg")
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	left := string(text)
	for _, p := range d.Panels {
		_, after, found := strings.Cut(left, html.EscapeString(p.Title)+"</text>")
		if !found {
			t.Fatalf(
				"the picture lacks %q at its place. Draw it in e2e: E2E_UPDATE=1 go test -run TestDashboardPicture",
				p.Title)
		}
		left = after
	}
}

// TestFill has a cluster in which nothing happens: what is shown only above 0 is empty.
func TestFill(t *testing.T) {
	p := Period{From: time.Unix(1000, 0), To: time.Unix(1060, 0), Step: 10 * time.Second}
	idle := func(query string, _ Period) ([]Series, error) {
		if strings.HasSuffix(query, " > 0") {
			return nil, nil
		}
		return []Series{{
			Metric: map[string]string{"instance": "lookup7:4161"},
			Values: [][2]any{{1000.0, "2e+06"}, {1010.0, "NaN"}, {1040.0, "2e+06"}},
		}}, nil
	}
	d, err := Read(published)
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Fill(p, idle); err != nil {
		t.Error(err)
	}
	for _, p := range d.all() {
		unit := p.FieldConfig.Defaults.Unit
		if _, known := units[unit]; !known && p.Type != "row" && unit != yesOrNo {
			t.Errorf("the picture cannot have the unit %q of %q", unit, p.Title)
		}
	}
	shown := d.Draw()
	for _, want := range []string{"No requests", "lookup7:4161", "23.1 days", `class="mark"`, "6 panels"} {
		if !strings.Contains(shown, want) {
			t.Errorf("the picture lacks %q", want)
		}
	}
	err = d.Fill(p, func(query string, p Period) ([]Series, error) {
		if strings.Contains(query, "raftlookupd_term") || strings.Contains(query, "raftlookupd_reads_total") {
			return nil, nil
		}
		return idle(query, p)
	})
	for _, want := range []string{"no data for max(changes(raftlookupd_term", `"Elections" is empty`,
		"no data for sum by (level, result)"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("no error %q in %v", want, err)
		}
	}
}
