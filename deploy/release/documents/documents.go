// Package documents collects the user documentation: pages, images and example files. The package
// rewrites links so that they work in the installed layout, and turns links to other files of the
// repository into URLs.
//
// This package is not a stable API and may change in any release. Only package discovery is stable.
//
// The package uses only the standard library, so that `make install` downloads no modules.
package documents

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

const repository = "https://github.com/raftlookupd/raftlookupd/blob/main/"

// sources holds patterns for the paths of the documents in the repository.
var sources = []string{"README.md", "CHANGELOG.md", "docs/*.md", "docs/reference/*.md",
	"docs/images/*", "docs/raftlookupd.example.toml",
	"deploy/monitoring/rules.yaml", "deploy/monitoring/dashboard.json", "deploy/secure/auth.toml",
	"deploy/secure/systemd.conf"}

// Installed returns the contents of /usr/share/doc/raftlookupd, keyed by relative path. repoRoot is
// the repository's directory.
func Installed(repoRoot string) (map[string][]byte, error) {
	return collect(repoRoot, func(source string) string {
		if source == "docs/README.md" {
			// The top-level README already has the name README.md.
			return "index.md"
		}
		return strings.TrimPrefix(strings.TrimPrefix(source, "docs/"), "deploy/")
	})
}

// Archived returns the documentation for a release archive, keyed by relative path. The pages are
// under docs/.
func Archived(root string) (map[string][]byte, error) {
	return collect(root, func(source string) string {
		if source == "docs/raftlookupd.example.toml" {
			return path.Base(source)
		}
		return strings.TrimPrefix(source, "deploy/")
	})
}

// collect returns the documents, keyed by destination path. destinationOf maps a document's path in
// the repository to its destination.
func collect(root string, destinationOf func(source string) string) (map[string][]byte, error) {
	places := map[string]string{}
	for _, pattern := range sources {
		found, err := fs.Glob(os.DirFS(root), pattern)
		if err != nil || len(found) == 0 {
			return nil, errors.Join(err, fmt.Errorf("no document is called %s", pattern))
		}
		for _, source := range found {
			places[source] = destinationOf(source)
		}
	}
	files := map[string][]byte{}
	for source, to := range places {
		text, err := os.ReadFile(filepath.Join(root, source))
		if err != nil {
			return nil, err
		}
		if files[to] != nil {
			return nil, fmt.Errorf("%s and another document have the same place", source)
		}
		if path.Ext(source) == ".md" {
			text = relink(root, source, text, places)
		}
		files[to] = text
	}
	return files, nil
}

// link matches a Markdown link or image, up to but excluding any #fragment.
var link = regexp.MustCompile(`(\]\(|src=")([^()\s"#]+)`)

// relink rewrites the links of a page so that they work from its destination.
func relink(root, page string, text []byte, places map[string]string) []byte {
	return link.ReplaceAllFunc(text, func(found []byte) []byte {
		parts := link.FindSubmatch(found)
		target := path.Join(path.Dir(page), string(parts[2]))
		if to, isDocument := places[target]; isDocument {
			relative, _ := filepath.Rel(path.Dir(places[page]), to) // Both paths are relative, so this cannot fail.
			return append(parts[1], filepath.ToSlash(relative)...)
		}
		if _, err := os.Stat(filepath.Join(root, target)); err != nil {
			// The target is not a file in the repository, so it is a URL or code.
			return found
		}
		return append(parts[1], repository+target...)
	})
}

// Write writes files into a directory.
func Write(folder string, files map[string][]byte) error {
	for name, text := range files {
		to := filepath.Join(folder, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), os.WriteFile(to, text, 0o644)); err != nil {
			return err
		}
	}
	return nil
}
