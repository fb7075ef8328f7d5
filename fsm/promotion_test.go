package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

var (
	staging    = model.Scope{Tenant: fsm.DefaultTenant, Environment: "staging"}
	production = model.Scope{Tenant: fsm.DefaultTenant, Environment: "production"}
)

func userActor(id string) model.Actor {
	return model.Actor{Kind: model.ActorUser, ID: id, Email: id + "@example.com"}
}

// mustApplyAsUser applies a command as the named user.
func (n *node) mustApplyAsUser(actor string, c fsm.Command) fsm.Receipt {
	n.t.Helper()
	out := n.apply(n.proposalFrom(userActor(actor), c))
	require.NoError(n.t, out.Err)
	return out.Receipt
}

func (n *node) envAt(scope model.Scope) *fsm.Environment {
	e, ok := n.store.State().Environment(scope.Tenant, scope.Environment)
	require.True(n.t, ok)
	return e
}

// changeRequest returns the current version of a change request.
func (n *node) changeRequest(scope model.Scope, id string) *fsm.Change {
	n.t.Helper()
	c, ok := n.envAt(scope).Change(id)
	require.True(n.t, ok)
	return c
}

// openChangeAsUser applies a command that opens a change request, and returns its ID.
func (n *node) openChangeAsUser(actor string, scope model.Scope, c fsm.Command) string {
	n.t.Helper()
	receipt := n.mustApplyAsUser(actor, c)
	change, ok := n.envAt(scope).Opened(receipt.Revision)
	require.True(n.t, ok)
	return change.ID
}

func promotionCommand(from, to model.Scope, kind fsm.PromotionType, keys ...string) fsm.OpenPromotion {
	c := fsm.OpenPromotion{Scope: to, Source: from.Environment, Type: kind}
	switch kind {
	case fsm.PromotionSelective:
		c.FlagIDs = keys
	case fsm.PromotionPattern:
		c.KeyPatterns = keys
	}
	return c
}

func changeTransition(scope model.Scope, id string, move fsm.ChangeAction) fsm.TransitionChange {
	return fsm.TransitionChange{Scope: scope, ID: id, Action: move, Comment: "because"}
}

// openApproveAndApplyPromotion promotes as ann, approved by bob, and executes.
func (n *node) openApproveAndApplyPromotion(c fsm.OpenPromotion) string {
	n.t.Helper()
	id := n.openChangeAsUser("ann", c.Scope, c)
	n.mustApplyAsUser("ann", changeTransition(c.Scope, id, fsm.ChangeActionValidate))
	change := n.changeRequest(c.Scope, id)
	require.Equal(n.t, fsm.ChangeValidated, change.Status, "%+v", change.Promotion.Validation)
	if change.Required > 0 {
		n.mustApplyAsUser("bob", changeTransition(c.Scope, id, fsm.ChangeActionApprove))
	}
	n.mustApplyAsUser("ann", changeTransition(c.Scope, id, fsm.ChangeActionApply))
	require.Equal(n.t, fsm.ChangeCompleted, n.changeRequest(c.Scope, id).Status)
	return id
}

// fill writes random content to an environment directly, regardless of its policy.
func fillWithRandomContent(t *rapid.T, n *node, scope model.Scope, size int) {
	for range size {
		c := generateCommand(t, 0)
		switch c := c.(type) {
		case fsm.PutFlag:
			c.Scope = scope
			n.apply(n.proposalFromAnn(c))
		case fsm.SetArchived:
			c.Scope = scope
			n.apply(n.proposalFromAnn(c))
		case fsm.PutSegment:
			c.Scope = scope
			n.apply(n.proposalFromAnn(c))
		case fsm.SetEnabled:
			c.Scope = scope
			n.apply(n.proposalFromAnn(c))
		}
	}
}

