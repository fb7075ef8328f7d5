package main_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// impurePackages lists the packages that a pure folder must not import. fmt imports os, so only direct imports count.
var impurePackages = []string{"os", "net", "log", "math/rand"}

// Every server applies the same log and must reach the same state.
func TestArchitecture_PureFoldersHaveNoClockOrIO(t *testing.T) {
	for _, p := range listPackages(t) {
		if p.Module == nil || !p.Module.Main {
			continue
		}
		folder := strings.TrimPrefix(strings.TrimPrefix(p.ImportPath, thisModule), "/")
		if !restrictionOf(folder).pure {
			continue
		}
		for _, name := range p.GoFiles {
			for _, why := range findImpureUses(t, filepath.Join(p.Dir, name)) {
				t.Errorf("%s/%s %s, but %[1]s is pure: take times, ids and random values from the proposal", folder, name, why)
			}
		}
	}
}

// findImpureUses lists forbidden imports and calls of time.Now in one file.
func findImpureUses(t *testing.T, path string) []string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
	require.NoError(t, err)
	var found []string
	clock := ""
	for _, spec := range file.Imports {
		imported, err := strconv.Unquote(spec.Path.Value)
		require.NoError(t, err)
		if imported == "time" {
			clock = "time"
			if spec.Name != nil {
				clock = spec.Name.Name
			}
		}
		for _, bad := range impurePackages {
			if imported == bad || strings.HasPrefix(imported, bad+"/") && imported != "net/netip" {
				found = append(found, "imports "+imported)
			}
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			on, ok := n.X.(*ast.Ident)
			if ok && clock != "" && on.Name == clock && slices.Contains([]string{"Now", "Since", "Until"}, n.Sel.Name) {
				found = append(found, "reads the clock with time."+n.Sel.Name)
			}
		case *ast.GoStmt:
			found = append(found, "starts a goroutine")
		}
		return true
	})
	return found
}
