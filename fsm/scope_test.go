package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// ownedBy adds an owner to the JSON of a flag or segment.
func ownedBy(owner, definition string) string {
	return fmt.Sprintf(`{"owner":%q,%s`, owner, definition[1:])
}

func (n *node) createScopedToken(name string, role model.Role, terms ...string) model.Actor {
	n.t.Helper()
	return n.createToken(name, model.Grant{Role: role, Scope: terms})
}

func (n *node) mustApplyAs(a model.Actor, c fsm.Command) fsm.Receipt {
	n.t.Helper()
	out := n.apply(n.proposalFrom(a, c))
	require.NoError(n.t, out.Err)
	return out.Receipt
}

// requireDenied returns the detail of the denial.
func (n *node) requireDenied(a model.Actor, c fsm.Command) string {
	n.t.Helper()
	return n.requireProposalRejected(model.KindDenied, n.proposalFrom(a, c)).Detail
}

func (n *node) openChangeAs(a model.Actor, scope model.Scope, c fsm.Command) string {
	n.t.Helper()
	receipt := n.mustApplyAs(a, c)
	change, ok := n.envAt(scope).Opened(receipt.Revision)
	require.True(n.t, ok)
	return change.ID
}

func changeRequestCommand(commands ...fsm.Command) fsm.OpenChange {
	return fsm.OpenChange{Scope: dev, Title: "t", Commands: commands}
}

// addSampleScopes is the part of the sample log that is about scopes.
func addSampleScopes(n *node) {
	n.mustApply(putSegmentCommand(n.t, ownedBy("payments", segmentJSON("pay.vip"))))
	editor := n.createScopedToken("payeditor", model.RoleEditor, "owner:payments", "key:pay.*")
	n.mustApplyAs(editor, putFlagCommand(n.t, ownedBy("payments", flagServingOffToSegments("pay.fee", "pay.vip"))))
	n.requireDenied(editor, putFlagCommand(n.t, flagServingOn("elsewhere", "")))
	n.mustApplyAs(editor, promotionCommand(dev, staging, fsm.PromotionPattern, "pay.*"))
	n.mustApply(fsm.SetPolicy{Scope: model.Scope{Tenant: "acme", Environment: "qa"}, Policy: model.Policy{Approvers: &[]string{"pay"},
		ApproverScopes: &map[string]model.Selector{"pay": {"owner:payments"}}, TeamApproval: new(true)}})
	user := signInWithRoleAndDevEditor("payuser", model.RoleViewer)
	user.ScopedRoles = []model.ScopedRole{{Role: model.RoleOperator, Scope: model.Selector{"owner:payments"}}}
	require.NoError(n.t, n.signIn(user))
}

