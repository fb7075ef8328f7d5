package fsm

import (
	"go/ast"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// declaredStateVersions returns the version of each constant of package stateversion.
func declaredStateVersions(t *testing.T) map[string]int {
	gates := map[string]int{}
	inspectSources(t, func(position token.Position, node ast.Node) {
		if spec, ok := node.(*ast.ValueSpec); ok {
			version, err := strconv.Atoi(types.ExprString(spec.Values[0]))
			require.NoError(t, err, position)
			gates[spec.Names[0].Name] = version
		}
	}, "replay/stateversion/*.go")
	return gates
}

func TestStateVersions_MatchDesignTable(t *testing.T) {
	design, err := os.ReadFile("design/state-versions.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(design), "| Version | Status | Area | Gates | What depends on them |\n|---|---|---|---|---|\n")
	require.True(t, found)
	table, _, _ = strings.Cut(table, "\n\n")
	documented, version := map[string]int{}, 0
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		if number := strings.TrimSpace(cells[1]); number != "" {
			version, err = strconv.Atoi(number)
			require.NoError(t, err, row)
		}
		for cell := range strings.SplitSeq(cells[4], ",") {
			gate := strings.Trim(cell, " `")
			require.NotEmpty(t, gate, "the row names no gate: %s", row)
			if earlier, repeated := documented[gate]; repeated {
				require.Equal(t, earlier, version, "%s is listed under two versions", gate)
			}
			documented[gate] = version
		}
	}
	assert.Equal(t, declaredStateVersions(t), documented)
	assert.Contains(t, []int{version, version + 1}, StateVersion-simulatedVersions, "only a version without gates may lack a row")
}

func TestStateVersions_AreNamedInTheCode(t *testing.T) {
	isVersion := regexp.MustCompile(`(^|\.)(version|stateVersion|Version|StartVersion|ClusterVersion\(\))$`).MatchString
	returnsVersion := regexp.MustCompile(`^min(State)?Version|^MinStateVersion|Since$`).MatchString
	isNumber := func(e ast.Node) bool {
		literal, ok := e.(*ast.BasicLit)
		return ok && literal.Kind == token.INT && literal.Value != "0"
	}
	namesGate := regexp.MustCompile(`^[vV]ersion[A-Z]`).MatchString
	unused := declaredStateVersions(t)
	inspectSources(t, func(position token.Position, node ast.Node) {
		bare := false
		switch n := node.(type) {
		case *ast.SelectorExpr:
			if types.ExprString(n.X) == "stateversion" {
				delete(unused, n.Sel.Name)
			}
		case *ast.BinaryExpr:
			bare = n.Op != token.ADD &&
				(isVersion(types.ExprString(n.X)) && isNumber(n.Y) || isNumber(n.X) && isVersion(types.ExprString(n.Y)))
			hidden := (n.Op == token.LAND || n.Op == token.LOR) && (comparesWithGate(n.X) || comparesWithGate(n.Y))
			assert.False(t, hidden, "%s: move the gate out of this condition, to the first line of a predicate", position)
		case *ast.AssignStmt:
			assert.False(t, slices.ContainsFunc(n.Rhs, comparesWithGate), "%s: branch on the gate instead of storing the comparison",
				position)
		case *ast.ValueSpec:
			bare = len(n.Values) == 1 && isNumber(n.Values[0]) && namesGate(n.Names[0].Name)
		case *ast.FuncDecl:
			if results := n.Type.Results; returnsVersion(n.Name.Name) && results != nil && types.ExprString(results.List[0].Type) == "int" {
				for inner := range ast.Preorder(n.Body) {
					bare = bare || isNumber(inner)
				}
			}
		}
		assert.False(t, bare, "%s: use a gate of package stateversion instead of a number", position)
	}, modulePatterns(t)...)
	assert.Empty(t, unused, "gates that no code uses")
}

// A cluster never runs below OldestLiveVersion, so only stored data can need such a gate. TestFileNames_ShowWhichCodeIsPermanent shows
// that apply reaches the files that are exempt here.
func TestStateVersions_PassedGatesServeOnlyStoredData(t *testing.T) {
	gates := declaredStateVersions(t)
	// These are the version of a running object, and that of a recorded decision.
	isStoredVersion := regexp.MustCompile(`\.(StartVersion|gates\.Version)$`).MatchString
	inspectSources(t, func(position token.Position, node ast.Node) {
		name := strings.TrimPrefix(filepath.ToSlash(position.Filename), "../")
		comparison, ok := node.(*ast.BinaryExpr)
		if !ok || !comparesWithGate(comparison) || strings.HasPrefix(name, "fsm/") && !isChangeableFile(name) {
			return
		}
		gate := strings.TrimPrefix(types.ExprString(comparison.Y), "stateversion.")
		assert.True(t, gates[gate] > OldestLiveVersion || isStoredVersion(types.ExprString(comparison.X)),
			"%s: every running cluster has passed this gate, so delete the condition", position)
	}, modulePatterns(t)...)
}

// comparesWithGate reports whether an expression is a comparison with a constant of package stateversion.
func comparesWithGate(e ast.Expr) bool {
	isGate := func(operand ast.Expr) bool { return strings.HasPrefix(types.ExprString(operand), "stateversion.") }
	comparison, ok := ast.Unparen(e).(*ast.BinaryExpr)
	return ok && (isGate(comparison.X) || isGate(comparison.Y))
}

// modulePatterns returns a pattern for the Go files of each package of the module.
func modulePatterns(t *testing.T) (patterns []string) {
	require.NoError(t, filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == ".." {
			return err
		}
		if entry.IsDir() {
			_, err := os.Stat(filepath.Join(path, "go.mod"))
			if err == nil || slices.Contains([]string{".git", "bin", "node_modules", "testdata"}, entry.Name()) {
				return fs.SkipDir
			}
		} else if filepath.Ext(path) == ".go" {
			patterns = append(patterns, filepath.Join(filepath.Dir(path), "*.go"))
		}
		return nil
	}))
	slices.Sort(patterns)
	return slices.Compact(patterns)
}
