package repocheck

import (
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

const unstableNotice = "This package is not a stable API and may change in any release. " +
	"Only package discovery is stable."

// A module at version 1 is assumed to be stable throughout, so every other package that can be
// imported has to say otherwise where its readers look first.
func TestOnlyDiscoveryLacksTheUnstableNotice(t *testing.T) {
	docs := importablePackageDocs(t)
	if _, ok := docs["discovery"]; !ok {
		t.Fatal("package discovery was not found")
	}
	for dir, doc := range docs {
		paragraphs := strings.Split(strings.TrimSpace(doc), "\n\n")
		marked := len(paragraphs) > 1 && paragraphs[1] == unstableNotice
		switch {
		case dir == "discovery" && marked:
			t.Error("package discovery says that it is not stable")
		case dir != "discovery" && !marked:
			t.Errorf("%s: the second paragraph of the package comment must be %q", dir, unstableNotice)
		}
	}
}

// importablePackageDocs returns the package comments of all modules in the repository, by directory.
func importablePackageDocs(t *testing.T) map[string]string {
	t.Helper()
	docs := map[string]string{}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		name := entry.Name()
		if entry.IsDir() && (name == "internal" || name == "testdata" || strings.HasPrefix(name, ".")) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.PackageClauseOnly|parser.ParseComments)
		if err == nil && file.Name.Name != "main" {
			docs[strings.TrimPrefix(filepath.ToSlash(filepath.Dir(path)), root+"/")] += file.Doc.Text()
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return docs
}
