package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestMaxStep_ChecksShareClauseWithAlternatives(t *testing.T) {
	const (
		staff    = `{"attribute":"staff","operator":"exists"}`
		testers  = `{"attribute":"tester","operator":"exists"}`
		customer = `{"attribute":"staff","operator":"exists","negate":true}`
	)
	share := func(of string) string {
		return `{"attribute":"targetingKey","operator":"share","values":["` + of + `"],"salt":"s"}`
	}
	either := func(a, b string) string { return `{"operator":"any","clauses":[` + a + `,` + b + `]}` }
	notBoth := func(a, b string) string { return `{"operator":"all","negate":true,"clauses":[` + a + `,` + b + `]}` }
	rule := func(condition string) fsm.Command {
		f := flagServingOff("b")
		return putFlagCommand(t, f[:len(f)-1]+`,"rules":[{"id":"some","if":[`+condition+`],"then":{"variant":"on"}}]}`)
	}
	few := either(staff, share("10%"))
	for name, c := range map[string]struct {
		previous, current string
		rise              int // 0 if the change is allowed
	}{
		"it grows":                   {few, either(staff, share("90%")), 80},
		"it grows by one step":       {few, either(staff, share("30%")), 0},
		"it is added":                {staff, either(staff, share("50%")), 50},
		"it is taken away":           {few, staff, 0},
		"the alternative goes":       {few, share("90%"), 80},
		"the alternative is another": {few, either(testers, share("10%")), 0},
		"deeper":                     {either(testers, few), either(testers, either(staff, share("90%"))), 80},
		"negated":                    {notBoth(customer, share("90%")), notBoth(customer, share("10%")), 80},
		"no share at all":            {either(staff, testers), customer, 0},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(rule(c.previous))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(20_000)}})
			if c.rise == 0 {
				n.mustApply(rule(c.current))
				return
			}
			require.Contains(t, n.requireRejected(model.KindInvalid, rule(c.current)).Detail, fmt.Sprintf("would rise by %d%%", c.rise))
		})
	}
}

func TestPolicy_LimitsOnlyWritesThatRaiseExposure(t *testing.T) {
	put := func(flag string) fsm.Command { return putFlagCommand(t, flag) }
	fallsThrough := strings.Replace(flagServingOff("f"), `"default"`,
		`"rules":[{"id":"r","then":{"split":{"weights":[{"variant":"on","weight":10000},{"weight":90000}]}}}],"default"`, 1)
	for name, c := range map[string]struct {
		write   fsm.Command
		problem string
	}{
		"large step":              {put(flagServingOn("f", "")), "would rise by 100%"},
		"disabled flag":           {put(neverEnabledFlag("f")), ""},
		"archived flag":           {put(flagServingOn("f", `,"archived":true`)), ""},
		"users that fall through": {put(fallsThrough), ""},
		"deletion":                {fsm.DeleteFlag{Scope: dev, Key: "f"}, ""},
		"segment":                 {putSegmentCommand(t, `{"key":"s","include":["u"]}`), ""},
		"edit without an owner":   {fsm.SetEnabled{Scope: dev, Key: "temporary"}, "requires an owner"},
		"kill without an owner":   {fsm.Kill{Scope: dev, Key: "temporary"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.putFlags(flagServingOff("f"), flagServingOn("temporary", `,"temporary":true,"expires":"2030-01-01"`))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(20_000), TemporaryOwner: new(true)}})
			if c.problem == "" {
				require.True(t, n.mustApply(c.write).Changed)
			} else {
				require.Contains(t, n.requireRejected(model.KindInvalid, c.write).Detail, c.problem)
			}
		})
	}
}

func TestMaxStep_AllowsCompletionOfRollout(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(50_000)}})
	n.transitionRollout(n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)), model.RolloutActionPromoteFull)
	require.Equal(t, "on", n.evaluateForUser1("f").Variant)
}

func TestEmergency_MovesUsersOnlyToSafeVariant(t *testing.T) {
	flag := func(serve string) fsm.Command {
		return putFlagCommand(t, `{"key":"f","type":"string","enabled":true,"off":"off","default":{"variant":"old"},
			"variants":[{"key":"old","value":"old"},{"key":"new","value":"new"},{"key":"off","value":"off"}],
			"rules":[{"id":"r","if":[`+clauseIsTester+`],"then":`+serve+`}]}`)
	}
	for variant, allowed := range map[string]bool{"off": true, "old": true, "new": false} {
		t.Run(variant, func(t *testing.T) {
			n, write := newNode(t), flag(`{"variant":"`+variant+`"}`)
			n.mustApply(flag(`{"split":{"weights":[{"variant":"new","weight":10000},{"variant":"old","weight":90000}]}}`))
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
			p := n.proposalFromAnn(write)
			p.Comment = "incident"
			if !allowed {
				require.Contains(t, n.requireProposalRejected(model.KindProtected, p).Detail, "can only reduce exposure")
				return
			}
			require.NoError(t, n.apply(p).Err)
			n.applyWithComment("ann", "incident", write)
			require.Len(t, n.devEnv().Changes(), 1, "the repeated write changes nothing, and needs no review")
		})
	}
}

