package reference

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"path/filepath"
	"strings"
)

// exportedNames lists the exported API of the Go package in dir, with types but without parameter
// names.
func exportedNames(dir string) ([]string, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	var lines []string
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		ast.FileExports(file)
		for _, d := range file.Decls {
			for _, line := range declared(d) {
				lines = append(lines, "package "+file.Name.Name+": "+line)
			}
		}
	}
	return lines, nil
}

// declared returns a line for each name in a declaration. The declaration must have been filtered
// by ast.FileExports.
func declared(d ast.Decl) []string {
	if f, is := d.(*ast.FuncDecl); is {
		receiver := ""
		if f.Recv != nil {
			receiver = "(" + source(f.Recv.List[0].Type) + ") "
			if !ast.IsExported(strings.Trim(receiver, "(*) ")) {
				return nil
			}
		}
		return []string{"func " + receiver + f.Name.Name + signature(f.Type)}
	}
	var lines []string
	for _, spec := range d.(*ast.GenDecl).Specs {
		switch s := spec.(type) {
		case *ast.TypeSpec:
			lines = append(lines, members(s)...)
		case *ast.ValueSpec:
			for _, name := range s.Names {
				lines = append(lines, d.(*ast.GenDecl).Tok.String()+" "+name.Name)
			}
		}
	}
	return lines
}

// members returns a line for a type and one for each struct field. An interface gets a single line
// with all of its methods, because adding a method breaks its implementations.
func members(s *ast.TypeSpec) []string {
	name := "type " + s.Name.Name + " "
	switch t := s.Type.(type) {
	case *ast.StructType:
		lines := []string{name + "struct"}
		for _, f := range t.Fields.List {
			for _, field := range f.Names {
				lines = append(lines, s.Name.Name+"."+field.Name+" "+source(f.Type))
			}
			if len(f.Names) == 0 {
				lines = append(lines, s.Name.Name+" has "+source(f.Type))
			}
		}
		return lines
	case *ast.InterfaceType:
		var methods []string
		for _, f := range t.Methods.List {
			if method, is := f.Type.(*ast.FuncType); is {
				methods = append(methods, f.Names[0].Name+signature(method))
			} else {
				methods = append(methods, source(f.Type))
			}
		}
		return []string{name + "interface: " + strings.Join(methods, ", ")}
	}
	return []string{name + source(s.Type)}
}

// signature returns the types of the parameters and results of a function.
func signature(f *ast.FuncType) string {
	for _, list := range []*ast.FieldList{f.Params, f.Results} {
		if list == nil {
			continue
		}
		var types []*ast.Field
		for _, field := range list.List {
			for range max(1, len(field.Names)) {
				types = append(types, &ast.Field{Type: field.Type})
			}
		}
		list.List = types
	}
	return strings.TrimPrefix(source(f), "func")
}

// source formats an expression as one line of Go.
func source(e ast.Expr) string {
	var b bytes.Buffer
	_ = printer.Fprint(&b, token.NewFileSet(), e) // Writing to a buffer cannot fail.
	return strings.Join(strings.Fields(b.String()), " ")
}