// Each write is denied to an admin of another team, and then succeeds for an admin of the owning team.
func TestScope_LimitsEveryWrite(t *testing.T) {
	startPlan := func(n *node) string { return n.startRollout(planForFlagF(t, `[{"setWeight":10},{"hold":"1h"}]`)) }
	only := func(c fsm.Command) func(*node) fsm.Command { return func(*node) fsm.Command { return c } }
	after := func(first, c fsm.Command) func(*node) fsm.Command {
		return func(n *node) fsm.Command { n.mustApply(first); return c }
	}
	disable, schedule := fsm.SetEnabled{Scope: dev, Key: "f"}, fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("g")}
	experiment, route := fsm.PutExperiment{Scope: dev, Plan: colorExperimentPlan()}, fsm.PutRoute{Scope: dev, Plan: shopRoutePlan()}
	freeze := fsm.Freeze{Scope: dev, Of: model.OfFlag, Flag: "f", Reason: "r"}
	for name, build := range map[string]func(*node) fsm.Command{
		"create":         only(putFlagCommand(t, ownedBy("payments", flagServingOff("new")))),
		"edit":           only(putFlagCommand(t, ownedBy("payments", flagServingOn("f", "")))),
		"disable":        only(disable),
		"no-op":          only(fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}),
		"archive":        only(fsm.SetArchived{Scope: dev, Key: "f", Archived: true}),
		"delete":         only(fsm.DeleteFlag{Scope: dev, Key: "f"}),
		"kill":           only(fsm.Kill{Scope: dev, Key: "f"}),
		"unkill":         after(fsm.Kill{Scope: dev, Key: "f"}, fsm.Unkill{Scope: dev, Key: "f"}),
		"freeze":         only(freeze),
		"unfreeze":       after(freeze, fsm.Unfreeze{Scope: dev, Of: model.OfFlag, Flag: "f"}),
		"segment":        only(putSegmentCommand(t, `{"key":"vip","owner":"payments"}`)),
		"members":        only(fsm.EditMembers{Scope: dev, Key: "vip", Add: []string{"x"}}),
		"delete segment": only(fsm.DeleteSegment{Scope: dev, Key: "vip"}),
		"batch":          only(devBatch(disable)),
		"request":        only(changeRequestCommand(disable)),
		"schedule":       only(schedule),
		"start rollout":  only(fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, `[{"setWeight":10},{"hold":"1h"}]`)}),
		"pause rollout":  func(n *node) fsm.Command { return rolloutTransition(startPlan(n), model.RolloutActionPause) },
		"abort rollout":  func(n *node) fsm.Command { return rolloutTransition(startPlan(n), model.RolloutActionAbort) },
		"experiment":     only(experiment),
		"start test":     after(experiment, colorExperimentTransition(model.ExperimentStart)),
		"delete test":    after(experiment, fsm.DeleteExperiment{Scope: dev, Key: "colours"}),
		"route":          only(route),
		"delete route":   after(route, fsm.DeleteRoute{Scope: dev, Key: "shop"}),
		"promotion":      only(promotionCommand(dev, staging, fsm.PromotionSelective, "f")),
		"trigger":        only(fsm.CreateToken{ID: tokenID("t"), Digest: tokenDigest("t"), Grant: triggerGrant(model.TriggerKill, "f")}),
		"restore deleted": func(n *node) fsm.Command {
			f, _ := n.devEnv().Flag("f")
			n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"})
			return fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "f", Revision: f.Revision}
		},
		"cancel guard": func(n *node) fsm.Command {
			n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
			return fsm.EndGuard{Scope: dev, ID: n.applyWithOneMinuteGuard(fsm.DeleteFlag{Scope: dev, Key: "f"}), Cancel: true}
		},
		"accept guard": func(n *node) fsm.Command {
			n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
			return fsm.ResolveGuard{Scope: dev, ID: n.failGuard(n.applyWithOneMinuteGuard(disable)).ID, Accept: true}
		},
		"measure guard": func(n *node) fsm.Command {
			n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
			return fsm.ResolveGuard{Scope: dev, ID: n.endGuardWithoutData(n.applyWithOneMinuteGuard(disable))}
		},
		"accept guard of a schedule": func(n *node) fsm.Command {
			n.mustApply(guardTemplateCommand(dev, "standard", globalMetric("errors")))
			return fsm.ResolveGuard{Scope: dev, ID: n.applyWithOneMinuteGuard(devBatch(schedule)), Accept: true}
		},
		"apply request": func(n *node) fsm.Command {
			return changeTransition(dev, n.openChangeAsUser("ann", dev, changeRequestCommand(disable)), fsm.ChangeActionApply)
		},
		"cancel request": func(n *node) fsm.Command {
			return changeTransition(dev, n.openChangeAsUser("ann", dev, changeRequestCommand(disable)), fsm.ChangeActionCancel)
		},
		"approve": func(n *node) fsm.Command {
			return changeTransition(dev, n.openChangeAsUser("ann", dev, changeRequestCommand(disable)), fsm.ChangeActionApprove)
		},
		"request review": func(n *node) fsm.Command {
			return fsm.RequestReview{
				Scope: dev, ID: n.openChangeAsUser("ann", dev, changeRequestCommand(disable)), Reviewers: []string{"bob"},
			}
		},
		"replace request": func(n *node) fsm.Command {
			return fsm.EditChange{
				Scope: dev, ID: n.openChangeAsUser("ann", dev, changeRequestCommand(disable)),
				Commands: []fsm.Command{putFlagCommand(t, flagServingOff("shared"))},
			}
		},
		"roll back promotion": func(n *node) fsm.Command {
			return changeTransition(staging, n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionSelective, "f")),
				fsm.ChangeActionRollback)
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(ownedBy("payments", flagServingOff("f")), ownedBy("payments", flagServingOn("g", "")),
				ownedBy("payments", flagServingRed("button")))
			n.mustApply(putSegmentCommand(t, ownedBy("payments", segmentJSON("vip"))))
			n.mustApply(putRateMetricCommand("sales"))
			n.mustApply(putRateMetricCommand("errors"))
			c := build(n)
			detail := n.requireDenied(n.createScopedToken("search", model.RoleAdmin, "owner:search", "key:shared"), c)
			require.Contains(t, detail, "(owner payments)")
			require.Contains(t, detail, "(owner:search, key:shared)")
			n.mustApplyAs(n.createScopedToken("payments", model.RoleAdmin, "owner:payments", "key:shared"), c)
		})
	}
}

