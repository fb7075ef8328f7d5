package released

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	deprecatedFile = "deprecated.go"
	// pinnedNameMarker marks a line that must keep an alias: an embedded field of a released struct, whose type is also its name, or code
	// in a module that requires a release.
	pinnedNameMarker = "released name"
)

// exemptFolder matches the folders with generated or foreign code, and with programs that were written against a release.
var exemptFolder = regexp.MustCompile(`/(\.\w+|bin|node_modules|testdata|transport/api|conformance/released/[0-9a-f]{7})$`)

// TestGoAPI_DeprecatedNamesAreUnused checks every Go file of every module, whatever its build tags. Staticcheck does not suffice,
// because it permits a package to use its own deprecated names.
func TestGoAPI_DeprecatedNamesAreUnused(t *testing.T) {
	root := filepath.Join("..", "..")
	compiled := compileModule(t, root)
	packages := map[string][]*ast.File{} // by folder and package name
	pinned := map[token.Position]bool{}  // by file and line
	require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && exemptFolder.MatchString(filepath.ToSlash(path)):
			return filepath.SkipDir
		case entry.IsDir() || filepath.Ext(path) != ".go":
			return nil
		}
		file, err := parser.ParseFile(compiled.files, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		key := filepath.Join(filepath.Dir(path), file.Name.Name)
		packages[key] = append(packages[key], file)
		for _, group := range file.Comments {
			for _, comment := range group.List {
				at := compiled.files.Position(comment.Pos())
				pinned[token.Position{Filename: path, Line: at.Line}] = strings.Contains(comment.Text, pinnedNameMarker)
				if strings.HasPrefix(comment.Text, "// Deprecated:") && entry.Name() != deprecatedFile {
					t.Errorf("%s: move the deprecated declaration to %s", at, deprecatedFile)
				}
			}
		}
		return nil
	}))

	forwarded := 0
	for key, files := range packages {
		// Type errors are expected: files for all build tags are checked together, and only the root module's dependencies are loaded.
		config := types.Config{Importer: compiled, Error: func(error) {}}
		info := types.Info{Uses: map[*ast.Ident]types.Object{}}
		pkg, _ := config.Check(key, compiled.files, files, &info)
		for use, object := range info.Uses {
			ours := object.Pkg() == pkg || object.Pkg() != nil && strings.HasPrefix(object.Pkg().Path(), modulePrefix)
			if !ours || filepath.Base(compiled.files.Position(object.Pos()).Filename) != deprecatedFile {
				continue
			}
			switch at := compiled.files.Position(use.Pos()); {
			case filepath.Base(at.Filename) == deprecatedFile:
				forwarded++
			case !pinned[token.Position{Filename: at.Filename, Line: at.Line}]:
				t.Errorf("%s: %s.%s is deprecated: use the name that its comment gives", at, object.Pkg().Name(), object.Name())
			}
		}
	}
	require.NotZero(t, forwarded, "no declaration of a deprecated.go was found, so the check is ineffective")
}
