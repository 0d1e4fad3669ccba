package layout

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// source is one parsed file and its violations.
type source struct {
	path string // from the root of the repository, with slashes
	fset *token.FileSet
	file *ast.File
	// selected holds the cases of select statements, where time.After is allowed because it limits a wait.
	selected map[ast.Stmt]bool
	bubbles  []ast.Node // calls of synctest.Test, where sleeping is allowed because the clock is fake
	bad      []string
}

func parseSource(path string, text []byte) (*source, error) {
	return parseInto(token.NewFileSet(), path, text)
}

func parseInto(fset *token.FileSet, path string, text []byte) (*source, error) {
	file, err := parser.ParseFile(fset, path, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	return &source{path: path, fset: fset, file: file, selected: map[ast.Stmt]bool{}}, nil
}

func (s *source) report(n ast.Node, format string, args ...any) {
	s.bad = append(s.bad, fmt.Sprintf("%s: %s", s.fset.Position(n.Pos()), fmt.Sprintf(format, args...)))
}

func (s *source) isTest() bool { return strings.HasSuffix(s.path, "_test.go") }

func (s *source) below(dir string) bool {
	return slices.Contains(strings.Split(filepath.ToSlash(filepath.Dir(s.path)), "/"), dir)
}

func (s *source) check() []string {
	if ast.IsGenerated(s.file) {
		return nil
	}
	s.checkClock()
	ast.Inspect(s.file, func(n ast.Node) bool {
		if !s.isTest() && !s.below("cmd") && !s.below("examples") {
			s.checkExit(n)
		}
		if s.isTest() && !strings.HasPrefix(s.path, "internal/testkit/eventually/") {
			s.checkSleep(n)
		}
		return true
	})
	return s.bad
}

// checkExit reports code that ends the process, because only cmd may do that.
func (s *source) checkExit(n ast.Node) {
	switch n := n.(type) {
	case *ast.CallExpr:
		if name, ok := n.Fun.(*ast.Ident); ok && name.Name == "panic" {
			s.report(n, "panic outside cmd")
		}
	case *ast.SelectorExpr:
		if s.isPackage(n.X, "os") && n.Sel.Name == "Exit" {
			s.report(n, "os.Exit outside cmd")
		}
		ends := strings.HasPrefix(n.Sel.Name, "Fatal") || strings.HasPrefix(n.Sel.Name, "Panic")
		if s.isPackage(n.X, "log") && ends {
			s.report(n, "log.%s outside cmd", n.Sel.Name)
		}
	}
}

// checkSleep reports tests that wait for time to pass instead of for an event.
func (s *source) checkSleep(n ast.Node) {
	switch n := n.(type) {
	case *ast.CallExpr:
		if s.isSelector(n.Fun, "testing/synctest", "Test") {
			s.bubbles = append(s.bubbles, n)
		}
	case *ast.SelectorExpr:
		if s.isPackage(n.X, "time") && n.Sel.Name == "Sleep" && !s.inBubble(n) {
			s.report(n, "time.Sleep in a test: use internal/testkit/eventually")
		}
	case *ast.CommClause:
		s.selected[n.Comm] = true
	case *ast.ExprStmt:
		receive, ok := n.X.(*ast.UnaryExpr)
		if !ok || receive.Op != token.ARROW || s.selected[n] {
			return
		}
		if call, ok := receive.X.(*ast.CallExpr); ok && s.isSelector(call.Fun, "time", "After") && !s.inBubble(n) {
			s.report(n, "waiting for time.After in a test: use internal/testkit/eventually")
		}
	}
}

func (s *source) inBubble(n ast.Node) bool {
	return slices.ContainsFunc(s.bubbles, func(b ast.Node) bool { return b.Pos() <= n.Pos() && n.End() <= b.End() })
}

func (s *source) isSelector(e ast.Expr, pkg, name string) bool {
	sel, ok := e.(*ast.SelectorExpr)
	return ok && sel.Sel.Name == name && s.isPackage(sel.X, pkg)
}

// isPackage reports whether e is the name under which the file imports the package with that path.
func (s *source) isPackage(e ast.Expr, path string) bool {
	name, ok := e.(*ast.Ident)
	if !ok {
		return false
	}
	for _, spec := range s.file.Imports {
		if imported, err := strconv.Unquote(spec.Path.Value); err != nil || imported != path {
			continue
		}
		local := path[strings.LastIndex(path, "/")+1:]
		if spec.Name != nil {
			local = spec.Name.Name
		}
		return name.Name == local
	}
	return false
}

// eachSource calls visit for every Go file of the repository, including the nested modules.
func eachSource(t *testing.T, visit func(path string, text []byte)) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := entry.Name()
		if entry.IsDir() && path != root &&
			(strings.HasPrefix(name, ".") || name == "testdata" || name == "bin" || name == "data") {
			return filepath.SkipDir
		}
		if entry.IsDir() || !strings.HasSuffix(name, ".go") {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(root, path)
		visit(filepath.ToSlash(relative), text)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestSourceRules(t *testing.T) {
	var all []*source
	eachSource(t, func(path string, text []byte) {
		s, err := parseSource(path, text)
		if err != nil {
			t.Error(err)
			return
		}
		all = append(all, s)
	})
	for _, s := range all {
		for _, bad := range s.check() {
			t.Error(bad)
		}
	}
	if len(all) < 10 {
		t.Errorf("only %d Go files found", len(all))
	}
}

func TestBrokenSourceRulesAreFound(t *testing.T) {
	for _, c := range []struct {
		name, path, text, want string
	}{
		{"panic", "a/a.go", `package a; func f() { panic("x") }`, "panic outside cmd"},
		{"panic in cmd", "cmd/a/a.go", `package main; func f() { panic("x") }`, ""},
		{"panic in a nested cmd", "bench/cmd/a/a.go", `package main; func f() { panic("x") }`, ""},
		{"fatal in an example", "examples/a/main.go", `package main; import "log"; func f() { log.Fatal("x") }`, ""},
		{"panic in a test", "a/a_test.go", `package a; func f() { panic("x") }`, ""},
		{"exit", "a/a.go", `package a; import "os"; var f = os.Exit`, "os.Exit outside cmd"},
		{"renamed exit", "cmdx/a.go", `package a; import x "os"; func f() { x.Exit(1) }`, "os.Exit outside cmd"},
		{"fatal", "a/a.go", `package a; import "log"; func f() { log.Fatalf("x") }`, "log.Fatalf outside cmd"},
		{"log panic", "a/a.go", `package a; import "log"; func f() { log.Panicln("x") }`, "log.Panicln outside cmd"},
		{"other log", "a/a.go", `package a; import "example.com/log"; func f() { log.Fatalf("x") }`, ""},
		{"sleep", "a/a_test.go", `package a; import "time"; func f() { time.Sleep(1) }`, "time.Sleep in a test"},
		{"renamed sleep", "a/a_test.go", `package a; import x "time"; var f = x.Sleep`, "time.Sleep in a test"},
		{"after", "a/a_test.go", `package a; import "time"; func f() { <-time.After(1) }`, "time.After in a test"},
		{"after in select", "a/a_test.go", `package a; import "time"; func f() { select { case <-time.After(1): } }`,
			""},
		{"sleep in a bubble", "a/a_test.go",
			`package a; import ("time"; "testing/synctest"); func f() { synctest.Test(nil, func() { time.Sleep(1) }) }`,
			""},
		{"sleep beside a bubble", "a/a_test.go",
			`package a; import ("time"; "testing/synctest"); func f() { synctest.Test(); time.Sleep(1) }`,
			"time.Sleep in a test"},
		{"sleep outside tests", "a/a.go", `package a; import "time"; func f() { time.Sleep(1) }`, ""},
		{"sleep of the helper", "internal/testkit/eventually/a_test.go",
			`package a; import "time"; var f = time.Sleep`, ""},
	} {
		s, err := parseSource(c.path, []byte(c.text))
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		bad := s.check()
		if c.want == "" && len(bad) > 0 || c.want != "" && (len(bad) != 1 || !strings.Contains(bad[0], c.want)) {
			t.Errorf("%s: complaints %q, want %q", c.name, bad, c.want)
		}
	}
}
