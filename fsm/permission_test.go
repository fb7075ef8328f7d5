package fsm_test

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

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// declaredVerbs parses the verbs from the source code, so that a new command cannot be missed: every constant named verb… or Verb…, and
// every rollout action.
func declaredVerbs(t *testing.T) map[string]string {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	nouns, err := filepath.Glob("model/*.go")
	require.NoError(t, err)
	verbs := map[string]string{}
	for _, name := range append(files, nouns...) {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		require.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool {
			if s, ok := n.(*ast.ValueSpec); ok && len(s.Values) == len(s.Names) {
				collectVerbs(verbs, s)
			}
			return true
		})
	}
	return verbs
}

func collectVerbs(verbs map[string]string, s *ast.ValueSpec) {
	for i, name := range s.Names {
		literal, ok := s.Values[i].(*ast.BasicLit)
		if !ok || literal.Kind != token.STRING {
			continue
		}
		text, _ := strconv.Unquote(literal.Value)
		typeName, isTyped := s.Type.(*ast.Ident)
		switch {
		case isTyped && slices.Contains([]string{
			"RolloutActionUnfreeze", "RolloutActionSupersede", "RolloutActionHidden", "RolloutActionSeen",
			"changeActionReset", "changeActionBlock", "changeActionWeaken", "changeActionHold", "changeActionRemind", "changeActionNotReady",
		}, name.Name):
			// internal transitions without a command
		case isTyped && typeName.Name == "RolloutAction":
			verbs["rollout."+text] = name.Name
		case isTyped && typeName.Name == "ChangeAction" && name.Name != "ChangeActionOpen": // opening has its own command
			verbs["change."+text] = name.Name
		case isTyped && typeName.Name == "ExperimentAction":
			verbs["experiment."+text] = name.Name
		case strings.HasPrefix(strings.ToLower(name.Name), "verb"):
			verbs[text] = name.Name
		}
	}
}

func TestPermissions_CoverEveryVerb(t *testing.T) {
	declared := declaredVerbs(t)
	require.Greater(t, len(declared), 40)
	for verb, constant := range declared {
		_, ok := fsm.PermissionOf(verb)
		require.True(t, ok, "%s (%q) has no entry in the permission table", constant, verb)
	}
	// only applications and edges may use these
	byPrograms := []string{fsm.VerbReportUse, fsm.VerbRecordEvents, "route.report", "trigger.fire"}
	for _, verb := range fsm.Verbs() {
		require.Contains(t, declared, verb, "a row without a verb")
		p, _ := fsm.PermissionOf(verb)
		require.NotZero(t, p.Reach, verb)
		require.Equal(t, p.Reach == model.ReachSystem || p.Reach == model.ReachOpen ||
			slices.Contains(byPrograms, verb), p.Role == "", verb)
	}
	require.False(t, model.RoleAdmin.Includes(""), "what no role may, the highest may not either")
	require.Error(t, fsm.Can(newNode(t).store.State(), model.Actor{Kind: model.ActorSystem}, "flag.eat", model.Target{}))
}