func TestScope_OwnerChangeNeedsBothSides(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOff("f")), ownedBy("search", flagServingRed("button")),
		ownedBy("payments", flagServingRed("own")))
	n.mustApply(fsm.PutRoute{Scope: dev, Plan: shopRoutePlan()})
	payments, search := n.createScopedToken("payments", model.RoleEditor, "owner:payments"),
		n.createScopedToken("search", model.RoleEditor, "owner:search")
	handOver := putFlagCommand(t, ownedBy("search", flagServingOff("f")))
	require.Contains(t, n.requireDenied(payments, handOver),
		`after this write, flag "f" (owner search) would be outside your scope (owner:payments)`)
	require.Equal(t,
		`flag "f" (owner payments) is outside your scope (owner:search); ask payments to make the change, or an admin for a wider scope`,
		n.requireDenied(search, handOver))
	n.requireDenied(payments, putFlagCommand(t, flagServingOff("f")))
	n.requireDenied(payments, putFlagCommand(t, flagServingOff("unowned")))
	n.requireDenied(search, devBatch(fsm.DeleteFlag{Scope: dev, Key: "f"}, handOver))
	takeOver := shopRoutePlan()
	takeOver.Flag = "own"
	require.Contains(t, n.requireDenied(payments, fsm.PutRoute{Scope: dev, Plan: takeOver}), `flag "button"`)
	n.mustApplyAs(n.createScopedToken("both", model.RoleEditor, "owner:payments", "owner:search"), handOver)
}

func TestScope_StagedWritesAndLongSegments(t *testing.T) {
	n := newNode(t)
	commit := func(a model.Actor, name string) error {
		parts, err := fsm.Parts(batchOf601FlagsAndBetaSegment(t), name)
		require.NoError(t, err)
		require.Greater(t, len(parts), 1)
		for _, part := range parts {
			p := n.proposalFrom(a, devBatch())
			p.Command = part
			if err := n.apply(p).Err; err != nil {
				return err
			}
		}
		return nil
	}
	require.ErrorContains(t, commit(n.createScopedToken("narrow", model.RoleEditor, "key:flag-0*", "key:beta", "key:last"), "one"),
		`flag "flag-100"`)
	require.NoError(t, commit(n.createScopedToken("wide", model.RoleEditor, "key:flag-*", "key:beta", "key:last"), "two"))

	record, _ := n.devEnv().Segment("beta")
	beta := record.Segment()
	beta.Owner = "payments"
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: beta})
	payments, search := n.createScopedToken("payments", model.RoleEditor, "owner:payments"),
		n.createScopedToken("search", model.RoleEditor, "owner:search")
	for i := range 25 { // the history then holds only deltas
		n.mustApplyAs(payments, fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{fmt.Sprint("new-", i)}})
	}
	require.Contains(t, n.requireDenied(search, fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{"x"}}), "(owner payments)")
	served, _, _ := n.devEnv().Snapshot().Segment("beta")
	require.NotContains(t, string(served.Record()), "owner", "subscribers of earlier releases reject unknown fields")
	requireSameStateWhenPrepared(t, n)
	requireSameStateAfterReload(t, n)
}

func TestScope_TemplatesAndMetricsMatchByKey(t *testing.T) {
	n := newNode(t)
	editor := n.createScopedToken("editor", model.RoleEditor, "owner:payments", "key:pay.*")
	n.mustApplyAs(editor, putRateMetricCommand("pay.sales"))
	n.mustApplyAs(editor, putTemplateCommand(t, "pay.canary", false))
	require.Contains(t, n.requireDenied(editor, putRateMetricCommand("sales")), "only a key: term")
	require.Contains(t, n.requireDenied(editor, putTemplateCommand(t, "canary", false)), "only a key: term")
	require.Contains(t, n.requireDenied(editor, putTemplateCommand(t, "pay.canary", true)), "affects all teams")
	n.mustApply(putTemplateCommand(t, "pay.canary", true))
	n.requireDenied(editor, fsm.DeleteTemplate{Scope: dev, Key: "pay.canary"})
}