func TestEmergency_BreakGlassWriteIsReviewedWithoutProtection(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	p := n.proposalFrom(model.Actor{Kind: model.ActorBreakGlass, ID: "on-call"}, fsm.SetEnabled{Scope: dev, Key: "a"})
	p.Comment = "incident"
	require.NoError(t, n.apply(p).Err)
	require.Len(t, n.devEnv().Changes(), 1)
	require.Equal(t, fsm.ChangeReview, n.devEnv().Changes()[0].Kind)
}

func TestEmergency_RestoresOnlyPreviousValueOfConfig(t *testing.T) {
	config := func(value, more string) fsm.Command {
		return putFlagCommand(t, configCWithTypeAndValue("number", value, more))
	}
	restore := func(revision uint64) fsm.Restore {
		return fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "c", Revision: revision}
	}
	// Each function changes the config, whose value is 1 since a revision, and returns the emergency change.
	edit := func(n *node, first uint64) fsm.Command {
		n.mustApply(config("2", ""))
		return restore(first)
	}
	for name, c := range map[string]struct {
		version         int
		prepare         func(n *node, first uint64) fsm.Command
		allowed, remedy bool
	}{
		"undo":              {version: 6, prepare: edit, allowed: true},
		"undo in version 5": {version: 5, prepare: edit},
		"ordinary write": {version: 6, remedy: true, prepare: func(n *node, _ uint64) fsm.Command {
			n.mustApply(config("2", ""))
			return config("1", "")
		}},
		"revert that deletes it": {version: 6, remedy: true, prepare: func(n *node, first uint64) fsm.Command {
			n.mustApply(config("2", ""))
			revert := fsm.Revert{Scope: dev, Base: n.devEnv().DeclaredRevision(), To: first - 1}
			return devBatch(fsm.DeleteFlag{Scope: dev, Key: "c"}, revert)
		}},
		"more than the value changed": {version: 6, prepare: func(n *node, first uint64) fsm.Command {
			n.mustApply(config("2", `,"clientVisible":true`))
			return restore(first)
		}},
		"the owner changed": {version: 6, prepare: func(n *node, first uint64) fsm.Command {
			n.mustApply(config("2", `,"owner":"payments"`))
			return restore(first)
		}},
		"value that a guard reverted": {version: 6, prepare: func(n *node, _ uint64) fsm.Command {
			return restore(n.failGuard(n.applyWithOneMinuteGuard(config("2", ""))).Revision)
		}},
		"value that an archived version replaced": {version: 6, prepare: func(n *node, first uint64) fsm.Command {
			archived := restore(1)
			archived.Record = configCWithTypeAndValue("number", "2", "")
			n.mustApply(archived)
			return restore(first)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			n := guardNodeOfVersion(t, c.version)
			p := n.proposalFromAnn(c.prepare(n, n.mustApply(config("1", "")).Revision))
			p.Comment = "incident"
			n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
			if c.allowed {
				require.NoError(t, n.apply(p).Err)
				return
			}
			detail := n.requireProposalRejected(model.KindProtected, p).Detail
			require.Equal(t, c.remedy, strings.Contains(detail, "hoist flag undo c"), detail)
		})
	}
}

func TestConfig_ErrorNamesKillWhileRolloutServesIt(t *testing.T) {
	n, _ := nodeRollingOutConfigCFrom30To45(t)
	require.Contains(t, n.requireRejected(model.KindInvalid, fsm.SetEnabled{Scope: dev, Key: "c"}).Detail, "run hoist flag kill c")
}

func TestEmergency_BreakGlassNeedsNoCommentBesideReason(t *testing.T) {
	n, keep := nodeWithDraftColorExperiment(t), colorExperimentTransition(model.ExperimentKeep)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	keep.Reason = "incident"
	err := n.apply(n.proposalFrom(model.Actor{Kind: model.ActorBreakGlass, ID: "on-call"}, keep)).Err
	require.ErrorContains(t, err, "an emergency change can only reduce exposure")
}
