package p2pnode

import (
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"testing"
)

// checkStatements refuses the two forms that STYLE.md forbids under "Statements".
func checkStatements(t *testing.T, fset *token.FileSet, f *ast.File) {
	t.Helper()
	ast.Inspect(f, func(n ast.Node) bool {
		if advice := denseForm(n); advice != "" {
			t.Errorf("%s: %s", fset.Position(n.Pos()), advice)
		}
		return true
	})
}

const (
	hiddenEffect   = "the init statement of this if has a lasting effect; give it a line of its own"
	mixedOperators = "|| and && are mixed without brackets; name a part, or return early"
)

// denseForm returns the advice for a node that has a forbidden form, or "".
func denseForm(n ast.Node) string {
	switch n := n.(type) {
	case *ast.IfStmt:
		if hasLastingEffect(n.Init) && !isErrorTest(n.Cond) {
			return hiddenEffect
		}
	case *ast.BinaryExpr:
		if n.Op == token.LOR && (isConjunction(n.X) || isConjunction(n.Y)) {
			return mixedOperators
		}
	}
	return ""
}

// hasLastingEffect reports whether an init statement is anything but a declaration: an assignment, an increment, a
// send or a bare call.
func hasLastingEffect(init ast.Stmt) bool {
	if assign, ok := init.(*ast.AssignStmt); ok {
		return assign.Tok != token.DEFINE
	}
	return init != nil
}

// isErrorTest reports whether a condition only compares an error with nil. An error is recognised by its name.
func isErrorTest(cond ast.Expr) bool {
	test, ok := cond.(*ast.BinaryExpr)
	if !ok || nameOf(test.Y) != "nil" {
		return false
	}
	name := nameOf(test.X)
	return strings.HasSuffix(name, "err") || strings.HasSuffix(name, "Err")
}

// nameOf returns the name of a variable or field, or "" for any other expression.
func nameOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}

func isConjunction(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

func TestDenseForms(t *testing.T) {
	for statement, want := range map[string]string{
		"if x = f(); x > 0 {}":                    hiddenEffect,
		"if n++; n > 3 {}":                        hiddenEffect,
		"if f(); done {}":                         hiddenEffect,
		"if p = f(); p != nil {}":                 hiddenEffect,
		"if n, err = f(); err != nil || n > 0 {}": hiddenEffect,
		"if x := f(); x > 0 {}":                   "",
		"if err = f(); err != nil {}":             "",
		"if s.x, s.err = f(); s.err == nil {}":    "",
		"x = a || b && c":                         mixedOperators,
		"x = a && b || c || d":                    mixedOperators,
		"x = a || (b && c)":                       "",
		"x = (a || b) && c":                       "",
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() { "+statement+" }", 0)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		ast.Inspect(f, func(n ast.Node) bool {
			got += denseForm(n)
			return true
		})
		if got != want {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}
}
