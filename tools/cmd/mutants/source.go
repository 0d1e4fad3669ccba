package main

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/token"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/tools/go/packages"
)

//go:embed internal/planted/planted.go
var plantedSource string

// sourceFile is a file of a package under test.
type sourceFile struct {
	// name is relative to the working directory, which is the root of the module.
	name   string
	module string
	text   string
	tree   *ast.File
	lines  *token.File
}

// bug is a mutation of a file, and what the tests made of it.
type bug struct {
	mutation
	// id grows in the order of the syntax tree, so a bug has a lower ID than the bugs nested in it.
	id   int
	file *sourceFile

	caught bool
	// reached counts the tests in which the bug has an effect, and tried those that ran with it.
	reached, tried int
}

func (b *bug) pkg() string { return filepath.Dir(b.file.name) }

func (b *bug) String() string {
	at := b.file.lines.Position(b.node.Pos())
	code := strings.Join(strings.Fields(b.file.text[at.Offset:b.file.lines.Offset(b.node.End())]), " ")
	return fmt.Sprintf("%s:%d:%d: %s: %.100s", b.file.name, at.Line, at.Column, b.what, code)
}

// find returns all possible bugs in the packages that match the patterns.
func find(ctx context.Context, patterns []string) ([]*bug, error) {
	mode := packages.NeedModule | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo
	pkgs, err := packages.Load(&packages.Config{Context: ctx, Mode: mode}, patterns...)
	if err != nil {
		return nil, fmt.Errorf("load the packages: %w", err)
	}
	var bugs []*bug
	for _, pkg := range pkgs {
		if len(pkg.Errors) > 0 {
			return nil, fmt.Errorf("load the packages: %w", pkg.Errors[0])
		}
		for _, tree := range pkg.Syntax {
			file := &sourceFile{module: pkg.Module.Path, tree: tree, lines: pkg.Fset.File(tree.Pos())}
			if file.name, err = filepath.Rel(pkg.Module.Dir, file.lines.Name()); err != nil {
				return nil, err
			}
			text, err := os.ReadFile(file.name)
			if err != nil {
				return nil, err
			}
			file.text = string(text)
			for n := range ast.Preorder(tree) {
				for _, m := range mutations(n, pkg.TypesInfo) {
					bugs = append(bugs, &bug{mutation: m, id: len(bugs) + 1, file: file})
				}
			}
		}
	}
	return bugs, nil
}

// withBugs returns the text of the file with the given bugs, which are sorted by ID. Every line
// keeps its number.
func (f *sourceFile) withBugs(bugs []*bug) string {
	inserted := map[token.Pos]string{f.tree.Name.End(): fmt.Sprintf("; import %q", f.module+"/internal/planted")}
	for _, b := range bugs {
		inserted[b.node.Pos()] += fmt.Sprintf(b.before, b.id)
		inserted[b.node.End()] = b.after + inserted[b.node.End()]
		if b.passOperator {
			e := b.node.(*ast.BinaryExpr)
			end := e.OpPos + token.Pos(len(e.Op.String()))
			inserted[e.OpPos] += `, "`
			inserted[end] = `",` + inserted[end]
		}
	}
	var text strings.Builder
	for offset := range len(f.text) {
		text.WriteString(inserted[f.lines.Pos(offset)])
		text.WriteByte(f.text[offset])
	}
	return text.String()
}

// writeOverlay saves the mutated files in dir, and returns a file for the compiler's -overlay flag.
// The bugs are sorted by ID.
func writeOverlay(dir string, bugs []*bug) (string, error) {
	byFile := map[*sourceFile][]*bug{}
	for _, b := range bugs {
		byFile[b.file] = append(byFile[b.file], b)
	}
	texts := map[string]string{"internal/planted/planted.go": plantedSource}
	for file, bugs := range byFile {
		texts[file.name] = file.withBugs(bugs)
	}
	copies := map[string]string{}
	for name, text := range texts {
		copies[name] = filepath.Join(dir, fmt.Sprint(len(copies), ".go"))
		if err := os.WriteFile(copies[name], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": copies})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, list, 0o600)
}
