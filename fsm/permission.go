package fsm

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator/message"
	"github.com/hoistflags/hoist/fsm/model"
)

// Verbs of API operations that are not commands. A write gets its verb from its command.
const (
	VerbEvaluate      = "flag.evaluate"  // evaluate flags for a context
	VerbExplain       = "flag.explain"   // explain an evaluation, which reveals rules
	VerbPreview       = "flag.preview"   // preview the impact of a draft, which reveals user keys
	VerbReadConfig    = "config.read"    // definitions, overrides, rollouts, history
	VerbFollowConfig  = "config.follow"  // subscribe to an environment's changes
	VerbReportUse     = "flag.use"       // report flags that were evaluated locally
	VerbRecordEvents  = "event.record"   // record exposures and outcomes; not a state change by itself
	VerbReadTenant    = "tenant.read"    // list environments
	VerbReadAudit     = "audit.read"     // read the audit log
	VerbReadTokens    = "token.read"     // list tokens, without secrets
	VerbReadSelf      = "token.self"     // read the owner and permissions of the caller's token
	VerbFollowTokens  = "token.follow"   // subscribe to the token hashes with which an edge authenticates clients
	VerbReadCluster   = "cluster.read"   // read members and their health
	VerbManageCluster = "cluster.manage" // join, remove, transfer, snapshot

	VerbReadNotifications = "notification.read" // list notification targets and their deliveries, without URLs and secrets
)

// Reads reports whether a verb is read-only.
func Reads(verb string) bool {
	switch verb {
	case VerbEvaluate, VerbRecordEvents, VerbExplain, VerbPreview, VerbReadConfig, VerbFollowConfig, VerbReadTenant,
		VerbReadAudit, VerbReadTokens, VerbReadSelf, VerbFollowTokens, VerbReadCluster,
		VerbReadNotifications:
		return true
	}
	return false
}

// otherPermissions returns the permissions for verbs that have no command. Commands declare theirs in their descriptors. A verb without a
// permission is always denied.
func otherPermissions() verbPermissions {
	return verbPermissions{
		VerbEvaluate: {
			Role:  model.RoleViewer,
			Reach: model.ReachEnvironment,
			Also:  []model.TokenKind{model.TokenServer, model.TokenClient},
		},
		VerbExplain:    {Role: model.RoleViewer, Reach: model.ReachEnvironment, Also: []model.TokenKind{model.TokenServer}},
		VerbPreview:    {Role: model.RoleEditor, Reach: model.ReachEnvironment},
		VerbReadConfig: {Role: model.RoleViewer, Reach: model.ReachEnvironment},
		VerbFollowConfig: {
			Role:  model.RoleViewer,
			Reach: model.ReachEnvironment,
			Also:  []model.TokenKind{model.TokenServer, model.TokenEdge},
		},
		// no role: only applications and edges report usage
		VerbReportUse: {Reach: model.ReachEnvironment, Also: []model.TokenKind{model.TokenServer, model.TokenEdge}},
		// likewise
		VerbRecordEvents: {Reach: model.ReachEnvironment, Also: []model.TokenKind{model.TokenServer, model.TokenClient, model.TokenEdge}},
		VerbReadTenant:   {Role: model.RoleViewer, Reach: model.ReachMember},
		VerbReadAudit:    {Role: model.RoleViewer, Reach: model.ReachTenant},
		VerbReadTokens:   {Role: model.RoleAdmin, Reach: model.ReachTenant},
		VerbReadSelf: {
			Role:  model.RoleViewer,
			Reach: model.ReachMember,
			Also:  slices.DeleteFunc(model.TokenKinds(), func(k model.TokenKind) bool { return k == model.TokenTrigger }),
		},
		VerbFollowTokens:  {Role: model.RoleAdmin, Reach: model.ReachEnvironment, Also: []model.TokenKind{model.TokenEdge}},
		VerbReadCluster:   {Role: model.RoleViewer, Reach: model.ReachCluster},
		VerbManageCluster: {Role: model.RoleAdmin, Reach: model.ReachCluster},

		VerbReadNotifications: manageTargets,

		verbOverride:   {Role: model.RoleOperator, Reach: model.ReachEnvironment},
		verbUpdateKill: {Role: model.RoleOperator, Reach: model.ReachEnvironment, Also: []model.TokenKind{model.TokenBreakGlass}},
		verbBreakGlass: {Role: model.RoleOperator, Reach: model.ReachEnvironment, Also: []model.TokenKind{model.TokenBreakGlass}},
	}
}

// PermissionOf returns the permission that a verb requires. It returns false for an unknown verb, which is always denied.
func PermissionOf(verb string) (model.Permission, bool) {
	p, ok := permissionsByVerb[verb]
	return p, ok
}

// Verbs returns all verbs that have a permission, sorted.
func Verbs() []string {
	list := make([]string, 0, len(permissionsByVerb))
	for verb := range permissionsByVerb {
		list = append(list, verb)
	}
	slices.Sort(list)
	return list
}

