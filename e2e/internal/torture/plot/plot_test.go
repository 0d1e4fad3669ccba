package plot

import (
	"bytes"
	"encoding/xml"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raftlookupd/raftlookupd/testkit/history"
)

// picture is the part of the SVG that holds the curves.
type picture struct {
	Paths []struct {
		Class string `xml:"class,attr"`
		Steps string `xml:"d,attr"`
	} `xml:"path"`
}

// TestWrite plots eight hours in which one replica's memory keeps growing.
func TestWrite(t *testing.T) {
	var usages []history.Usage
	for at := time.Duration(0); at < 8*time.Hour; at += 10 * time.Second {
		usages = append(usages, history.Usage{Replica: "r1", At: at, Memory: 1 << 20},
			history.Usage{Replica: "r2", At: at, Memory: int64(at / time.Second)})
	}
	var svg bytes.Buffer
	if err := Write(&svg, usages); err != nil {
		t.Fatal(err)
	}
	if svg.Len() > 100<<10 {
		t.Errorf("%d bytes", svg.Len())
	}
	var p picture
	if err := xml.Unmarshal(svg.Bytes(), &p); err != nil {
		t.Fatal(err)
	}
	var curves []string
	for _, path := range p.Paths {
		if strings.HasPrefix(path.Class, "curve ") {
			curves = append(curves, path.Steps)
		}
	}
	if len(curves) != 2*len(panels) {
		t.Fatalf("%d curves, want one for each replica and quantity", len(curves))
	}
	for i, grows := range []bool{false, true} {
		if first, last := ends(t, curves[i]); (last < first) != grows {
			t.Errorf("memory of r%d goes from %v to %v pixels from the top", i+1, first, last)
		}
	}
}

// ends returns the y coordinates of a curve's first and last point.
func ends(t *testing.T, steps string) (first, last float64) {
	t.Helper()
	all := strings.Fields(steps) // M x y L x y …
	first, err := strconv.ParseFloat(all[2], 64)
	last, lastErr := strconv.ParseFloat(all[len(all)-1], 64)
	if err := errors.Join(err, lastErr); err != nil {
		t.Fatal(err)
	}
	return first, last
}
