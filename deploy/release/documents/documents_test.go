package documents

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

const root = "../../.."

// TestLinksWork checks that in every layout, each link is a URL or points to an included document.
func TestLinksWork(t *testing.T) {
	for name, collect := range map[string]func(string) (map[string][]byte, error){
		"docs/operations.md": Archived,
		"operations.md":      Installed,
	} {
		files, err := collect(root)
		if err != nil {
			t.Fatal(err)
		}
		if files[name] == nil {
			t.Errorf("there is no %s", name)
		}
		links := 0
		for page, text := range files {
			if path.Ext(page) != ".md" {
				continue
			}
			for _, found := range link.FindAllSubmatch(text, -1) {
				links++
				target := string(found[2])
				if !strings.Contains(target, "://") && files[path.Join(path.Dir(page), target)] == nil {
					t.Errorf("%s, among %d files: no document is at %s", page, len(files), target)
				}
			}
		}
		if links < 200 {
			t.Errorf("only %d links were found", links)
		}
	}
}

// TestExamplesNameURLs checks that comments in example files refer to pages by URL, not by
// repository path.
func TestExamplesNameURLs(t *testing.T) {
	files, err := Installed(root)
	if err != nil {
		t.Fatal(err)
	}
	document := regexp.MustCompile(`[\w:/.-]+\.md\b`)
	for name, text := range files {
		if path.Ext(name) == ".md" || path.Dir(name) == "images" {
			continue
		}
		for _, page := range document.FindAllString(string(text), -1) {
			if !strings.HasPrefix(page, repository) {
				t.Errorf("%s names %s: give its URL", name, page)
			}
		}
	}
}

func TestRelink(t *testing.T) {
	places := map[string]string{
		"docs/reads.md":          "reads.md",
		"docs/reference/http.md": "reference/http.md",
		"README.md":              "README.md",
		"docs/images/c.svg":      "images/c.svg",
	}
	for text, want := range map[string]string{
		"[b](../../README.md#top), [a](../reads.md)": "[b](../README.md#top), [a](../reads.md)",
		"[go](../../go.mod)":                         "[go](" + repository + "go.mod)",
		`<img src="../images/c.svg" width="1">`:      `<img src="../images/c.svg" width="1">`,
		"[x](https://example.com/a.md), [y](#y)":     "[x](https://example.com/a.md), [y](#y)",
		"f[i](x)":                                    "f[i](x)",
	} {
		if got := relink(root, "docs/reference/http.md", []byte(text), places); string(got) != want {
			t.Errorf("%s became %s, want %s", text, got, want)
		}
	}
}
