package main_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

// A type that is renamed must not keep the receiver of its former name. The check covers every Go module.
func TestReceivers_AbbreviateTheirType(t *testing.T) {
	root := filepath.Join("..", "..")
	names, err := exec.Command("git", "-C", root, "ls-files", "*.go").Output()
	if err != nil {
		t.Skip("not a git checkout")
	}
	positions, checked := token.NewFileSet(), 0
	for name := range strings.FieldsSeq(string(names)) {
		file, err := parser.ParseFile(positions, filepath.Join(root, name), nil, parser.ParseComments|parser.SkipObjectResolution)
		require.NoError(t, err)
		if ast.IsGenerated(file) {
			continue
		}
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
	}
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