func TestScope_AdminCannotEscape(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOff("f")), ownedBy("payments", flagServingOff("g")))
	root := n.createToken("root", model.Grant{Role: model.RoleAdmin})
	admin := n.createToken("admin", model.Grant{
		Role: model.RoleAdmin, Groups: []string{"pay"}, Scope: model.Selector{"owner:payments", "key:pay.*"},
	})
	create := func(g model.Grant) fsm.Command {
		g.Tenant, g.Owner = dev.Tenant, "bob"
		return fsm.CreateToken{ID: tokenID("made"), Digest: tokenDigest("made"), Grant: g}
	}
	own := model.Selector{"owner:payments"}
	for _, c := range []fsm.Command{
		create(model.Grant{Kind: model.TokenAdmin, Role: model.RoleEditor}),
		create(model.Grant{Kind: model.TokenAdmin, Role: model.RoleEditor, Scope: model.Selector{"key:pay*"}}),
		create(model.Grant{Kind: model.TokenAdmin, Role: model.RoleEditor, Scope: own, ActAs: true}),
		create(model.Grant{Kind: model.TokenAdmin, Role: model.RoleApprover, Scope: own, Groups: []string{"release"}}),
		create(model.Grant{Kind: model.TokenServer, Environments: []string{"dev"}}),
		create(model.Grant{Kind: model.TokenEdge}), create(model.Grant{Kind: model.TokenBreakGlass}),
		fsm.RevokeToken{Tenant: dev.Tenant, ID: root.Token},
		fsm.SetPolicy{Scope: production, Policy: model.Policy{Protected: new(false)}},
		fsm.DeleteEnvironment{Tenant: dev.Tenant, Environment: "staging"}, fsm.CreateEnvironment{Tenant: dev.Tenant, Environment: "qa"},
		fsm.KillRollouts{Scope: dev}, fsm.Freeze{Scope: dev, Reason: "r"}, fsm.Unfreeze{Scope: dev},
		fsm.Unfreeze{Scope: dev, Of: model.OfTenant}, fsm.PutBudget{Scope: dev},
	} {
		require.Contains(t, n.requireDenied(admin, c), "owner:payments, key:pay.*", "%+v", c)
	}
	n.mustApplyAs(admin, create(model.Grant{
		Kind: model.TokenAdmin, Role: model.RoleApprover, Groups: []string{"pay"}, Scope: model.Selector{"key:pay.eu.*"},
	}))
	n.mustApplyAs(admin, fsm.RevokeToken{Tenant: dev.Tenant, ID: tokenID("made")})

	n.mustApplyAs(admin, fsm.CreateToken{
		ID: tokenID("alarm"), Digest: tokenDigest("alarm"), Grant: triggerGrant(model.TriggerKill, "f", "g"),
	})
	n.putFlags(ownedBy("search", flagServingOff("f")))
	trigger, _ := n.store.State().Token(tokenID("alarm"))
	n.fireTrigger(trigger.Actor("", ""), alertStartingAt("a", startMillis))
	require.False(t, model.Killed(n.devEnv().Overrides("f")), "another team has taken it over")
	require.True(t, model.Killed(n.devEnv().Overrides("g")))
	n.mustApplyAs(admin, fsm.RevokeToken{Tenant: dev.Tenant, ID: trigger.ID})
}

