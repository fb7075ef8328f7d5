package fsm

import (
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/internal/testsupport/callgraph"
)

// This file checks that the name of a file shows whether stored logs depend on it. See "Which code is permanent" in DESIGN.md.

var oldVersionFile = regexp.MustCompile(`_v\d+\.go$`)

func isChangeableFile(name string) bool {
	return strings.HasPrefix(name, "fsm/leader_") || strings.HasPrefix(name, "fsm/definitions/")
}

func TestFileNames_ShowWhichCodeIsPermanent(t *testing.T) {
	g := callgraph.Load(t, "fsm")
	// The JSON library calls these methods by reflection.
	roots := slices.Concat(g.Find(t, "fsm.apply", "fsm.Store.Apply", "fsm.State.Save", "fsm.loadSnapshot"),
		g.Methods["MarshalJSON"], g.Methods["UnmarshalJSON"])
	permanent := g.Reach(roots, nil, ast.Inspect)

	t.Run("apply reaches no code that may change", func(t *testing.T) {
		assert.Contains(t, permanent, g.Find(t, "fsm.Kill.apply")[0])
		for object, caller := range permanent {
			if caller != nil && isChangeableFile(g.FileOf(object)) && !isChangeableFile(g.FileOf(caller)) {
				t.Errorf("%s is reached by %s: let the leader log the result, or move the function to a permanent file",
					g.FileOf(object), g.Path(permanent, object))
			}
		}
	})

	t.Run("a file that apply never reaches has the prefix", func(t *testing.T) {
		isReached := map[string]bool{}
		for object := range g.Declarations {
			_, ok := permanent[object]
			isReached[g.FileOf(object)] = isReached[g.FileOf(object)] || ok
		}
		for name, ok := range isReached {
			if !ok && path.Dir(name) == "fsm" && !isChangeableFile(name) {
				t.Errorf("apply never reaches %s: rename it to leader_%s", name, path.Base(name))
			}
		}
	})

	for object := range g.Declarations {
		if object.Exported() && !oldVersionFile.MatchString(g.FileOf(object)) {
			roots = append(roots, object)
		}
	}
	current := g.Reach(roots, nil, newestVersion{g}.inspect)

	t.Run("the newest version runs no replaced rule", func(t *testing.T) {
		for object, caller := range current {
			if oldVersionFile.MatchString(g.FileOf(object)) && !oldVersionFile.MatchString(g.FileOf(caller)) {
				t.Errorf("%s is reached without a state version gate by %s", g.FileOf(object), g.Path(current, object))
			}
		}
	})

	t.Run("a replaced rule is in a file of its last version", func(t *testing.T) {
		for object := range permanent {
			_, isFunction := object.(*types.Func)
			_, isCurrent := current[object]
			if name := g.FileOf(object); isFunction && !isCurrent && path.Dir(name) == "fsm" && !oldVersionFile.MatchString(name) {
				t.Errorf("only older state versions run %s (from %s): move it from %s to a file that is named for its last version",
					g.Names[object], g.Names[permanent[object]], name)
			}
		}
	})
}

// newestVersion reads code as it runs when the state and all its objects have the newest state version.
type newestVersion struct{ *callgraph.Graph }

// inspect is ast.Inspect without the branches that a gate leaves to older versions.
func (v newestVersion) inspect(root ast.Node, visit func(ast.Node) bool) {
	if root == nil {
		return
	}
	ast.Inspect(root, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.BlockStmt:
			v.inspectStatements(n.List, visit)
			return false
		case *ast.BinaryExpr:
			if n.Op == token.LAND && v.isAlways(false, n.X) || n.Op == token.LOR && v.isAlways(true, n.X) {
				v.inspect(n.X, visit)
				return false
			}
		}
		return visit(node)
	})
}

// inspectStatements visits the statements that can run, and reports whether they are certain to return.
func (v newestVersion) inspectStatements(list []ast.Stmt, visit func(ast.Node) bool) (returns bool) {
	for _, statement := range list {
		switch s := statement.(type) {
		case *ast.IfStmt:
			v.inspect(s.Init, visit)
			v.inspect(s.Cond, visit)
			returns = !v.isAlways(false, s.Cond) && v.inspectStatements(s.Body.List, visit) && v.isAlways(true, s.Cond)
			if !v.isAlways(true, s.Cond) {
				v.inspectStatements([]ast.Stmt{s.Else}, visit)
			}
		case *ast.SwitchStmt:
			v.inspect(s.Init, visit)
			v.inspect(s.Tag, visit)
			returns = v.inspectCases(s.Body.List, visit)
		default:
			v.inspect(s, visit)
			_, returns = s.(*ast.ReturnStmt)
		}
		if returns {
			return true
		}
	}
	return false
}

// inspectCases is inspectStatements for the cases of a switch.
func (v newestVersion) inspectCases(cases []ast.Stmt, visit func(ast.Node) bool) bool {
	allReturn := true
	for _, statement := range cases {
		c := statement.(*ast.CaseClause)
		for _, condition := range c.List {
			v.inspect(condition, visit)
		}
		if len(c.List) == 1 && v.isAlways(false, c.List[0]) {
			continue
		}
		allReturn = v.inspectStatements(c.Body, visit) && allReturn
		if len(c.List) == 1 && v.isAlways(true, c.List[0]) {
			return allReturn
		}
	}
	return false
}

// isAlways reports whether a condition has a known value, because it compares a version with a gate or calls a predicate that does.
func (v newestVersion) isAlways(value bool, condition ast.Expr) bool {
	switch c := condition.(type) {
	case *ast.UnaryExpr:
		return c.Op == token.NOT && v.isAlways(!value, c.X)
	case *ast.BinaryExpr:
		if c.Op == ifElse(value, token.LOR, token.LAND) {
			return v.isAlways(value, c.X) || v.isAlways(value, c.Y)
		}
		return c.Op == ifElse(value, token.GEQ, token.LSS) && strings.HasPrefix(types.ExprString(c.Y), "stateversion.")
	case *ast.CallExpr:
		name, _ := c.Fun.(*ast.Ident)
		if selector, ok := c.Fun.(*ast.SelectorExpr); ok {
			name = selector.Sel
		}
		if predicate, ok := v.Declarations[v.ObjectOf(name)].(*ast.FuncDecl); ok {
			result, ok := predicate.Body.List[0].(*ast.ReturnStmt)
			isRecursive := predicate.Pos() < c.Pos() && c.Pos() < predicate.End()
			return ok && !isRecursive && v.isAlways(value, result.Results[0])
		}
	}
	return false
}