// For any two environments: Compare is symmetric and reflexive, a full promotion leaves no difference, and its rollback restores the exact
// bytes.
func TestPromotion_Properties(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		n := newNode(t)
		fillWithRandomContent(rt, n, dev, 25)
		fillWithRandomContent(rt, n, staging, 25)
		source, target := n.envAt(dev), n.envAt(staging)
		require.Empty(rt, fsm.Compare(source, source).Entries)
		there, back := fsm.Compare(source, target), fsm.Compare(target, source)
		require.Equal(rt, there.Unchanged, back.Unchanged)
		require.Len(rt, back.Entries, len(there.Entries))
		for i, e := range there.Entries {
			mirror := map[fsm.ChangeType]fsm.ChangeType{
				fsm.ChangeAdded: fsm.ChangeRemoved, fsm.ChangeRemoved: fsm.ChangeAdded, fsm.ChangeModified: fsm.ChangeModified,
			}
			require.Equal(rt, e.Key, back.Entries[i].Key)
			require.Equal(rt, mirror[e.Change], back.Entries[i].Change)
			require.Equal(rt, e.Source, back.Entries[i].Target)
			require.Equal(rt, e.Target, back.Entries[i].Source)
		}
		id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
		n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate))
		if n.changeRequest(staging, id).Status == fsm.ChangeInvalid {
			return // for example, two keys that differ only in case
		}
		before := target.DeclaredHash()
		n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
		n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionApply))
		require.Empty(rt, fsm.Compare(n.envAt(dev), n.envAt(staging)).Entries)
		n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionRollback))
		require.Equal(rt, before, n.envAt(staging).DeclaredHash())
		for _, f := range target.Flags() {
			now, ok := n.envAt(staging).Flag(f.Key)
			require.True(rt, ok)
			require.Equal(rt, f.Record, now.Record)
		}
		restored := fsm.NewStore()
		require.NoError(rt, restored.Load(bytes.NewReader(n.saveSnapshot())))
		requireSameState(rt, n.store.State(), restored.State())
	})
}

func TestPromotion_SelectiveChangesOnlyListedItems(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSegmentCommand(t, segmentJSON("beta")))
	n.putFlags(flagServingOn("payments", ""), flagWithPrerequisites("checkout", "payments"),
		flagServingOn("other", ""), flagServingOffToSegments("new-page", "beta"))
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionSelective, "checkout", "nowhere"))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate))
	v := n.changeRequest(staging, id).Promotion.Validation
	require.False(t, v.Valid)
	require.Equal(t, fsm.ChangeInvalid, n.changeRequest(staging, id).Status)
	require.Contains(t, fmt.Sprint(v.Findings), "dependency-missing")
	require.Contains(t, fmt.Sprint(v.Findings), "checkout needs payments")
	require.Contains(t, fmt.Sprint(v.Findings), "item-missing")
	require.Zero(t, n.envAt(staging).Snapshot().Len())

	n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionSelective, "checkout", "payments"))
	require.Equal(t, 2, n.envAt(staging).Snapshot().Len())
	n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionSelective, "new-page"))
	_, travelled := n.envAt(staging).Segment("beta")
	require.True(t, travelled, "a segment travels with the flag that names it")
	_, other := n.envAt(staging).Flag("other")
	require.False(t, other)
}

func TestPromotion_PatternsAreGlobs(t *testing.T) {
	n := newNode(t)
	for _, key := range []string{"query.timeout", "querytimeout", "query.", "query.a.b", "queryX", "other"} {
		n.putFlags(flagServingOn(key, ""))
	}
	for pattern, want := range map[string][]string{
		"query.*": {"query.", "query.a.b", "query.timeout"}, "query?": {"query.", "queryX"},
		"*":     {"other", "query.", "query.a.b", "query.timeout", "queryX", "querytimeout"},
		"*.*.b": {"query.a.b"}, "nothing*": nil, "q*t": {"query.timeout", "querytimeout"}, "QUERY.*": nil,
	} {
		id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionPattern, pattern))
		var got []string
		for _, item := range n.store.State().Items(n.envAt(staging), n.changeRequest(staging, id)) {
			got = append(got, item.Key)
		}
		require.Equal(t, want, got, pattern)
	}
}

