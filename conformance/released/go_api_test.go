package released

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	modulePrefix = "github.com/hoistflags/hoist/"
	goAPIFile    = "go-api.txt"
)

// versionConstants identify the release, so their values may change.
var versionConstants = []string{"NewestSchemaVersion"}

// goAPI maps a package and an exported name, separated by a space, to the features of that name: its kind and type, and for a named type
// its fields and methods. A release may add features but not remove them.
type goAPI map[string][]string

// publicPackages are the public packages of each module, except the generated ones in transport/api, which `buf breaking` checks.
var publicPackages = map[string][]string{
	".":                     {"evaluator", "transport/client", "transport/client/hoisttest"},
	"transport/openfeature": {"transport/openfeature"},
}

// With -update, the test records the API of the checkout in HOIST_SOURCE.
func TestGoAPI_KeepsReleasedNames(t *testing.T) {
	current := loadGoAPI(t, cmp.Or(os.Getenv("HOIST_SOURCE"), filepath.Join("..", "..")))
	if *update {
		require.NoError(t, os.WriteFile(goAPIFile, current.format(), 0o644))
		return
	}
	released := readGoAPI(t)
	require.NotEmpty(t, released)
	for _, name := range slices.Sorted(maps.Keys(released)) {
		for _, feature := range released[name] {
			if !slices.Contains(current[name], feature) {
				t.Errorf("%s: released as %q, which was removed or changed", name, feature)
			}
		}
	}
}

// format writes a heading for each package and a line for each name.
func (api goAPI) format() []byte {
	var out bytes.Buffer
	previous := ""
	for _, key := range slices.Sorted(maps.Keys(api)) {
		pkg, name, _ := strings.Cut(key, " ")
		if pkg != previous {
			fmt.Fprintf(&out, "# %s\n", pkg)
			previous = pkg
		}
		fmt.Fprintf(&out, "%s\t%s\n", name, strings.Join(api[key], "\t"))
	}
	return out.Bytes()
}

func readGoAPI(t *testing.T) goAPI {
	data, err := os.ReadFile(goAPIFile)
	require.NoError(t, err)
	api, pkg := goAPI{}, ""
	for line := range strings.Lines(string(data)) {
		line = strings.TrimRight(line, "\r\n")
		if heading, ok := strings.CutPrefix(line, "# "); ok {
			pkg = heading
			continue
		}
		fields := strings.Split(line, "\t")
		api[pkg+" "+fields[0]] = fields[1:]
	}
	return api
}

// compile returns an importer for packages of the module in dir, which reads the compiler's export data.
func compile(t *testing.T, dir string, packages []string) types.Importer {
	list := exec.Command("go", "list", "-export", "-deps", "-json=ImportPath,Export")
	for _, path := range packages {
		list.Args = append(list.Args, modulePrefix+path)
	}
	list.Dir, list.Stderr = dir, os.Stderr
	out, err := list.Output()
	require.NoError(t, err)
	exportFiles := map[string]string{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p struct{ ImportPath, Export string }
		require.NoError(t, decoder.Decode(&p))
		exportFiles[p.ImportPath] = p.Export
	}
	return importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(exportFiles[path]) })
}

func loadGoAPI(t *testing.T, checkout string) goAPI {
	api := goAPI{}
	for dir, packages := range publicPackages {
		compiled := compile(t, filepath.Join(checkout, dir), packages)
		for _, path := range packages {
			pkg, err := compiled.Import(modulePrefix + path)
			require.NoError(t, err)
			for _, name := range pkg.Scope().Names() {
				if object := pkg.Scope().Lookup(name); object.Exported() {
					api[path+" "+name] = objectFeatures(object)
				}
			}
		}
	}
	return api
}

func objectFeatures(object types.Object) []string {
	switch object := object.(type) {
	case *types.Const:
		features := []string{"const " + formatType(object.Type())}
		if !slices.Contains(versionConstants, object.Name()) {
			features = append(features, "= "+object.Val().ExactString())
		}
		return features
	case *types.Var:
		return []string{"var " + formatType(object.Type())}
	case *types.TypeName:
		if named, ok := object.Type().(*types.Named); ok {
			return typeFeatures(named)
		}
		return []string{"= " + formatType(object.Type())}
	}
	return []string{formatType(object.Type())}
}

func typeFeatures(named *types.Named) (features []string) {
	switch underlying := named.Underlying().(type) {
	case *types.Struct:
		features = append(features, "struct")
		plain := true
		for field := range underlying.Fields() {
			if plain = plain && field.Exported(); field.Exported() {
				features = append(features, field.Name()+" "+formatType(field.Type()))
			}
		}
		// Callers may use a plain value as a map key. A struct with unexported fields is comparable by accident, which is not recorded.
		if (plain || !*update) && types.Comparable(underlying) {
			features = append(features, "comparable")
		}
	case *types.Interface:
		features = append(features, "interface")
		var names []string
		for method := range underlying.Methods() {
			if method.Exported() {
				names = append(names, method.Name())
				features = append(features, method.Name()+" "+formatType(method.Type()))
			}
		}
		if len(names) == underlying.NumMethods() { // a new method would break the implementations of callers
			features = append(features, "requires "+strings.Join(names, ","))
		}
	default:
		features = append(features, formatType(underlying))
	}
	for selection := range types.NewMethodSet(types.NewPointer(named)).Methods() {
		if method := selection.Obj(); method.Exported() {
			features = append(features, "*."+method.Name()+strings.TrimPrefix(formatType(selection.Type()), "func"))
			if types.NewMethodSet(named).Lookup(nil, method.Name()) != nil {
				features[len(features)-1] = features[len(features)-1][1:]
			}
		}
	}
	return features
}

// formatType omits what a caller does not depend on: parameter names, aliases, unexported type names, and the package of hoist's own types.
func formatType(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Signature:
		parameters := formatTuple(t.Params())
		if t.Variadic() {
			parameters += "..."
		}
		return strings.TrimSuffix("func("+parameters+") "+formatTuple(t.Results()), " ")
	case *types.Pointer:
		return "*" + formatType(t.Elem())
	case *types.Slice:
		return "[]" + formatType(t.Elem())
	case *types.Map:
		return "map[" + formatType(t.Key()) + "]" + formatType(t.Elem())
	case *types.Interface:
		if t.Empty() {
			return "any"
		}
		return types.TypeString(t, (*types.Package).Name)
	case *types.Named:
		name := t.Obj().Name()
		switch pkg := t.Obj().Pkg(); {
		case pkg == nil:
		case pkg.Path() == "encoding/json/jsontext" && name == "Value":
			name = "json.RawMessage" // its alias, which the API declares
		case !t.Obj().Exported():
			name = "_"
		case !strings.HasPrefix(pkg.Path(), modulePrefix):
			name = pkg.Name() + "." + name
		}
		for argument := range t.TypeArgs().Types() {
			name += "[" + formatType(argument) + "]"
		}
		return name
	default:
		return types.TypeString(t, (*types.Package).Name)
	}
}

func formatTuple(tuple *types.Tuple) string {
	var all []string
	for variable := range tuple.Variables() {
		all = append(all, formatType(variable.Type()))
	}
	return strings.Join(all, ",")
}
