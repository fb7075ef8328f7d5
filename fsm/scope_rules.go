package fsm

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
)

// This file decides which verbs a scoped token may use, and which scope applies. scope.go checks the items of a write against that scope.

// scopeRule specifies how a scope limits a verb.
type scopeRule int

const (
	scopeDenied  scopeRule = iota // the verb affects all teams, so it needs a token without a scope
	scopeIgnored                  // the verb changes no item itself; nested commands have their own rules
	scopeItems                    // all subjects of the command must be in scope; see scopeSubjectList.addCommand
	scopeTokens                   // the token that is created or revoked must not be wider; see scope_token.go
)

// scopeRules has a row for each verb that a token of one tenant can have. A verb without a row is denied to scoped tokens.
var scopeRules = map[string]scopeRule{
	// A scope does not limit what an admin token reads. The API filters what scoped server and client tokens receive.
	VerbEvaluate: scopeIgnored, VerbExplain: scopeIgnored, VerbPreview: scopeIgnored,
	VerbReadConfig: scopeIgnored, VerbFollowConfig: scopeIgnored,
	VerbReportUse: scopeIgnored, VerbRecordEvents: scopeIgnored, VerbReadTenant: scopeIgnored, VerbReadAudit: scopeIgnored,
	VerbReadTokens: scopeIgnored, VerbReadSelf: scopeIgnored, verbOpenSession: scopeIgnored,
	verbCloseSession: scopeIgnored, verbRecordRejection: scopeIgnored,

	verbBatch: scopeIgnored, verbStage: scopeIgnored, verbCommit: scopeIgnored, verbOpenChange: scopeIgnored, verbRevert: scopeIgnored,
	verbFireTrigger: scopeIgnored, // it skips flags that are out of scope

	verbPutFlag: scopeItems, verbDeleteFlag: scopeItems, verbEnable: scopeItems, verbDisable: scopeItems, verbArchive: scopeItems,
	verbUnarchive: scopeItems, verbKill: scopeItems, verbUpdateKill: scopeItems, verbUnkill: scopeItems, verbRestoreFlag: scopeItems,
	verbPutSegment: scopeItems, verbDeleteSegment: scopeItems, verbEditMembers: scopeItems, verbRestoreSegment: scopeItems,
	verbPutSchedule: scopeItems, verbDropSchedule: scopeItems, verbPauseSchedule: scopeItems, verbResumeSchedule: scopeItems,
	verbPutRoute: scopeItems, verbDeleteRoute: scopeItems, verbPutTemplate: scopeItems, verbDeleteTemplate: scopeItems,
	verbPutMetric: scopeItems, verbDeleteMetric: scopeItems, verbPutExperiment: scopeItems, verbDeleteExperiment: scopeItems,
	verbCancelGuard: scopeItems, verbMeasureGuard: scopeItems, verbAcceptGuard: scopeItems,
	verbOpenPromotion: scopeItems, verbEditChange: scopeItems, verbResumeChange: scopeItems,
	verbOverride: scopeItems, verbBreakGlass: scopeItems,

	// The API checks the verbs for the environment before it knows what is frozen. The environment itself is never in scope.
	verbFreezeFlag: scopeItems, verbUnfreezeFlag: scopeItems, verbFreeze: scopeItems, verbUnfreeze: scopeItems,

	verbStartRollout: scopeItems, rolloutActionVerb(model.RolloutActionPause): scopeItems,
	rolloutActionVerb(model.RolloutActionResume): scopeItems,
	rolloutActionVerb(model.RolloutActionRetry):  scopeItems, rolloutActionVerb(model.RolloutActionDismiss): scopeItems,
	rolloutActionVerb(model.RolloutActionApprove): scopeItems,
	rolloutActionVerb(model.RolloutActionPromote): scopeItems, rolloutActionVerb(model.RolloutActionPromoteFull): scopeItems,
	rolloutActionVerb(model.RolloutActionSkip):  scopeItems,
	rolloutActionVerb(model.RolloutActionAbort): scopeItems,

	experimentVerb(model.ExperimentStart): scopeItems, experimentVerb(model.ExperimentPause): scopeItems,
	experimentVerb(model.ExperimentResume): scopeItems, experimentVerb(model.ExperimentShip): scopeItems,
	experimentVerb(model.ExperimentKeep): scopeItems, experimentVerb(model.ExperimentArchive): scopeItems,

	changeVerb(ChangeActionValidate): scopeItems, changeVerb(ChangeActionApprove): scopeItems, changeVerb(ChangeActionReturn): scopeItems,
	changeVerb(ChangeActionReject): scopeItems, changeVerb(ChangeActionApply): scopeItems, changeVerb(ChangeActionSchedule): scopeItems,
	changeVerb(ChangeActionCancel): scopeItems, changeVerb(ChangeActionRollback): scopeItems, verbRequestReview: scopeItems,
	changeVerb(ChangeActionComment): scopeItems,

	verbCreateToken: scopeTokens, verbRevokeToken: scopeTokens,

	verbSetPolicy: scopeDenied, verbOrder: scopeDenied, verbCreateEnvironment: scopeDenied, verbDeleteEnvironment: scopeDenied,
	verbPutBudget: scopeDenied, verbKillRollouts: scopeDenied, verbFreezeTenant: scopeDenied, verbUnfreezeTenant: scopeDenied,
	verbOffboardMember: scopeDenied, VerbFollowTokens: scopeDenied, verbReportRoutes: scopeDenied,

	VerbReadNotifications: scopeDenied, verbCreateNotificationTarget: scopeDenied, verbUpdateNotificationTarget: scopeDenied,
	verbDeleteNotificationTarget: scopeDenied, verbTestNotificationTarget: scopeDenied,
}