// Thousands of items are promoted in one entry, and the target's users keep their variants.
func TestPromotion_FullIsOneRevision(t *testing.T) {
	n := newNode(t)
	split := func(weight int) string {
		return fmt.Sprintf(
			`{"key":"theme","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off",
			"default":{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}}`, weight, 100_000-weight)
	}
	for i := range 300 {
		n.putFlags(flagServingOn(fmt.Sprintf("flag-%03d", i), ""))
	}
	n.putFlags(split(10_000))
	n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApply(fsm.DeleteFlag{Scope: staging, Key: "theme"}) // make staging's ranges differ from dev's, by allocating off first
	n.mustApply(fsm.PutFlag{
		Scope: staging,
		Flag: decodeFlag(t, strings.Replace(split(10_000), `[{"variant":"on","weight":10000},{"variant":"off","weight":90000}]`,
			`[{"variant":"off","weight":90000},{"variant":"on","weight":10000}]`, 1)),
	})
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, split(10_000))})
	n.putFlags(split(30_000))
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "flag-007"})

	served := func(scope model.Scope) (on map[int]bool) {
		live, _ := n.store.Live(scope.Tenant, scope.Environment)
		on = map[int]bool{}
		for i := range 500 {
			on[i] = live.Snapshot().Evaluate("theme", &evaluator.Context{TargetingKey: fmt.Sprint("user-", i)}).Variant == "on"
		}
		return on
	}
	before, from, hash := served(staging), n.envAt(staging).Snapshot().Revision(), n.envAt(staging).DeclaredHash()
	id := n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	now := n.envAt(staging).Snapshot()
	d, ok := now.Since(from)
	require.True(t, ok)
	require.Len(t, d.Flags, 2)
	for _, f := range d.Flags {
		_, revision, _ := now.Flag(f.Key())
		require.Equal(t, n.changeRequest(staging, id).Executed, revision)
	}
	gone, ok := n.envAt(staging).Flag("flag-007")
	require.True(t, ok)
	require.True(t, gone.Flag().Archived, "what the source lacks is archived")
	for i, on := range served(staging) {
		require.False(t, before[i] && !on, "raising a weight removes no user from the variant")
	}
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionRollback))
	require.Equal(t, hash, n.envAt(staging).DeclaredHash())
	require.Equal(t, before, served(staging), "users return to their buckets")
	first := n.changeRequest(staging, id)
	require.False(t, n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionRollback)).Changed,
		"a second rollback is the first")
	require.Equal(t, first, n.changeRequest(staging, id))
}

func TestPromotion_ExecutionIsBoundToValidation(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate))
	require.False(t, n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate)).Changed,
		"looking twice at the same is looking once")
	require.Zero(t, n.envAt(staging).Snapshot().Len())
	n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
	n.putFlags(flagServingOn("b", ""))
	require.True(t, n.store.State().Stale(n.envAt(staging), n.changeRequest(staging, id)))
	e := n.requireProposalRejected(model.KindStale, n.proposalFrom(userActor("ann"), changeTransition(staging, id, fsm.ChangeActionApply)))
	require.Contains(t, e.Detail, "its diff has changed")
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate))
	require.Equal(t, fsm.ChangeValidated, n.changeRequest(staging, id).Status)
	require.Empty(t, n.changeRequest(staging, id).Approvals, "approvals were for another diff")

	n.mustApply(fsm.Kill{Scope: dev, Key: "a"}) // overrides do not count
	require.False(t, n.store.State().Stale(n.envAt(staging), n.changeRequest(staging, id)))
}

func TestPromotion_FindsRemovedParts(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", `,"owner":"y"`))
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s", Include: []string{"]"}}})
	n.mustApply(fsm.PutSegment{
		Scope: staging, Segment: &evaluator.Segment{Key: "s", By: "org", Include: []string{`],"rules":[`}, Exclude: []string{"x"}},
	})
	for _, key := range []string{"a", "b"} {
		n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn(key, `,"owner":"x"`))})
	}
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApplyAsUser("ann", changeTransition(staging, id, fsm.ChangeActionValidate))
	v := n.changeRequest(staging, id).Promotion.Validation
	require.True(t, v.Valid)
	require.Equal(t, []fsm.Finding{
		{Severity: fsm.SeverityWarning, Code: "removal", Kind: fsm.ItemFlag, Key: "a", Message: `flag a loses its owner "x"`},
		{Severity: fsm.SeverityWarning, Code: "removal", Kind: fsm.ItemSegment, Key: "s",
			Message: `segment s loses its attribute "org", so its keys are compared with targetingKey; 1 of its 1 exclusion`},
	}, v.Findings)
}

