package proptest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// unseededNames matches the functions that choose a new seed on every run, by import path.
var unseededNames = map[string]*regexp.Regexp{
	"pgregory.net/rapid": regexp.MustCompile(`^(Check|MakeCheck)$`),
	"testing/quick":      regexp.MustCompile(`^Check`),
	"math/rand":          globalGenerator,
	"math/rand/v2":       globalGenerator,
}

var globalGenerator = regexp.MustCompile(`^(N|Perm|Read|Shuffle|(Int|Uint|Float|NormFloat|ExpFloat)\w*)$`)

// The check covers the tests of every Go module in the repository.
func TestRepository_SeedsEveryGenerator(t *testing.T) {
	const root = "../../.."
	checked := 0
	require.NoError(t, filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		relative := strings.TrimPrefix(filepath.ToSlash(name), root+"/")
		if entry.IsDir() && name != root && (entry.Name()[0] == '.' || entry.Name() == "node_modules" ||
			slices.Contains([]string{"bin", "dist", "internal/testsupport/proptest"}, relative)) {
			return filepath.SkipDir
		}
		if strings.HasSuffix(name, "_test.go") {
			checked++
			for _, use := range findUnseeded(t, name, nil) {
				t.Errorf("%s differs from run to run: use proptest.Check, or seed a generator with proptest.Seeds", use)
			}
		}
		return nil
	}))
	require.Positive(t, checked)
}

func TestFindUnseeded_DetectsEachKind(t *testing.T) {
	for expression, want := range map[string]int{
		`fast.Check(t, f)`: 1, `fast.MakeCheck(f)`: 1, `quick.Check(f, nil)`: 1, `rand.IntN(3)`: 1, `rand.N(3)`: 1, `rand.Shuffle`: 1,
		`rand.NewPCG(1, uint64(time.Now().UnixNano()))`: 1, `rand.NewPCG(rand.Uint64(), 0)`: 1,
		`fast.Int()`: 0, `proptest.Check(t, f)`: 0, `rand.New(rand.NewPCG(1, 2)).IntN(3)`: 0, `time.Now()`: 0,
	} {
		source := `package p; import (fast "pgregory.net/rapid"; "math/rand/v2"; "testing/quick"); var _ = ` + expression
		require.Len(t, findUnseeded(t, "p_test.go", source), want, expression)
	}
}

// findUnseeded returns the positions at which a Go file uses a generator without a fixed seed. A nil source reads the file.
func findUnseeded(t *testing.T, filename string, source any) (found []string) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, filename, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	patterns := map[string]*regexp.Regexp{} // by the package's name in this file
	for _, spec := range file.Imports {
		imported, err := strconv.Unquote(spec.Path.Value)
		require.NoError(t, err)
		name := path.Base(strings.TrimSuffix(imported, "/v2"))
		if spec.Name != nil {
			name = spec.Name.Name
		}
		patterns[name] = unseededNames[imported]
	}
	for node := range ast.Preorder(file) {
		unseeded := false
		switch node := node.(type) {
		case *ast.SelectorExpr:
			if name, ok := node.X.(*ast.Ident); ok && patterns[name.Name] != nil {
				unseeded = patterns[name.Name].MatchString(node.Sel.Name)
			}
		case *ast.CallExpr:
			if function, ok := node.Fun.(*ast.SelectorExpr); ok && slices.Contains([]string{"NewPCG", "NewSource"}, function.Sel.Name) {
				unseeded = strings.Contains(types.ExprString(node), "time.Now()")
			}
		}
		if unseeded {
			found = append(found, fmt.Sprintf("%s: %s", positions.Position(node.Pos()), types.ExprString(node.(ast.Expr))))
		}
	}
	return found
}
