package message

import (
	"go/ast"
	"go/build"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The kinds of string literals that can reach a hash.
const (
	kindError   = "error"   // passed to Format or Of: hashed by state versions 1 to 3
	kindRecord  = "record"  // passed to Record: hashed by every state version
	kindLiteral = "literal" // bypasses this package, so it cannot be edited
)

// neverStored names functions, or with ".*" types, that Apply reaches but whose text it does not store.
var neverStored = []string{
	"fsm.snapshotLoader.*", "fsm.snapshotWriter.*", "fsm.loadSnapshot", // errors of snapshots
	"fsm.decodeEntry", "fsm.DecodeProposal", // stop the server
	"model.MetricState.Evaluate",   // Apply discards the explanation
	"model.Frozen.UnfreezeCommand", // only in Error.Hint
	"evaluator.ContextError.*",
}

// recordedErrors names functions whose errors are stored by every state version.
var recordedErrors = []string{"fsm.policyDraft.checkFlag"} // in the history of a schedule

// messageSite is one string literal in code that fsm.apply can reach.
type messageSite struct {
	kind, text string
	args       []string // source text of the arguments that it formats
	position   string
}

// messageSink is a parameter that ends up as the message argument of Format, Of or Record.
type messageSink struct {
	index int
	kind  string
}

// scanner type-checks the pure packages without their dependencies. A method call that it cannot resolve, like one through an interface,
// counts as a call of every method with that name.
type scanner struct {
	files        *token.FileSet
	info         *types.Info
	packages     map[string]*types.Package
	declarations map[types.Object]ast.Node
	names        map[types.Object]string
	methods      map[string][]types.Object
	sinks        map[types.Object]messageSink
}

// scanSites returns the messages in evaluator, fsm/model and fsm that can reach a hash.
func scanSites(t *testing.T) []messageSite {
	s := &scanner{files: token.NewFileSet(), packages: map[string]*types.Package{}, declarations: map[types.Object]ast.Node{},
		names: map[types.Object]string{}, methods: map[string][]types.Object{}, sinks: map[types.Object]messageSink{},
		info: &types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}}
	own, _ := s.load(t, "internal/replay/message")
	for name, kind := range map[string]string{"Format": kindError, "Of": kindError, "Record": kindRecord} {
		s.sinks[own.Scope().Lookup(name)] = messageSink{0, kind}
	}
	for _, folder := range []string{"evaluator", "fsm/model", "fsm"} {
		_, files := s.load(t, folder)
		for _, file := range files {
			s.declare(file)
		}
	}
	for s.findSinks() {
	}
	s.find(t, neverStored) // fails after a rename
	recorded := s.reachable(s.find(t, recordedErrors))
	roots := slices.Concat(s.find(t, []string{"fsm.apply"}), s.methods["String"], s.methods["Error"],
		s.methods["MarshalJSON"], s.methods["MarshalText"])
	var sites []messageSite
	for object := range s.reachable(roots) {
		for _, found := range s.sitesIn(s.declarations[object]) {
			if recorded[object] && object.Pkg().Name() == "fsm" && found.kind == kindError {
				found.kind = kindRecord
			}
			sites = append(sites, found)
		}
	}
	slices.SortFunc(sites, func(a, b messageSite) int { return strings.Compare(a.position, b.position) })
	return sites
}

func (s *scanner) Import(importPath string) (*types.Package, error) {
	if s.packages[importPath] == nil {
		s.packages[importPath] = types.NewPackage(importPath, path.Base(importPath))
		s.packages[importPath].MarkComplete()
	}
	return s.packages[importPath], nil
}

func (s *scanner) load(t *testing.T, folder string) (*types.Package, []*ast.File) {
	found, err := build.ImportDir(filepath.Join("../../..", folder), 0)
	require.NoError(t, err)
	var files []*ast.File
	for _, name := range found.GoFiles {
		file, err := parser.ParseFile(s.files, filepath.Join(found.Dir, name), nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		files = append(files, file)
	}
	importPath := "github.com/hoistflags/hoist/" + folder
	config := types.Config{Importer: s, Error: func(error) {}}
	s.packages[importPath], _ = config.Check(importPath, s.files, files, s.info) // every use of a dependency is an error
	return s.packages[importPath], files
}

func (s *scanner) declare(file *ast.File) {
	for _, declaration := range file.Decls {
		switch d := declaration.(type) {
		case *ast.FuncDecl:
			object, name := s.info.Defs[d.Name], d.Name.Name
			if d.Recv != nil {
				s.methods[name] = append(s.methods[name], object)
				name = strings.TrimPrefix(types.ExprString(d.Recv.List[0].Type), "*") + "." + name
			}
			s.declarations[object], s.names[object] = d, file.Name.Name+"."+name
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				if values, ok := spec.(*ast.ValueSpec); ok {
					for _, name := range values.Names {
						s.declarations[s.info.Defs[name]] = values
					}
				}
			}
		}
	}
}

func matchesName(pattern, name string) bool {
	prefix, wildcard := strings.CutSuffix(pattern, "*")
	return pattern == name || wildcard && strings.HasPrefix(name, prefix)
}

func (s *scanner) find(t *testing.T, patterns []string) (objects []types.Object) {
	for _, pattern := range patterns {
		before := len(objects)
		for object, name := range s.names {
			if matchesName(pattern, name) {
				objects = append(objects, object)
			}
		}
		require.Greater(t, len(objects), before, "%s does not exist: update its name in scan_test.go", pattern)
	}
	return objects
}

func (s *scanner) objectOf(name *ast.Ident) types.Object {
	if function, ok := s.info.Uses[name].(*types.Func); ok {
		return function.Origin()
	}
	return s.info.Uses[name]
}

