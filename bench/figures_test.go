package bench

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	published = "results.json"
	page      = "RESULTS.md"
)

var update = flag.Bool("update", false, "rewrite the plots and the table in RESULTS.md instead of comparing them")

func TestPlotsAreUpToDate(t *testing.T) {
	figures, err := readFigures(published)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{page: withTable(t, figures)}
	for name, draw := range plots() {
		want[name] = draw(figures.rows)
	}
	for path, text := range want {
		if *update {
			if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(path); err != nil {
			t.Errorf("%v: run make docs", err)
		} else if string(got) != text {
			t.Errorf("%s is out of date with %s: run make docs", path, published)
		}
	}
}

// withTable returns the results page with its table regenerated from figures.
func withTable(t *testing.T, figures table) string {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	var made strings.Builder
	figures.preface = nil
	if err := figures.write(&made); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(text), "\n")
	from := slices.IndexFunc(lines, func(l string) bool { return strings.HasPrefix(l, "| row | nsqlookupd, median") })
	if from < 0 {
		t.Fatalf("%s has no table of the benchmark", page)
	}
	to := from + slices.Index(lines[from:], "")
	return strings.Join(slices.Concat(lines[:from], strings.Split(strings.Trim(made.String(), "\n"), "\n"), lines[to:]),
		"\n")
}

func TestFiguresRoundTrip(t *testing.T) {
	path := filepath.Join(t.TempDir(), "figures.json")
	before := table{
		preface: []string{"a machine"},
		rows: []row{
			{
				name:   "fast",
				unit:   bytesPerSecond,
				theirs: figure{program: nsqlookupd, values: []float64{1, 2, 3}, note: "cold"},
				ours:   figure{program: raftlookupd, values: []float64{4}},
				notes:  "a < b",
			},
			{name: "none", unit: inNumbers, theirs: figure{program: "baseline"}, ours: figure{program: raftlookupd}},
		},
	}
	if err := writeFile(path, before.writeJSON); err != nil {
		t.Fatal(err)
	}
	after, err := readFigures(path)
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range after.rows {
		if !slices.Equal(r.cells(), before.rows[i].cells()) {
			t.Errorf("%+v became %+v", before.rows[i], r)
		}
	}
	if err := os.WriteFile(path, []byte(`{"rows":[{"unit":"miles"}]}`), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := readFigures(path); err == nil || !strings.Contains(err.Error(), "miles") {
		t.Errorf("an unknown unit: %v", err)
	}
}

func TestChartShowsTheFeaturedRowsAndEveryLoss(t *testing.T) {
	figures, err := readFigures(published)
	if err != nil {
		t.Fatal(err)
	}
	chart := plotRatios(figures.rows)
	want := slices.Clone(featured)
	for _, r := range figures.rows {
		if r.better() > 0 && r.better() < 0.95 {
			want = append(want, r.name)
		}
	}
	for _, name := range want {
		if !strings.Contains(chart, ">"+name+"<") {
			t.Errorf("the chart lacks %q", name)
		}
	}
	if other := "Own topics, concurrently: memory"; strings.Contains(chart, other) {
		t.Errorf("the chart has %q, which is neither featured nor a loss", other)
	}
}

func TestNothingIsDrawnWithoutFigures(t *testing.T) {
	for name, draw := range plots() {
		if draw(nil) != "" {
			t.Errorf("%s is drawn without figures", name)
		}
	}
}

// TestFrom checks that -from writes the published figures to every output that a real run supports.
func TestFrom(t *testing.T) {
	dir := t.TempDir()
	var stdout, stderr strings.Builder
	args := []string{"-from", published, "-plots", dir, "-json", filepath.Join(dir, "again.json"),
		"-out", filepath.Join(dir, "table.md")}
	if code := Main(t.Context(), args, &stdout, &stderr); code != exitDone {
		t.Fatalf("exit code %d: %s", code, stderr.String())
	}
	for written, same := range map[string]string{
		"again.json":           published,
		"benchmark-ratios.svg": "benchmark-ratios.svg",
	} {
		got, err := os.ReadFile(filepath.Join(dir, written))
		want, _ := os.ReadFile(same) // a missing file shows up as a difference
		if err != nil || string(got) != string(want) {
			t.Errorf("%s is not %s: %v", written, same, err)
		}
	}
	if code := Main(t.Context(), []string{"-from", filepath.Join(dir, "table.md")}, &stdout,
		&stderr); code != exitFailed || !strings.Contains(stderr.String(), "was not written by -json") {
		t.Errorf("a table as figures: exit code %d, %s", code, stderr.String())
	}
}

func TestBetter(t *testing.T) {
	of := func(program string, v float64) figure { return figure{program: program, values: []float64{v}} }
	for _, c := range []struct {
		unit         unit
		program      string
		theirs, ours float64
		want         float64
	}{
		{perSecond, nsqlookupd, 10, 20, 2},
		{bytesPerSecond, nsqlookupd, 10, 5, 0.5},
		{inSeconds, nsqlookupd, 10, 5, 2},
		{inBytes, nsqlookupd, 10, 20, 0.5},
		{inSeconds, "baseline", 10, 5, 0},
		{inSeconds, nsqlookupd, 0, 5, 0},
		{inNumbers, nsqlookupd, 1, 5, 0},
	} {
		if got := (row{
			unit:   c.unit,
			theirs: of(c.program, c.theirs),
			ours:   of(raftlookupd, c.ours),
		}).better(); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
