package svg

import (
	"encoding/xml"
	"errors"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/raftlookupd/raftlookupd/testkit/quantity"
)

func TestPictureIsXML(t *testing.T) {
	c := New(100, 50, `a <title> & "more"`)
	c.Box(1, 2, 3, 4, "blue")
	c.Text(1.25, 2, "small soft", "<b>&")
	c.Path("line arrow", "M", 1.0, 2, "L", 3.04, 4.96)
	text := c.String()
	for d := xml.NewDecoder(strings.NewReader(text)); ; {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatalf("%v in\n%s", err, text)
		}
	}
	for _, want := range []string{"&lt;b&gt;&amp;", `d="M 1 2 L 3 5"`} {
		if !strings.Contains(text, want) {
			t.Errorf("no %s in\n%s", want, text)
		}
	}
}

// Every color needs a dark-mode variant, except those of the terminal, which is always dark.
func TestEveryColorHasADarkVariant(t *testing.T) {
	light, dark, _ := strings.Cut(style, "@media(prefers-color-scheme:dark)")
	lightGraph, darkGraph, _ := strings.Cut(graphStyle, "@media(prefers-color-scheme:dark)")
	dark += darkGraph
	rule := regexp.MustCompile(`([.\w-]+)\{[^}]*#[^}]*\}`)
	rules := rule.FindAllStringSubmatch(light+lightGraph, -1)
	if len(rules) < 10 {
		t.Fatalf("only %d colors found", len(rules))
	}
	for _, r := range rules {
		if strings.Contains(r[0], "url(#") ||
			slices.Contains([]string{".terminal", ".terminal-soft", ".light", ".code", ".typed"}, r[1]) {
			continue
		}
		if !strings.Contains(dark, r[1]+"{") {
			t.Errorf("%s has no dark color", r[1])
		}
	}
}

func TestGraph(t *testing.T) {
	c := New(200, 130, "")
	gap := math.NaN()
	c.Graph(0, 0, 152, 124, Graph{
		Minutes: 10,
		Unit:    quantity.Number,
		Curves:  []Curve{{"a", [][2]float64{{0, 0}, {2, 3}, {3, gap}, {4, 4}, {5, 4}, {6, 4}, {7, gap}}}},
	})
	got := c.String()
	// The scale is 10 pixels per minute and 25 pixels per unit.
	for _, want := range []string{`"curve c0" d="M 52 106 L 72 31 M 92 6 L 112 6"`, ">4</text>", ">0 min</text>"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %s in\n%s", want, got)
		}
	}
}

func TestNiceStep(t *testing.T) {
	for _, c := range []struct {
		length, parts float64
		binary        bool
		want          float64
	}{{0, 4, false, 1}, {10, 4, false, 5}, {0.7, 4, false, 0.2}, {39, 4, false, 10},
		{97, 1, false, 100}, {5000, 4, true, 2048}} {
		if got := niceStep(c.length, c.parts, c.binary); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