func TestRollback_ReportsDrift(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flagServingOn("a", `,"owner":"x"`))})
	before := n.envAt(staging).DeclaredHash()
	id := n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	n.mustApply(fsm.SetEnabled{Scope: staging, Key: "a"})
	drift, kept := n.envAt(staging).Drift(n.changeRequest(staging, id))
	require.True(t, kept)
	require.Len(t, drift, 1)
	require.Equal(t, "a", drift[0].Key)
	e := n.requireProposalRejected(model.KindDrift,
		n.proposalFrom(userActor("ann"), changeTransition(staging, id, fsm.ChangeActionRollback)))
	require.Contains(t, e.Problems.Error(), "a was edited")

	force := changeTransition(staging, id, fsm.ChangeActionRollback)
	force.Force = true
	n.mustApplyAsUser("ann", force)
	require.Equal(t, before, n.envAt(staging).DeclaredHash())
}

func TestPromotion_EnforcesConfigurableSources(t *testing.T) {
	n := newNode(t)
	e := n.requireRejected(model.KindPipeline, promotionCommand(dev, production, fsm.PromotionFull))
	require.Contains(t, e.Detail, "allowed from staging into production, not from dev")
	n.mustApply(fsm.SetPolicy{Scope: production, Policy: model.Policy{AllowFrom: &[]string{"dev", "staging"}}})
	n.mustApply(promotionCommand(dev, production, fsm.PromotionFull))
	n.mustApply(fsm.SetPolicy{Scope: production, Reset: true})
	n.mustApply(fsm.OrderEnvironments{Tenant: dev.Tenant, Environments: []string{"staging", "dev", "production"}})
	n.mustApply(promotionCommand(dev, production, fsm.PromotionFull))
	n.requireRejected(model.KindPipeline, promotionCommand(dev, staging, fsm.PromotionFull))
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())
}

func TestOpenPromotion_ValidatesLists(t *testing.T) {
	patterns := func(list ...string) fsm.Command { return promotionCommand(dev, staging, fsm.PromotionPattern, list...) }
	flags := func(count int) fsm.Command {
		return promotionCommand(dev, staging, fsm.PromotionSelective, slices.Repeat([]string{"a"}, count)...)
	}
	for name, c := range map[string]struct {
		command fsm.Command
		want    string
	}{
		"same environment": {promotionCommand(dev, dev, fsm.PromotionFull), "source and target are the same environment"},
		"unknown type":     {promotionCommand(dev, staging, "SOME"), `invalid promotion type "SOME"`},
		"no keys":          {flags(0), "SELECTIVE needs at least one key"},
		"no patterns":      {patterns(), "PATTERN needs at least one pattern"},
		"10,000 keys":      {flags(10_000), ""},
		"10,001 keys":      {flags(10_001), "at most 10000 ids and 100 patterns"},
		"100 patterns":     {patterns(slices.Repeat([]string{"a*"}, 100)...), ""},
		"101 patterns":     {patterns(slices.Repeat([]string{"a*"}, 101)...), "at most 10000 ids and 100 patterns"},
		"empty pattern":    {patterns(""), "invalid key or pattern"},
		"longest pattern":  {patterns(strings.Repeat("a", 256)), ""},
		"longer pattern":   {patterns(strings.Repeat("a", 257)), "invalid key or pattern"},
	} {
		var e *model.Error
		if err := fsm.Check(c.command); c.want == "" {
			assert.NoError(t, err, name)
		} else if assert.ErrorAs(t, err, &e, name) {
			assert.Contains(t, e.Problems[len(e.Problems)-1].Message, c.want, name)
		}
	}
}

func TestOpenPromotion_RejectsItemInTheListOfTheOtherKind(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("f", ""), configCWithTypeAndValue("number", "1", ""))
	open := promotionCommand(dev, staging, fsm.PromotionSelective, "f", "c")
	open.ConfigIDs = []string{"f", "c"}
	var problems []string
	for _, p := range n.requireRejected(model.KindInvalid, open).Problems {
		problems = append(problems, p.Field+": "+p.Message)
	}
	require.Equal(t, []string{`/configIds/0: "f" is a flag in dev`, `/flagIds/1: "c" is a config in dev`}, problems)

	open.Type = fsm.PromotionFull // which ignores the lists
	n.mustApply(open)
}

func TestOpenPromotion_RejectsUnknownSource(t *testing.T) {
	n := newNode(t)
	for _, actor := range []model.Actor{userActor("ann"), n.createScopedToken("scoped", model.RoleEditor, "owner:payments")} {
		e := n.requireProposalRejected(model.KindInvalid,
			n.proposalFrom(actor, promotionCommand(branchEnv, staging, fsm.PromotionSelective, "f")))
		require.Contains(t, e.Detail, `environment "branch" not found`)
	}
}