func TestScope_SignInRolesDoNotMix(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOff("pay")), ownedBy("search", flagServingOff("rank")), flagServingOff("other"))
	in := signInWithRoleAndDevEditor("ann", model.RoleViewer)
	in.Roles, in.ScopedRoles = map[string]model.Role{"staging": model.RoleEditor}, []model.ScopedRole{
		{Role: model.RoleEditor, Scope: model.Selector{"owner:search"}},
		{Role: model.RoleAdmin, Environments: []string{"dev"}, Scope: model.Selector{"owner:payments"}}}
	require.NoError(t, n.signIn(in))
	token, _ := n.store.State().Token(in.ID)
	ann := token.Actor("", "")
	n.mustApplyAs(ann, fsm.Kill{Scope: dev, Key: "pay"})
	n.mustApplyAs(ann, putFlagCommand(t, ownedBy("search", flagServingOn("rank", ""))))
	n.requireDenied(ann, fsm.Kill{Scope: dev, Key: "rank"})
	n.requireDenied(ann, fsm.SetEnabled{Scope: dev, Key: "other"})
	n.requireDenied(ann, fsm.SetPolicy{Scope: dev})
	require.Contains(t, n.requireDenied(ann, fsm.Kill{Scope: production, Key: "pay"}), "has the role editor")
	n.requireDenied(ann, fsm.CreateToken{ID: tokenID("t"), Digest: tokenDigest("t"),
		Grant: model.Grant{
			Tenant: dev.Tenant, Kind: model.TokenAdmin, Role: model.RoleAdmin, Owner: "ann", Scope: model.Selector{"owner:payments"},
		}})
	n.mustApplyAs(ann, fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOff("anything"))})

	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
	emergency := func(key string) error {
		p := n.proposalFrom(ann, fsm.SetEnabled{Scope: dev, Key: key})
		p.Comment = "incident"
		return n.apply(p).Err
	}
	require.ErrorContains(t, emergency("rank"), "outside your scope (owner:payments)")
	require.NoError(t, emergency("pay"))
	review := changeTransition(dev, n.devEnv().Changes()[0].ID, fsm.ChangeActionApprove)
	require.Contains(t, n.requireDenied(n.createScopedToken("search", model.RoleApprover, "owner:search"), review), "this emergency change")
	payments := n.createScopedToken("payments", model.RoleApprover, "owner:payments")
	n.mustApplyAs(payments, review)

	// The team of a flag also reviews the change of an operator who has no scope.
	require.True(t, n.tryEmergencyChange(fsm.SetEnabled{Scope: dev, Key: "rank"}))
	review = changeTransition(dev, n.devEnv().Changes()[0].ID, fsm.ChangeActionApprove)
	n.requireDenied(payments, review)
	n.mustApplyAs(n.createScopedToken("ranking", model.RoleApprover, "owner:search"), review)
	requireSameStateAfterReload(t, n)
}

func TestScope_AuthorIsCheckedAgainWhenDue(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingRed("button")))
	editor := n.createScopedToken("editor", model.RoleEditor, "owner:payments")
	id := n.openChangeAs(editor, dev, changeRequestCommand(fsm.PutRoute{Scope: dev, Plan: shopRoutePlan()}))
	waiting := n.openChangeAs(editor, dev, changeRequestCommand(fsm.PutRoute{Scope: dev, Plan: shopRoutePlan()}))
	n.mustApplyAs(editor, scheduleChangeInMillisCommand(n, dev, id, 1000))
	n.putFlags(ownedBy("search", flagServingRed("button")))
	n.now += 1000
	require.NoError(t, n.runDueChange(dev, id).Err)
	require.Equal(t, fsm.ChangeFailed, n.changeRequest(dev, id).Status)
	require.Contains(t, n.changeRequest(dev, id).Cause, "outside your scope")
	require.Contains(t, n.requireRejected(model.KindDenied, changeTransition(dev, waiting, fsm.ChangeActionApply)).Detail,
		"its author no longer has the permission")
	n.mustApplyAs(editor, changeTransition(dev, waiting, fsm.ChangeActionCancel))
}

func TestScope_NarrowsPromotion(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOff("pay")), ownedBy("search", flagServingOff("rank")),
		ownedBy("payments", flagServingOff("disputed")))
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, ownedBy("search", flagServingOff("disputed")))})
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, ownedBy("search", flagServingOff("old")))})
	editor := n.createScopedToken("editor", model.RoleEditor, "owner:payments")
	id := n.openChangeAs(editor, staging, promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApplyAs(editor, changeTransition(staging, id, fsm.ChangeActionValidate))
	v := n.changeRequest(staging, id).Promotion.Validation
	require.Equal(t, []int{1, 0, 0}, []int{v.Added, v.Modified, v.Removed})
	require.Contains(t, v.Findings[0].Message, "flag/disputed, flag/old, flag/rank")
	n.mustApplyAs(n.createScopedToken("approver", model.RoleApprover, "key:pay"), changeTransition(staging, id, fsm.ChangeActionApprove))
	require.Equal(t, 1, n.mustApplyAs(editor, changeTransition(staging, id, fsm.ChangeActionApply)).Items)
	requireSameStateAfterReload(t, n)
}