// isScoped reports whether any permission of the token is limited by a scope.
func (t *Token) isScoped() bool { return len(t.Scope)+len(t.ScopedRoles) > 0 }

// scopedRole returns the highest of the token's scoped roles that applies to a permission, or "".
func (t *Token) scopedRole(p model.Permission, environment string) (highest model.Role) {
	for _, r := range t.ScopedRoles {
		if appliesIn(r, p, environment) && !highest.Includes(r.Role) {
			highest = r.Role
		}
	}
	return highest
}

func appliesIn(r model.ScopedRole, p model.Permission, environment string) bool {
	return len(r.Environments) == 0 || p.Reach == model.ReachEnvironment && slices.Contains(r.Environments, environment)
}

// scopeFor returns the items on which the token has a permission. For an SSO user that is the union of the scopes of all sufficient roles.
func (t *Token) scopeFor(p model.Permission, environment string) model.Selector {
	if len(t.ScopedRoles) == 0 {
		return t.Scope
	}
	if t.roleFor(p, environment).Includes(p.Role) {
		return t.Scope
	}
	var union model.Selector
	for _, r := range t.ScopedRoles {
		if appliesIn(r, p, environment) && r.Role.Includes(p.Role) {
			union = append(union, r.Scope...)
		}
	}
	if len(union) == 0 {
		return model.Selector{"none"} // matches nothing, whereas an empty selector matches everything
	}
	return union
}

// scopedToken returns the actor's token if a scope limits it, and otherwise nil.
func (s *State) scopedToken(a model.Actor) *Token {
	if t, ok := s.Token(a.Token); ok && t.isScoped() {
		return t
	}
	return nil
}

// scopeFor returns the items on which the actor may use a verb that no policy affects. The result is empty if the actor is unrestricted.
func (s *State) scopeFor(a model.Actor, verb, environment string) model.Selector {
	if t := s.scopedToken(a); t != nil {
		return t.scopeFor(permissionsByVerb[verb], environment)
	}
	return nil
}

func needsUnscopedText(scope model.Selector) messageText {
	return textf("this affects all teams, and your scope is %s; use a token without a scope, or ask an unrestricted operator or admin",
		scope.String())
}
