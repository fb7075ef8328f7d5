package message

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/hoistflags/hoist/internal/testsupport/callgraph"
)

// The kinds of string literals that can reach a hash.
const (
	kindError   = "error"   // passed to Format or Of: hashed by state versions 1 to 3
	kindRecord  = "record"  // passed to Record: hashed by every state version
	kindLiteral = "literal" // bypasses this package, so it cannot be edited
)

// neverStored names functions, or with ".*" types, that Apply reaches but whose text it does not store.
var neverStored = []string{
	// errors of snapshots
	"fsm.snapshotLoader.*", "fsm.snapshotWriter.*", "fsm.loadSnapshot",
	// stop the server
	"fsm.decodeEntry", "fsm.DecodeProposal",
	// only in Error.Command and Error.Purpose
	"fsm.freezeRemedy", "fsm.withUnkillCommand", "fsm.withRolloutCommand", "fsm.withStatusCommand", "fsm.withGuardCommand",

	"model.MetricState.Evaluate",   // Apply discards the explanation
	"model.Frozen.UnfreezeCommand", // only in Error.Hint
	"fsm.changeOption",             // also in the current wording of an error
	"evaluator.ContextError.*",
	"verdict.ErrOutdated", // the leader proposes the entry again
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

// scanner finds the messages in the declarations of a graph.
type scanner struct {
	*callgraph.Graph
	sinks map[types.Object]messageSink
}

// scanSites returns the messages in fsm and its dependencies that can reach a hash.
func scanSites(t *testing.T) []messageSite {
	s := &scanner{Graph: callgraph.Load(t, "fsm"), sinks: map[types.Object]messageSink{}}
	for name, kind := range map[string]string{"message.Format": kindError, "message.Of": kindError, "message.Record": kindRecord} {
		s.sinks[s.Find(t, name)[0]] = messageSink{0, kind}
	}
	for _, own := range s.Find(t, "message.*") { // this package contains the frozen copies of the messages
		delete(s.Declarations, own)
	}
	for s.findSinks() {
	}
	excluded := s.Find(t, neverStored...)
	recorded := s.Reach(s.Find(t, recordedErrors...), excluded, inspectStored)
	roots := slices.Concat(s.Find(t, "fsm.apply"), s.Methods["String"], s.Methods["Error"],
		s.Methods["MarshalJSON"], s.Methods["MarshalText"])
	var sites []messageSite
	for object := range s.Reach(roots, excluded, inspectStored) {
		for _, found := range s.sitesIn(s.Declarations[object]) {
			if _, isRecorded := recorded[object]; isRecorded && object.Pkg().Name() == "fsm" && found.kind == kindError {
				found.kind = kindRecord
			}
			sites = append(sites, found)
		}
	}
	slices.SortFunc(sites, func(a, b messageSite) int { return strings.Compare(a.position, b.position) })
	return sites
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
		case *ast.KeyValueExpr: // fields of Error, Text and evaluator.operator
			skip = slices.Contains([]string{"Hint", "Advice", "Current", "reads"}, types.ExprString(n.Key))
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
	found, ok := s.sinks[s.ObjectOf(name)]
	return found, ok && found.index < len(call.Args)
}

// findSinks adds the functions and closures that pass a parameter on to a known sink, and reports whether it found any.
func (s *scanner) findSinks() bool {
	before := len(s.sinks)
	add := func(function types.Object, signature *ast.FuncType, body ast.Node) {
		var parameters []types.Object
		for _, field := range signature.Params.List {
			for _, name := range field.Names {
				parameters = append(parameters, s.Info.Defs[name])
			}
		}
		ast.Inspect(body, func(node ast.Node) bool {
			if call, ok := node.(*ast.CallExpr); ok {
				if inner, ok := s.sinkOf(call); ok {
					name, _ := call.Args[inner.index].(*ast.Ident)
					if index := slices.Index(parameters, s.ObjectOf(name)); index >= 0 && name != nil {
						s.sinks[function] = messageSink{index, inner.kind}
					}
				}
			}
			return true
		})
	}
	for object, declaration := range s.Declarations {
		ast.Inspect(declaration, func(node ast.Node) bool {
			switch n := node.(type) {
			case *ast.FuncDecl:
				add(object, n.Type, n)
			case *ast.AssignStmt:
				name, _ := n.Lhs[0].(*ast.Ident)
				if closure, ok := n.Rhs[0].(*ast.FuncLit); ok && s.Info.Defs[name] != nil {
					add(s.Info.Defs[name], closure.Type, closure)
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
	position := func(n ast.Node) string { return s.Position(n.Pos()).String() }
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
