package bench

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/quantity"
)

// These labels name the system that a figure was measured on.
const (
	nsqlookupd  = "nsqlookupd"
	raftlookupd = "raftlookupd"
)

// unit determines how a row's values are formatted.
type unit quantity.Unit

const (
	perSecond      = unit(quantity.PerSecond)
	inSeconds      = unit(quantity.Seconds)
	inBytes        = unit(quantity.Bytes)
	bytesPerSecond = unit(quantity.BytesPerSecond)
	inPercent      = unit(quantity.Percent)
	inNumbers      = unit(quantity.Number)
)

const kibibyte = 1 << 10

func (u unit) format(v float64) string { return quantity.Unit(u).Format(v) }

func formatDuration(d time.Duration) string { return inSeconds.format(d.Seconds()) }

// digits formats v with three significant digits and thousands separators.
func digits(v float64) string { return inNumbers.format(v) }

// figure is one program's result in a row.
type figure struct {
	program string
	// values holds one value for each run. It is empty if nothing was measured.
	values []float64
	// note is printed after the value.
	note string
	cost cost
}

func (f figure) format(u unit) string {
	if len(f.values) == 0 {
		if f.note != "" {
			return f.note
		}
		return "–"
	}
	text := u.format(median(f.values))
	if f.program != nsqlookupd && f.program != raftlookupd {
		text = f.program + ": " + text
	}
	if len(f.values) > 1 {
		text += fmt.Sprintf(" (%s to %s)", u.format(slices.Min(f.values)), u.format(slices.Max(f.values)))
	}
	if f.note != "" {
		text += "; " + f.note
	}
	return text
}

// row is a line of the table.
type row struct {
	name         string
	unit         unit
	theirs, ours figure
	// notes is printed before the CPU use.
	notes string
}

// comparison returns a row with a figure for each program.
func comparison(name string, u unit, figures pair[figure]) row {
	figures[0].program, figures[1].program = nsqlookupd, raftlookupd
	return row{name: name, unit: u, theirs: figures[0], ours: figures[1]}
}

// ourRow returns a row that has no counterpart in nsqlookupd.
func ourRow(name string, u unit, ours figure) row { return comparison(name, u, pair[figure]{{}, ours}) }

// ratio formats raftlookupd's median divided by the median of the baseline figure.
func (r row) ratio() string {
	theirs := median(r.theirs.values)
	if theirs == 0 || len(r.ours.values) == 0 {
		return "–"
	}
	return digits(median(r.ours.values)/theirs) + "x"
}

func (r row) cells() []string {
	return []string{r.name, r.theirs.format(r.unit), r.ours.format(r.unit), r.ratio(), r.allNotes()}
}

// allNotes returns the notes column: the row's notes and the CPU use.
func (r row) allNotes() string {
	var notes []string
	if r.notes != "" {
		notes = append(notes, r.notes)
	}
	if text := costs(r.theirs, r.ours); text != "" {
		notes = append(notes, text)
	}
	return strings.Join(notes, "; ")
}

// table is the output of a run.
type table struct {
	preface []string
	rows    []row
}

func (t *table) write(w io.Writer) error {
	var text strings.Builder
	for _, line := range t.preface {
		text.WriteString(line + "\n")
	}
	text.WriteString("\n")
	line := func(cells []string) {
		for i := range cells {
			cells[i] = strings.ReplaceAll(cells[i], "|", `\|`)
		}
		text.WriteString("| " + strings.Join(cells, " | ") + " |\n")
	}
	header := []string{"row", nsqlookupd + ", median (spread)", raftlookupd + ", median (spread)", "ratio", "notes"}
	line(header)
	line(slices.Repeat([]string{"---"}, len(header)))
	for _, r := range t.rows {
		line(r.cells())
	}
	_, err := io.WriteString(w, text.String())
	return err
}
