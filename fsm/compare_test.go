package fsm_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// A variant value may resemble the ranges of a split, which a comparison ignores.
func TestCompare_DetectsValuesThatResembleRanges(t *testing.T) {
	n := newNode(t)
	layout := func(ranges, first, second string) string {
		return fmt.Sprintf(
			`{"key":"map","type":"object","enabled":true,"off":"a","variants":[{"key":"a","value":{"ranges":[%s]}},{"key":"b","value":{}}],
			"default":{"split":{"weights":[{"variant":%q,"weight":50000},{"variant":%q,"weight":50000}]}}}`, ranges, first, second)
	}
	n.putFlags(layout("1", "a", "b"))
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, layout("2", "a", "b"))})
	require.Len(t, fsm.Compare(n.envAt(dev), n.envAt(staging)).Entries, 1)
}

// The target keeps its ranges for an existing rule, and gets fresh ones for a new rule.
func TestPromotion_NewRuleGetsFreshRanges(t *testing.T) {
	n := newNode(t)
	flag := func(key, rules string) string {
		return fmt.Sprintf(
			`{"key":%q,"type":"string","enabled":true,"off":"a","variants":[{"key":"a","value":"a"},{"key":"b","value":"b"},{"key":"c","value":"c"}],
			%s"default":{"split":{"weights":[{"variant":"a","weight":50000},{"variant":"b","weight":50000}]}}}`,
			key,
			rules,
		)
	}
	rule := func(a, b, c int) string {
		return fmt.Sprintf(
			`"rules":[{"id":"r","then":{"split":{"weights":[{"variant":"a","weight":%d},{"variant":"b","weight":%d},{"variant":"c","weight":%d}]}}}],`,
			a,
			b,
			c,
		)
	}
	n.putFlags(flag("theme", rule(20_000, 70_000, 10_000)))
	n.putFlags(flag("theme", rule(60_000, 10_000, 30_000))) // reassigns few users, so the ranges differ from a fresh layout
	n.mustApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, flag("theme", ""))})
	n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))

	n.putFlags(flag("fresh", rule(60_000, 10_000, 30_000)))
	places := func(scope model.Scope, key string) any {
		r, ok := n.envAt(scope).Flag(key)
		require.True(t, ok)
		return r.Flag().Rules[0].Then.Split.Ranges
	}
	require.Equal(t, places(dev, "fresh"), places(staging, "theme"))
	require.NotEqual(t, places(dev, "theme"), places(staging, "theme"))
}

func TestItemDiffMeaning_OmitsBucketRanges(t *testing.T) {
	n := newNode(t)
	put := putPercentageCommand(t, true, 25)
	n.mustApply(put)
	d := fsm.Compare(n.envAt(dev), n.envAt(staging)).Entries[0]
	require.Contains(t, string(d.Source), `"ranges"`)
	require.NotContains(t, string(d.Meaning(d.Source)), `"ranges"`)
	require.Contains(t, string(d.Meaning(d.Source)), `"weight":25000`)
	require.Nil(t, d.Meaning(d.Target))
}

func TestValidate_ReportsDriftOnlyAfterAnEditOfTheTarget(t *testing.T) {
	n := nodeOfVersion(t, stateversion.MergedPromotions-1)
	n.openApproveAndApplyPromotion(promotionCommand(dev, staging, fsm.PromotionFull))
	n.putFlags(flagServingOff("a"), flagServingOff("b"))
	n.mustApply(fsm.SetEnabled{Scope: staging, Key: "b"})
	findings := n.changeRequest(staging, n.createChangeInStatus(fsm.ChangePromotion, fsm.ChangeValidated)).Promotion.Validation.Findings
	require.Len(t, findings, 1)
	require.Equal(t, []string{"drift", "b"}, []string{findings[0].Code, findings[0].Key})
}

func TestCompare_CountsUnchangedItemsUnlessArchived(t *testing.T) {
	n := newNode(t)
	for _, scope := range []model.Scope{dev, staging} {
		n.putFlagsIn(scope, flagServingOn("same", ""), flagServingOn("differs", ""), flagServingOn("archived", `,"archived":true`))
	}
	n.putFlags(flagServingOff("differs"))
	comparison := fsm.Compare(n.envAt(dev), n.envAt(staging))
	require.Len(t, comparison.Entries, 1)
	require.Equal(t, 1, comparison.Unchanged)
}
