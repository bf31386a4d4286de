package main

import (
	"go/ast"
	"go/types"
	"slices"
)

// foldedStatements reports an if or a switch that begins with a statement which its test does not
// use. A reader takes that statement for a part of the test, and misses that it always runs.
func (c *checker) foldedStatements(file *ast.File) {
	for n := range ast.Preorder(file) {
		if first := unrelatedInit(n); first != nil {
			c.report(first.Pos(), "a statement that the condition does not use: put it on a line of its own")
		}
	}
}

// unrelatedInit returns the first statement of an if or a switch, unless it assigns what is tested.
func unrelatedInit(n ast.Node) ast.Stmt {
	var first ast.Stmt
	var tests []ast.Expr
	switch s := n.(type) {
	case *ast.IfStmt:
		first = s.Init
		for next := s; next != nil; next, _ = next.Else.(*ast.IfStmt) {
			tests = append(tests, next.Cond)
		}
	case *ast.SwitchStmt:
		first = s.Init
		if s.Tag != nil {
			tests = append(tests, s.Tag)
		}
		for _, clause := range s.Body.List {
			tests = append(tests, clause.(*ast.CaseClause).List...)
		}
	}
	if assignment, ok := first.(*ast.AssignStmt); ok {
		for _, target := range assignment.Lhs {
			if slices.ContainsFunc(tests, func(test ast.Expr) bool { return mentions(test, target) }) {
				return nil
			}
		}
	}
	return first
}

// mentions reports whether an expression contains another.
func mentions(whole, part ast.Expr) bool {
	text := types.ExprString(part)
	for n := range ast.Preorder(whole) {
		if e, ok := n.(ast.Expr); ok && types.ExprString(e) == text {
			return true
		}
	}
	return false
}