func (s *scanner) reachable(queue []types.Object) map[types.Object]bool {
	seen := map[types.Object]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		object := queue[0]
		matchesObject := func(p string) bool { return matchesName(p, s.names[object]) }
		if seen[object] || s.declarations[object] == nil || slices.ContainsFunc(neverStored, matchesObject) {
			continue
		}
		seen[object] = true
		inspectStored(s.declarations[object], func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.Ident:
				queue = append(queue, s.objectOf(n))
			case *ast.SelectorExpr:
				qualifier, _ := n.X.(*ast.Ident)
				_, imported := s.info.Uses[qualifier].(*types.PkgName)
				method, isFunction := s.objectOf(n.Sel).(*types.Func)
				if !imported && (s.objectOf(n.Sel) == nil || isFunction && s.declarations[method] == nil) {
					queue = append(queue, s.methods[n.Sel.Name]...)
				}
			}
			return true
		})
	}
	return seen
}

// inspectStored is ast.Inspect without the places whose text is never stored: panics, fatal errors, fields that are only displayed, and
// struct tags.
func inspectStored(root ast.Node, visit func(ast.Node) bool) {
	ast.Inspect(root, func(node ast.Node) bool {
		var skip bool
		switch n := node.(type) {
		case *ast.CallExpr:
			skip = types.ExprString(n.Fun) == "panic"
		case *ast.CompositeLit:
			skip = n.Type != nil && types.ExprString(n.Type) == "model.UnsupportedEntryError"
		case *ast.KeyValueExpr:
			skip = slices.Contains([]string{"Hint", "Current", "reads"}, types.ExprString(n.Key)) // of Error, Text and evaluator.operator
		case *ast.AssignStmt:
			skip = len(n.Lhs) == 1 && strings.HasSuffix(types.ExprString(n.Lhs[0]), ".Hint")
		case *ast.StructType:
			skip = true
		}
		return !skip && visit(node)
	})
}

func (s *scanner) sinkOf(call *ast.CallExpr) (messageSink, bool) {
	name, _ := call.Fun.(*ast.Ident)
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
		name = selector.Sel
	}
	found, ok := s.sinks[s.objectOf(name)]
	return found, ok && found.index < len(call.Args)
}

// findSinks adds the functions and closures that pass a parameter on to a known sink, and reports whether it found any.
func (s *scanner) findSinks() bool {
	before := len(s.sinks)
	add := func(function types.Object, signature *ast.FuncType, body ast.Node) {
		var parameters []types.Object
		for _, field := range signature.Params.List {
			for _, name := range field.Names {
				parameters = append(parameters, s.info.Defs[name])
			}
		}
		ast.Inspect(body, func(node ast.Node) bool {
			if call, ok := node.(*ast.CallExpr); ok {
				if inner, ok := s.sinkOf(call); ok {
					name, _ := call.Args[inner.index].(*ast.Ident)
					if index := slices.Index(parameters, s.objectOf(name)); index >= 0 && name != nil {
						s.sinks[function] = messageSink{index, inner.kind}
					}
				}
			}
			return true
		})
	}
	for object, declaration := range s.declarations {
		ast.Inspect(declaration, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.FuncDecl:
				add(object, n.Type, n)
			case *ast.AssignStmt:
				name, _ := n.Lhs[0].(*ast.Ident)
				if closure, ok := n.Rhs[0].(*ast.FuncLit); ok && s.info.Defs[name] != nil {
					add(s.info.Defs[name], closure.Type, closure)
				}
			}
			return true
		})
	}
	return len(s.sinks) > before
}

var (
	wordPattern  = regexp.MustCompile(`[A-Za-z]{2}`)
	prosePattern = regexp.MustCompile(`[A-Za-z]{2}\S* | \S*[A-Za-z]{2}`)
)

// sitesIn returns the messages of a declaration, other literals with a word and a space, and single words among the arguments of messages.
func (s *scanner) sitesIn(declaration ast.Node) (sites []messageSite) {
	done, arguments := map[ast.Node]bool{}, map[ast.Node]bool{}
	position := func(n ast.Node) string { return strings.TrimPrefix(s.files.Position(n.Pos()).String(), "../../../") }
	inspectStored(declaration, func(node ast.Node) bool {
		if call, ok := node.(*ast.CallExpr); ok {
			if found, ok := s.sinkOf(call); ok {
				if text, ok := literalText(call.Args[found.index]); ok {
					done[call.Args[found.index]] = true
					one := messageSite{kind: found.kind, text: text, position: position(call)}
					for _, arg := range call.Args[found.index+1:] {
						one.args = append(one.args, types.ExprString(arg))
						ast.Inspect(arg, func(n ast.Node) bool { arguments[n] = true; return true })
					}
					sites = append(sites, one)
				}
			}
		}
		text, ok := literalText(node)
		if ok && !done[node] && (prosePattern.MatchString(text) || arguments[node] && wordPattern.MatchString(text)) {
			sites = append(sites, messageSite{kind: kindLiteral, text: text, position: position(node)})
		}
		return !ok
	})
	return sites
}

// literalText returns the value of a string literal, or of a concatenation of string literals.
func literalText(node ast.Node) (string, bool) {
	switch n := node.(type) {
	case *ast.BasicLit:
		if n.Kind == token.STRING {
			return constant.StringVal(constant.MakeFromLiteral(n.Value, n.Kind, 0)), true
		}
	case *ast.BinaryExpr:
		left, isLeft := literalText(n.X)
		right, isRight := literalText(n.Y)
		return left + right, isLeft && isRight && n.Op == token.ADD
	}
	return "", false
}