func TestApproverScopes_EachItemNeedsItsApprovers(t *testing.T) {
	n := newNode(t)
	n.putFlags(ownedBy("payments", flagServingOff("f")), ownedBy("search", flagServingOff("rank")))
	scopes := &map[string]model.Selector{"pay": {"owner:payments"}, "find": {"owner:search"}}
	n.requireRejected(model.KindInvalid, fsm.SetPolicy{Scope: dev, Policy: model.Policy{ApproverScopes: scopes}})
	n.requireRejected(model.KindInvalid, fsm.SetPolicy{
		Scope: dev, Policy: model.Policy{Approvers: &[]string{"pay"}, ApproverScopes: &map[string]model.Selector{"pay": {}}},
	})
	n.mustApply(fsm.SetPolicy{
		Scope: dev, Policy: model.Policy{RequiredApprovals: new(1), Approvers: &[]string{"pay", "find"}, ApproverScopes: scopes},
	})
	pay := n.createToken("pay", model.Grant{Role: model.RoleApprover, Groups: []string{"pay"}})
	find := n.createToken("find", model.Grant{Role: model.RoleApprover, Groups: []string{"find"}})

	one := n.openChangeAsUser("ann", dev, changeRequestCommand(fsm.SetEnabled{Scope: dev, Key: "f"}))
	require.Contains(t, n.requireDenied(find, changeTransition(dev, one, fsm.ChangeActionApprove)), "(owner:search)")

	rollout := n.startRollout(planForFWithGates(t, `{"name":"sign-off","policy":{}}`))
	require.ErrorContains(t, n.approveRolloutAs(find, rollout), "no gate of this step accepts your approval")
	require.NoError(t, n.approveRolloutAs(pay, rollout))
	n.transitionRollout(rollout, model.RolloutActionAbort)

	both := n.openChangeAsUser("ann", dev,
		changeRequestCommand(fsm.SetEnabled{Scope: dev, Key: "f"}, fsm.SetEnabled{Scope: dev, Key: "rank"}))
	n.mustApplyAs(pay, changeTransition(dev, both, fsm.ChangeActionApprove))
	require.Equal(t, fsm.ChangePending, n.changeRequest(dev, both).Status)
	require.Equal(t, []model.Kind{model.KindState}, n.blockerKinds(dev, both))
	require.Contains(t, n.requireRejected(model.KindState, changeTransition(dev, both, fsm.ChangeActionApply)).Detail,
		`flag "rank" (owner search) has 0 of 1 approvals`)
	n.mustApplyAs(find, changeTransition(dev, both, fsm.ChangeActionApprove))
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(dev, both).Status)
	n.mustApply(changeTransition(dev, both, fsm.ChangeActionApply))
}