// Can returns nil if the actor may perform verb on target. Apply calls it for every command, including nested ones, the leader
// before proposing, and the API before reads. Only the items of a scoped token are checked elsewhere, in scope.go.
// The error has kind KindUnknownToken, KindDenied, or KindNotFound for
// another tenant, whose existence must not be revealed.
//
// The system actor may do everything. An actor without a token may do everything that is not reserved for the system; only a server with
// authentication disabled admits one.
func Can(s *State, actor model.Actor, verb string, target model.Target) error {
	p, ok := permissionsByVerb[verb]
	switch {
	case !ok:
		return deniedError(verb, target, "this operation is always denied: it has no entry in the permission table")
	case actor.Kind == model.ActorSystem || p.Reach == model.ReachOpen:
		return nil
	case p.Reach == model.ReachSystem && strings.HasPrefix(verb, "rollout."):
		return deniedError(verb, target, "only the rollout controller may perform this action; use promote, pause, skip or abort")
	case p.Reach == model.ReachSystem:
		return deniedError(verb, target, textf("only the cluster itself may do this, not an actor of kind %q", actor.Kind))
	case actor.Token == "":
		return nil
	}
	t, err := s.authenticate(actor, verb, target)
	if err != nil {
		return err
	}
	if verb == verbRevokeToken && target.Key == actor.Token && t.Kind != model.TokenTrigger {
		return nil // a leaked trigger URL must not be able to disable the trigger; Admit also rejects a client token
	}
	return s.Allows(t, verb, target)
}

// permissionIn returns the permission that a verb requires under the policy of an environment. It alone decides which role may kill.
func (s *State) permissionIn(verb, tenant, environment string) model.Permission {
	p := permissionsByVerb[verb]
	if verb != verbKill {
		return p
	}
	if g, ok := s.Governance(tenant, environment); ok && g.EditorsMayKill {
		p.Role = model.RoleEditor
	}
	return p
}

// permissionVerb returns the verb whose permission a command needs.
func permissionVerb(c Command) string {
	if kill, ok := c.(Kill); ok && kill.Update {
		return verbUpdateKill
	}
	return c.Verb()
}

// Allows is like Token.Allows, but includes the permissions that the policy of the target's environment grants.
func (s *State) Allows(t *Token, verb string, target model.Target) error {
	return t.allows(s.permissionIn(verb, target.Tenant, target.Environment), verb, target)
}

// Allows returns nil if the token has the permission under every policy. It does not check expiry or revocation, nor whether an item is in
// scope.
func (t *Token) Allows(verb string, target model.Target) error {
	return t.allows(permissionsByVerb[verb], verb, target)
}

func (t *Token) allows(p model.Permission, verb string, target model.Target) error {
	switch p.Reach {
	case model.ReachCluster:
		target = model.Target{} // the tenant of the request is irrelevant
	case model.ReachEnvironment, model.ReachMember, model.ReachTenant:
		// Report not found instead of denied, so that callers cannot enumerate tenants.
		if target.Tenant != t.Tenant && !t.Everywhere {
			return withDetail(target.Annotate(&model.Error{Kind: model.KindNotFound, Op: verb}),
				textf("there is no tenant %q for this token; correct --tenant or X-Tenant-ID, or use a token of that tenant",
					target.Tenant))
		}
	}
	if t.Workload {
		if err := checkWorkloadVerb(verb, target); err != nil {
			return err
		}
	}
	role := t.roleFor(p, target.Environment)
	if scoped := t.scopedRole(p, target.Environment); scoped.Includes(role) {
		role = scoped
	}
	if !role.Includes(p.Role) && !slices.Contains(p.Also, t.Kind) {
		return deniedError(verb, target, t.missingPermissionText(p, role))
	}
	switch {
	case p.Reach == model.ReachEnvironment && !t.Covers(target.Environment):
		return deniedError(verb, target, textf("the token is for %s, not for %q; use a token of that environment",
			strings.Join(t.Environments, ", "), target.Environment))
	case p.Reach == model.ReachTenant && len(t.Environments) > 0:
		return deniedError(verb, target, "the token is limited to some environments; this needs one for all of the tenant")
	case p.Reach == model.ReachCluster && !t.Everywhere:
		return deniedError(verb, target, "the token is for one tenant; this needs one for the whole cluster, as the bootstrap token is")
	}
	if scope := t.scopeFor(p, target.Environment); len(scope) > 0 && scopeRules[verb] == scopeDenied {
		return deniedError(verb, target, needsUnscopedText(scope))
	}
	return nil
}

// missingPermissionText describes the role or token kind that the operation needs.
func (t *Token) missingPermissionText(p model.Permission, role model.Role) messageText {
	if p.Role == "" {
		return textf("%s token may not do this; use %s", t.Kind.Article(), oneOf(p.Also))
	}
	if t.Kind == model.TokenAdmin {
		return textf("the token has the role %s; this needs %s", role, p.Role)
	}
	enough := textf("an admin token with the role %s", p.Role)
	if len(p.Also) > 0 { // list the less privileged token kinds first
		enough = textf("%s, or %s", oneOf(p.Also), enough)
	}
	return textf("%s token may not do this; use %s", t.Kind.Article(), enough)
}

// oneOf lists token kinds for a message, such as "a server token or an edge token".
func oneOf(kinds []model.TokenKind) string {
	names := make([]string, len(kinds))
	for i, kind := range kinds {
		names[i] = kind.Article() + " token"
	}
	return strings.Join(names, " or ")
}

func deniedError[S message.Source](verb string, target model.Target, detail S) *model.Error {
	return withDetail(target.Annotate(&model.Error{Kind: model.KindDenied, Op: verb}), detail)
}

// Eligible reports whether the actor's token is in one of the approver groups. It returns true if groups is empty or the actor has no
// token, so that only the role decides.
func (s *State) Eligible(actor model.Actor, groups []string) bool {
	if len(groups) == 0 || actor.Token == "" {
		return true
	}
	t, ok := s.Token(actor.Token)
	return ok && slices.ContainsFunc(t.Groups, func(g string) bool { return slices.Contains(groups, g) })
}
