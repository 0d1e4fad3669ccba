package layout

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// wallClock matches the comment that code needs which turns a time into a number or back. Such a
// number has no monotonic clock. Where it decides something, a clock that is set back makes the
// decision wrong.
var wallClock = regexp.MustCompile(`(?m)wall clock: *\S`)

// checkClock reports times that are turned into numbers, or back, without a reason.
func (s *source) checkClock() {
	measured := slices.ContainsFunc([]string{"cluster/", "internal/", "tcpproto/", "httpapi/"}, func(dir string) bool {
		return strings.HasPrefix(s.path, dir)
	})
	if s.isTest() || !measured {
		return
	}
	for _, decl := range s.file.Decls {
		fn, _ := decl.(*ast.FuncDecl)
		ast.Inspect(decl, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			sel, ok := call.Fun.(*ast.SelectorExpr)
			if ok && strings.HasPrefix(sel.Sel.Name, "Unix") && !isConstant(call) && !s.explained(call, fn, wallClock) {
				s.report(call, "%s without `wall clock: why`: keep a time.Time, or a time.Duration since one",
					sel.Sel.Name)
			}
			return true
		})
	}
}

// isConstant reports whether a call has only literal arguments, as time.Unix(1, 0), which is a deadline that is over.
func isConstant(call *ast.CallExpr) bool {
	return len(call.Args) > 0 && !slices.ContainsFunc(call.Args, func(arg ast.Expr) bool {
		_, literal := arg.(*ast.BasicLit)
		return !literal
	})
}

// explained reports whether a comment with a reason is above a node, beside it, or in the
// description of the function around it.
func (s *source) explained(n ast.Node, fn *ast.FuncDecl, reason *regexp.Regexp) bool {
	if fn != nil && fn.Doc != nil && reason.MatchString(fn.Doc.Text()) {
		return true
	}
	line := s.fset.Position(n.Pos()).Line
	return slices.ContainsFunc(s.file.Comments, func(group *ast.CommentGroup) bool {
		starts, ends := s.fset.Position(group.Pos()).Line, s.fset.Position(group.End()).Line
		return (ends == line-1 || starts == line) && reason.MatchString(group.Text())
	})
}

func TestWallClocksAreFound(t *testing.T) {
	for text, want := range map[string]bool{
		`var n = time.Now().UnixNano()`:                             true,
		`var t = time.Unix(0, n)`:                                   true,
		`var t = time.Unix(1, 0)`:                                   false,
		"// wall clock: it is shown\nvar n = time.Now().UnixNano()": false,
		"// f returns it (wall clock: people read it).\nfunc f() int64 { return time.Now().Unix() }": false,
	} {
		for path, measured := range map[string]bool{
			"cluster/a.go":      true,
			"cluster/a_test.go": false,
			"e2e/a.go":          false,
		} {
			s, err := parseSource(path, []byte("package a\nimport \"time\"\n"+text))
			if err != nil {
				t.Fatal(err)
			}
			if s.checkClock(); len(s.bad) > 0 != (want && measured) {
				t.Errorf("%s: %s: complaints %q", path, text, s.bad)
			}
		}
	}
}
