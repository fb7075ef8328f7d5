// Package callgraph finds the declarations that a function can reach, for the tests that protect the replay of stored logs.
//
// The result errs on the side of reaching too much: every mention of a declaration counts as a call, and a call through an interface counts
// as a call of every method with that name.
package callgraph

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/hoistflags/hoist/"

// Graph holds the functions, variables and constants of the loaded packages.
type Graph struct {
	Info         *types.Info
	Declarations map[types.Object]ast.Node
	Names        map[types.Object]string   // such as "fsm.apply" and "fsm.State.Try"
	Methods      map[string][]types.Object // by the name without the receiver

	files *token.FileSet
}

// packageImporter returns the packages that were loaded from source, and reads the others from the compiler's export data.
type packageImporter struct {
	loaded   map[string]*types.Package
	compiled types.Importer
}

func (i packageImporter) Import(importPath string) (*types.Package, error) {
	if p := i.loaded[importPath]; p != nil {
		return p, nil
	}
	return i.compiled.Import(importPath)
}

// Load reads the package in a folder of this module, such as "fsm", and the packages of the module that it depends on.
func Load(t testing.TB, folder string) *Graph {
	g := &Graph{
		Info:         &types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}},
		Declarations: map[types.Object]ast.Node{},
		Names:        map[types.Object]string{},
		Methods:      map[string][]types.Object{},
		files:        token.NewFileSet(),
	}
	list := exec.Command("go", "list", "-deps", "-export", "-json=ImportPath,Dir,GoFiles,Export", module+folder)
	list.Stderr = t.Output()
	listed, err := list.Output()
	require.NoError(t, err)
	exports := map[string]string{}
	open := func(importPath string) (io.ReadCloser, error) { return os.Open(exports[importPath]) }
	packages := packageImporter{loaded: map[string]*types.Package{}, compiled: importer.ForCompiler(g.files, "gc", open)}
	for decoder := json.NewDecoder(bytes.NewReader(listed)); decoder.More(); { // each package follows its dependencies
		var p struct {
			ImportPath, Dir, Export string
			GoFiles                 []string
		}
		require.NoError(t, decoder.Decode(&p))
		exports[p.ImportPath] = p.Export
		relative, isOwn := strings.CutPrefix(p.ImportPath, module)
		if !isOwn {
			continue
		}
		var files []*ast.File
		for _, name := range p.GoFiles {
			source, err := os.ReadFile(filepath.Join(p.Dir, name))
			require.NoError(t, err)
			file, err := parser.ParseFile(g.files, path.Join(relative, name), source, parser.SkipObjectResolution)
			require.NoError(t, err)
			files = append(files, file)
		}
		packages.loaded[p.ImportPath], err = (&types.Config{Importer: packages}).Check(p.ImportPath, g.files, files, g.Info)
		require.NoError(t, err)
		for _, file := range files {
			g.declare(file)
		}
	}
	return g
}

func (g *Graph) declare(file *ast.File) {
	add := func(object types.Object, name string, declaration ast.Node) {
		g.Declarations[object], g.Names[object] = declaration, file.Name.Name+"."+name
	}
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			object, name := g.Info.Defs[d.Name], d.Name.Name
			if d.Recv != nil {
				g.Methods[name] = append(g.Methods[name], object)
				name = strings.TrimPrefix(types.ExprString(d.Recv.List[0].Type), "*") + "." + name
			}
			add(object, name, d)
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if values, ok := spec.(*ast.ValueSpec); ok {
					for _, name := range values.Names {
						add(g.Info.Defs[name], name.Name, values)
					}
				}
			}
		}
	}
}

// Position returns a position with a file name that is relative to the root of the module.
func (g *Graph) Position(pos token.Pos) token.Position { return g.files.Position(pos) }

// Find returns the declarations with the given names. A name that ends in "*" is a prefix. The test fails if a name matches nothing.
func (g *Graph) Find(t testing.TB, patterns ...string) (objects []types.Object) {
	t.Helper()
	for _, pattern := range patterns {
		before := len(objects)
		prefix, isPrefix := strings.CutSuffix(pattern, "*")
		for object, name := range g.Names {
			if name == pattern || isPrefix && strings.HasPrefix(name, prefix) {
				objects = append(objects, object)
			}
		}
		require.Greater(t, len(objects), before, "%s does not exist: update its name in this test", pattern)
	}
	return objects
}

// ObjectOf returns the declared object that an identifier uses, or nil.
func (g *Graph) ObjectOf(name *ast.Ident) types.Object {
	if function, ok := g.Info.Uses[name].(*types.Func); ok {
		return function.Origin()
	}
	return g.Info.Uses[name]
}

// FileOf returns the file that declares an object, such as "fsm/apply.go".
func (g *Graph) FileOf(object types.Object) string { return g.Position(object.Pos()).Filename }

// Reach maps each declaration that the roots can reach to its caller on a shortest path, and each root to nil. It does not enter the
// excluded declarations. inspect is ast.Inspect, or a function that visits only a part of a declaration.
func (g *Graph) Reach(roots, excluded []types.Object, inspect func(ast.Node, func(ast.Node) bool)) map[types.Object]types.Object {
	callers := map[types.Object]types.Object{}
	var queue []types.Object
	add := func(caller types.Object, objects ...types.Object) {
		for _, object := range objects {
			if _, seen := callers[object]; !seen && g.Declarations[object] != nil && !slices.Contains(excluded, object) {
				callers[object] = caller
				queue = append(queue, object)
			}
		}
	}
	for add(nil, roots...); len(queue) > 0; queue = queue[1:] {
		caller := queue[0]
		inspect(g.Declarations[caller], func(node ast.Node) bool {
			if name, ok := node.(*ast.Ident); ok {
				add(caller, g.ObjectOf(name))
				if isInterfaceMethod(g.ObjectOf(name)) {
					add(caller, g.Methods[name.Name]...)
				}
			}
			return true
		})
	}
	return callers
}

func isInterfaceMethod(object types.Object) bool {
	function, ok := object.(*types.Func)
	return ok && function.Signature().Recv() != nil && types.IsInterface(function.Signature().Recv().Type())
}

// Path formats the chain of calls that leads to a declaration in a result of Reach.
func (g *Graph) Path(callers map[types.Object]types.Object, object types.Object) string {
	if callers[object] == nil {
		return g.Names[object]
	}
	return g.Path(callers, callers[object]) + " → " + g.Names[object]
}
