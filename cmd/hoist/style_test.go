package main_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

// eachGoFile visits the handwritten files of every Go module.
func eachGoFile(t *testing.T, visit func(name string, file *ast.File, positions *token.FileSet)) {
	root := filepath.Join("..", "..")
	names, err := exec.Command("git", "-C", root, "ls-files", "*.go").Output()
	if err != nil {
		t.Skip("not a git checkout")
	}
	positions := token.NewFileSet()
	for name := range strings.FieldsSeq(string(names)) {
		file, err := parser.ParseFile(positions, filepath.Join(root, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		require.NoError(t, err)
		if !ast.IsGenerated(file) {
			visit(name, file, positions)
		}
	}
}

// A reader takes the header of an if statement for a condition, and overlooks a write in it.
func TestIfHeaders_AssignToNoField(t *testing.T) {
	eachGoFile(t, func(name string, file *ast.File, positions *token.FileSet) {
		if strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "conformance/released/") {
			return
		}
		for node := range ast.Preorder(file) {
			if statement, ok := node.(*ast.IfStmt); ok && writesField(statement.Init) {
				t.Errorf("%s: move the assignment before the if statement", positions.Position(statement.Pos()))
			}
			if statement, ok := node.(*ast.SwitchStmt); ok && writesField(statement.Init) {
				t.Errorf("%s: move the assignment before the switch statement", positions.Position(statement.Pos()))
			}
		}
	})
}

func writesField(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.AssignStmt:
		return slices.ContainsFunc(n.Lhs, func(target ast.Expr) bool { return writesField(target) })
	case *ast.IncDecStmt:
		return writesField(n.X)
	case *ast.IndexExpr:
		return writesField(n.X)
	case *ast.SelectorExpr:
		return true
	}
	return false
}

// A type that is renamed must not keep the receiver of its former name.
func TestReceivers_AbbreviateTheirType(t *testing.T) {
	checked := 0
	eachGoFile(t, func(_ string, file *ast.File, positions *token.FileSet) {
		for _, declaration := range file.Decls {
			method, ok := declaration.(*ast.FuncDecl)
			if !ok || method.Recv == nil || len(method.Recv.List[0].Names) == 0 {
				continue
			}
			checked++
			receiver, typeName := method.Recv.List[0].Names[0].Name, types.ExprString(method.Recv.List[0].Type)
			if !abbreviatesType(receiver, typeName) {
				t.Errorf("%s: name the receiver %s after a word of %s", positions.Position(method.Pos()), receiver, typeName)
			}
		}
	})
	require.Positive(t, checked)
}

func TestAbbreviatesType_NeedsTheInitialOfAWord(t *testing.T) {
	for receiver, want := range map[string]bool{"t": true, "s": true, "ts": true, "set": true, "b": false, "o": false, "k": false, "tx": false} {
		require.Equal(t, want, abbreviatesType(receiver, "*tokenSet[K]"), receiver)
	}
}

// abbreviatesType reports whether a receiver begins with the initial of a word of the type's name, and continues with later letters of it.
func abbreviatesType(receiver, typeName string) bool {
	typeName, _, _ = strings.Cut(strings.TrimPrefix(typeName, "*"), "[")
	remaining, started := strings.ToLower(receiver), false
	for i, letter := range typeName {
		if (started || i == 0 || unicode.IsUpper(letter)) && strings.HasPrefix(remaining, string(unicode.ToLower(letter))) {
			remaining, started = remaining[1:], true
		}
	}
	return remaining == ""
}