// Tries every verb with every token kind and role: in its own environment, in another environment, and in another tenant, which must appear
// not to exist.
func TestCan_PermissionMatrix(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.CreateTenant{Tenant: "acme"})
	actors := map[string]model.Actor{}
	for _, role := range model.Roles() {
		actors[string(role)] = n.createToken(string(role), model.Grant{Role: role})
		actors[string(role)+" of dev"] = n.createToken("dev"+string(role), model.Grant{Role: role, Environments: []string{"dev"}})
	}
	n.putFlags(flagServingOn("f", ""))
	actors["trigger"] = n.createTrigger("trigger", model.TriggerKill, "f")
	for _, kind := range []model.TokenKind{model.TokenServer, model.TokenClient, model.TokenEdge, model.TokenBreakGlass} {
		actors[string(kind)] = n.createToken(string(kind), model.Grant{Kind: kind, Environments: []string{"dev"}})
	}
	actors["root"] = n.createToken("root", model.Grant{Role: model.RoleAdmin, Everywhere: true})
	own, beside, foreign := model.Target{Tenant: "default", Environment: "dev"}, model.Target{Tenant: "default", Environment: "production"},
		model.Target{Tenant: "acme", Environment: "dev"}
	for _, verb := range fsm.Verbs() {
		for name, a := range actors {
			token, _ := n.store.State().Token(a.Token)
			require.Equal(t, expectedCanResult(verb, token, own), errorKind(fsm.Can(n.store.State(), a, verb, own)), "%s by %s", verb, name)
			require.Equal(t, expectedCanResult(verb, token, beside), errorKind(fsm.Can(n.store.State(), a, verb, beside)),
				"%s by %s beside", verb, name)
			require.Equal(t, expectedCanResult(verb, token, foreign), errorKind(fsm.Can(n.store.State(), a, verb, foreign)),
				"%s by %s elsewhere", verb, name)
		}
	}
}

// expectedCanResult is an independent model of Can.
func expectedCanResult(verb string, token *fsm.Token, target model.Target) model.Kind {
	p, _ := fsm.PermissionOf(verb)
	if p.Reach == model.ReachOpen {
		return ""
	}
	if p.Reach == model.ReachSystem {
		return model.KindDenied
	}
	if p.Reach != model.ReachCluster && target.Tenant != token.Tenant && !token.Everywhere {
		return model.KindNotFound
	}
	role := token.Role
	if token.Kind == model.TokenBreakGlass {
		role = model.RoleViewer
	}
	may := role.Includes(p.Role)
	for _, kind := range p.Also {
		may = may || kind == token.Kind
	}
	all := len(token.Environments) == 0
	switch p.Reach {
	case model.ReachEnvironment:
		may = may && (all || token.Environments[0] == target.Environment)
	case model.ReachTenant:
		may = may && all
	case model.ReachCluster:
		may = may && token.Everywhere
	}
	if may {
		return ""
	}
	return model.KindDenied
}

func errorKind(err error) model.Kind {
	if err == nil {
		return ""
	}
	return err.(*model.Error).Kind //nolint:errorlint // Can returns nothing else
}

// The API checks permissions before it knows the object, so the error must name the environment.
func TestCan_ErrorNamesEnvironment(t *testing.T) {
	n := newNode(t)
	viewer := n.createToken("view", model.Grant{Role: model.RoleViewer, Owner: "vic"})
	for _, c := range []struct{ verb, want string }{
		{fsm.PutFlag{}.Verb(), "environment default/dev"}, {fsm.CreateToken{}.Verb(), "environment default/dev"},
		{fsm.VerbManageCluster, "the cluster"},
	} {
		var e *model.Error
		require.ErrorAs(t, fsm.Can(n.store.State(), viewer, c.verb, model.Target{Tenant: dev.Tenant, Environment: dev.Environment}), &e)
		require.Equal(t, c.want, e.Target, c.verb)
	}
}

func TestCan_ErrorNamesSufficientTokens(t *testing.T) {
	n := newNode(t)
	client := n.createToken("web", model.Grant{Kind: model.TokenClient, Environments: []string{"dev"}})
	for verb, want := range map[string]string{
		fsm.VerbReportUse:       "a server token or an edge token",
		fsm.VerbExplain:         "a server token, or an admin token with the role viewer",
		fsm.DeleteFlag{}.Verb(): "an admin token with the role editor",
	} {
		t.Run(verb, func(t *testing.T) {
			var e *model.Error
			require.ErrorAs(t, fsm.Can(n.store.State(), client, verb, model.Target{Tenant: dev.Tenant, Environment: dev.Environment}), &e)
			require.Equal(t, "a client token may not do this; use "+want, e.Detail)
		})
	}
}
