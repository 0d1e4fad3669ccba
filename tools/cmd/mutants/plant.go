package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
)

// The mistaken table maps each operator to the operators that a programmer might write in its
// place.
var mistaken = map[token.Token][]token.Token{
	token.LSS:  {token.LEQ, token.GTR},
	token.LEQ:  {token.LSS},
	token.GTR:  {token.GEQ, token.LSS},
	token.GEQ:  {token.GTR},
	token.EQL:  {token.NEQ},
	token.NEQ:  {token.EQL},
	token.LAND: {token.LOR},
	token.LOR:  {token.LAND},
	token.ADD:  {token.SUB},
	token.SUB:  {token.ADD},
}

// plant returns the possible mutations of one node.
func plant(n ast.Node) []bug {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		var bugs []bug
		for _, other := range mistaken[n.Op] {
			is := n.Op
			bugs = append(bugs, bug{
				what: fmt.Sprintf("%s instead of %s", other, is),
				do:   func() { n.Op = other },
				undo: func() { n.Op = is },
			})
		}
		return bugs
	case *ast.UnaryExpr:
		if n.Op == token.NOT {
			is := n.X
			return []bug{{
				what: "a negation left out",
				do:   func() { n.X = &ast.UnaryExpr{Op: token.NOT, X: is} },
				undo: func() { n.X = is },
			}}
		}
	case *ast.BlockStmt:
		return omissions(n)
	case *ast.IfStmt:
		return neverTrue(n)
	}
	return nil
}

// omissions returns the mutations that remove one statement from a block. There is one mutation for
// each call, increment, field assignment and branch statement.
func omissions(block *ast.BlockStmt) []bug {
	var bugs []bug
	for i, s := range block.List {
		what := ""
		switch s := s.(type) {
		case *ast.ExprStmt:
			what = "a call left out"
		case *ast.DeferStmt:
			what = "a deferred call left out"
		case *ast.IncDecStmt:
			what = "an increment left out"
		case *ast.BranchStmt:
			what = s.Tok.String() + " left out"
		case *ast.AssignStmt:
			if _, field := s.Lhs[0].(*ast.SelectorExpr); field && s.Tok == token.ASSIGN {
				what = "an assignment left out"
			}
		}
		if what == "" {
			continue
		}
		before := block.List
		line := slices.Delete(slices.Clone(before), i, i+1)
		bugs = append(bugs, bug{
			what: fmt.Sprintf("%s, statement %d of the block", what, i+1),
			do:   func() { block.List = line },
			undo: func() { block.List = before },
		})
	}
	return bugs
}

// neverTrue returns the mutation that makes the condition of n always false.
func neverTrue(n *ast.IfStmt) []bug {
	is := n.Cond
	return []bug{{what: "a condition that is never true",
		do:   func() { n.Cond = &ast.BinaryExpr{X: &ast.ParenExpr{X: is}, Op: token.LAND, Y: ast.NewIdent("false")} },
		undo: func() { n.Cond = is }}}
}
