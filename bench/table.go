package bench

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/raftlookupd/raftlookupd/internal/quantity"
)

// These labels name the system that a figure was measured on.
const (
	nsqlookupd  = "nsqlookupd"
	raftlookupd = "raftlookupd"
	constant    = "constant response"
	bareRaft    = "bare Raft"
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

const (
	kibibyte = 1 << 10
	mebibyte = 1 << 20
)

func (u unit) format(v float64) string { return quantity.Unit(u).Format(v) }

// digits formats v with three significant digits and thousands separators.
func digits(v float64) string { return inNumbers.format(v) }

// figure is one program's result in a row.
type figure struct {
	who string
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
	if f.who != nsqlookupd && f.who != raftlookupd {
		text = f.who + ": " + text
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
	aim          string
	// limits describes the bottleneck. It is printed before the CPU use.
	limits string
}

// ratio formats raftlookupd's median divided by the median of the baseline figure.
func (r row) ratio() string {
	theirs := median(r.theirs.values)
	if theirs == 0 || len(r.ours.values) == 0 {
		return "–"
	}
	return digits(median(r.ours.values)/theirs) + "x"
}

func (r row) cells() []string {
	return []string{r.name, r.theirs.format(r.unit), r.ours.format(r.unit), r.ratio(), r.aim, r.allLimits()}
}

// allLimits returns the notes column: the bottleneck and the CPU use.
func (r row) allLimits() string {
	var limits []string
	if r.limits != "" {
		limits = append(limits, r.limits)
	}
	if text := costs(r.theirs, r.ours); text != "" {
		limits = append(limits, text)
	}
	return strings.Join(limits, "; ")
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
	line([]string{"row", nsqlookupd + ", median (spread)", raftlookupd + ", median (spread)",
		"ratio", "target", "notes"})
	line(strings.Split(strings.Repeat("---,", 5)+"---", ","))
	for _, r := range t.rows {
		line(r.cells())
	}
	_, err := io.WriteString(w, text.String())
	return err
}