func TestTeamApproval_NeedsEachTeamThatUsesTheItem(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, ownedBy("payments", segmentJSON("vip"))))
	n.putFlags(ownedBy("payments", flagServingOffToSegments("f", "vip")), ownedBy("search", flagWithPrerequisites("rank", "f")),
		ownedBy("ads", flagServingOffToSegments("banner", "vip")),
		ownedBy("payments", flagServingOff("alone")), ownedBy("gone", flagServingOffToSegments("old", "vip")))
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "old", Archived: true})
	editor := n.createScopedToken("editor", model.RoleOperator, "owner:payments")
	require.Equal(t, map[string][]string{"ads": {"banner"}, "search": {"rank"}},
		n.store.State().OtherTeams(n.devEnv(), editor, model.ObjectSegment, "vip"))
	n.mustApplyAs(editor, fsm.EditMembers{Scope: dev, Key: "vip", Add: []string{"before the policy"}})

	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true)}})
	edit, rollout := fsm.EditMembers{Scope: dev, Key: "vip", Add: []string{"x"}}, planForFlagF(t, `[{"setWeight":10},{"hold":"1h"}]`)
	rollout.Target.Variant = "off"
	for _, c := range []fsm.Command{
		edit, devBatch(edit), fsm.SetEnabled{Scope: dev, Key: "f"}, fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("f")},
		fsm.StartRollout{Scope: dev, Plan: rollout},
	} {
		require.Contains(t, n.requireProposalRejected(model.KindProtected, n.proposalFrom(editor, c)).Detail,
			"requires the approval of that team")
		n.requireRejected(model.KindProtected, c)
	}
	n.mustApplyAs(editor, fsm.SetEnabled{Scope: dev, Key: "alone"})
	n.mustApplyAs(editor, fsm.Kill{Scope: dev, Key: "f"})

	id := n.openChangeAs(editor, dev, changeRequestCommand(edit))
	approve, apply := changeTransition(dev, id, fsm.ChangeActionApprove), changeTransition(dev, id, fsm.ChangeActionApply)
	n.mustApplyAs(n.createToken("anyone", model.Grant{Role: model.RoleAdmin}), approve)
	n.mustApplyAs(n.createScopedToken("colleague", model.RoleApprover, "owner:payments"), approve)
	n.requireDenied(n.createScopedToken("stranger", model.RoleApprover, "owner:gone"), approve)
	require.Contains(t, n.requireProposalRejected(model.KindState, n.proposalFrom(editor, apply)).Detail,
		`flag "banner" (owner ads) uses segment "vip"`)
	n.mustApplyAs(n.createToken("ads", model.Grant{Role: model.RoleApprover, Groups: []string{"ads"}}), approve)
	require.Equal(t, fsm.ChangePending, n.changeRequest(dev, id).Status)
	search := n.createScopedToken("search", model.RoleApprover, "owner:search")
	n.mustApplyAs(search, approve)
	require.Equal(t, fsm.ChangeApproved, n.changeRequest(dev, id).Status)

	n.mustApply(fsm.RevokeToken{Tenant: dev.Tenant, ID: search.Token})
	require.Contains(t, n.requireProposalRejected(model.KindState, n.proposalFrom(editor, apply)).Detail, "(owner search)")
	n.mustApplyAs(n.createScopedToken("search2", model.RoleApprover, "key:rank"), approve)
	n.mustApplyAs(editor, apply)
}

// BenchmarkScopedWrites alternates between the writes of 200 unscoped and 200 scoped editors on 10,000 flags, and reports the median time
// of each and their ratio. A write is the leader's admission and one server's apply.
func BenchmarkScopedWrites(b *testing.B) {
	const teams, flags = 200, 10_000
	definition := func(flag, n int) string {
		return ownedBy(fmt.Sprint("team-", flag%teams), flagServingOn(fmt.Sprintf("feature-%05d", flag),
			fmt.Sprintf(`,"description":%q,"metadata":{"n":%d}`, strings.Repeat("d", 80), n)))
	}
	n := newNode(b)
	var editors [2][teams]model.Actor
	for team := range teams {
		editors[0][team] = n.createScopedToken(fmt.Sprintf("u%03d", team), model.RoleEditor)
		editors[1][team] = n.createScopedToken(fmt.Sprintf("s%03d", team), model.RoleEditor,
			fmt.Sprintf("key:team-%d.*", team), fmt.Sprint("owner:team-", team))
	}
	for flag := range flags {
		n.putFlags(definition(flag, -1))
	}
	var took [2][]time.Duration
	for i := 0; b.Loop(); i++ {
		for turn := range 2 {
			side, flag := (i+turn)%2, (2*i+turn)%flags
			p := n.proposalFrom(editors[side][flag%teams], putFlagCommand(b, definition(flag, i)))
			p.At = n.now
			entries := []fsm.Entry{{Index: n.index() + 1, Term: 1, Data: p.Encode()}}
			began := time.Now()
			admitted, out := n.store.State().Admit(p), n.store.Apply(entries)[0]
			took[side] = append(took[side], time.Since(began))
			require.NoError(b, admitted)
			require.NoError(b, out.Err)
		}
	}
	median := func(list []time.Duration) float64 { slices.Sort(list); return float64(list[len(list)/2]) }
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(median(took[0]), "unscoped-ns")
	b.ReportMetric(median(took[1]), "scoped-ns")
	b.ReportMetric(median(took[1])/median(took[0]), "scoped/unscoped")
}
