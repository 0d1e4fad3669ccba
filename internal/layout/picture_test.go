package layout

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// labels matches a node of a Mermaid graph whose name is not its text.
var labels = regexp.MustCompile(`(\w+)\[([^\]]+)\]`)

// arrows returns the solid arrows of a Mermaid graph, as pairs of texts.
func arrows(graph string) (all [][2]string) {
	texts := make(map[string]string)
	for _, m := range labels.FindAllStringSubmatch(graph, -1) {
		texts[m[1]] = m[2]
	}
	ends := func(side string) (names []string) {
		for name := range strings.SplitSeq(labels.ReplaceAllString(side, "$1"), "&") {
			name = strings.TrimSpace(name)
			if text, ok := texts[name]; ok {
				name = text
			}
			names = append(names, name)
		}
		return names
	}
	for line := range strings.Lines(graph) {
		if from, to, ok := strings.Cut(line, "-->"); ok {
			for _, a := range ends(from) {
				for _, b := range ends(to) {
					all = append(all, [2]string{a, b})
				}
			}
		}
	}
	return all
}

// TestDesignShowsRealImports compares the graph in DESIGN.md with the imports of the packages.
func TestDesignShowsRealImports(t *testing.T) {
	_, graph, _ := strings.Cut(read(t, root+"/DESIGN.md"), "```mermaid\n")
	graph, _, _ = strings.Cut(graph, "```")
	shown := arrows(graph)
	if len(shown) < 5 {
		t.Fatalf("DESIGN.md shows %v", shown)
	}
	imports := make(map[string][]string)
	for _, p := range goList(t, "./...") {
		imports[component(p.ImportPath)] = append(imports[component(p.ImportPath)], p.Imports...)
	}
	for _, a := range shown {
		if !slices.Contains(imports[a[0]], module+"/"+a[1]) {
			t.Errorf("DESIGN.md shows that %s imports %s, and it does not", a[0], a[1])
		}
	}
}

// named matches a row of DESIGN.md that has a function and its file.
var named = regexp.MustCompile("(?m)^\\| [^|]+ \\| `(\\w+)` \\| \\[[^]]+\\]\\(([^)]+)\\) \\|$")

// TestDesignNamesRealFunctions compares the way of a registration in DESIGN.md with the code.
func TestDesignNamesRealFunctions(t *testing.T) {
	rows := named.FindAllStringSubmatch(read(t, root+"/DESIGN.md"), -1)
	if len(rows) < 8 {
		t.Fatalf("DESIGN.md has %d functions", len(rows))
	}
	for _, row := range rows {
		if !regexp.MustCompile(`(?m)^func (\([^)]*\) )?` + row[1] + `\(`).MatchString(read(t,
			filepath.Join(root, row[2]))) {
			t.Errorf("%s has no function %s", row[2], row[1])
		}
	}
}
