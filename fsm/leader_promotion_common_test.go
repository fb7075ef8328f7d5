package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
)

// newUnpromoted returns a promoter whose dev and staging have both created "pay", which is on only for the segment "customers". Without
// a common version, they have given it different names.
func newUnpromoted(t *testing.T, hasCommonVersion bool) promoter {
	p := promoter{
		bootstrapNode(t, []fsm.Command{fsm.BootstrapCommands("a", clusterID, epoch)[0], fsm.RaiseVersion{Version: fsm.StateVersion}}),
	}
	for _, scope := range []model.Scope{dev, staging} {
		f := decodeFlag(
			t,
			flagServingOn("pay", `,"rules":[{"id":"r","if":[{"operator":"segment","values":["customers"]}],"then":{"variant":"on"}}]`),
		)
		f.Default = &evaluator.Serve{Variant: "off"}
		if !hasCommonVersion {
			f.Name = scope.Environment
		}
		p.mustApply(fsm.PutSegment{Scope: scope, Segment: &evaluator.Segment{Key: "customers", Include: []string{"tester"}}})
		p.mustApply(fsm.PutFlag{Scope: scope, Flag: f})
	}
	return p
}

func TestPromotionMerge_FirstPromotion(t *testing.T) {
	cut := func(p promoter) { p.setPercent(staging, 30); p.setPercent(staging, 10) }
	for name, c := range map[string]struct {
		edit    func(promoter)
		percent int
		finding string
	}{
		"an unchanged source keeps a cut": {cut, 10, "info kept pay"},
		"a raise conflicts with a cut":    {func(p promoter) { cut(p); p.setPercent(dev, 30) }, 10, "warning conflict pay"},
		"a raise continues a raise":       {func(p promoter) { p.setPercent(staging, 10); p.setPercent(dev, 50) }, 50, ""},
		"a tester's toggle is no change": {func(p promoter) {
			p.setEnabled(staging, false)
			p.setEnabled(dev, false)
			p.setEnabled(dev, true)
			p.setPercent(dev, 50)
		}, 0, "info kept pay"},
		"a change passes a disable": {func(p promoter) {
			p.setEnabled(staging, false)
			p.setPercent(dev, 50)
			p.promote(promotePay())
			p.requirePercent(0)
			p.setEnabled(staging, true)
		}, 50, ""},
		"a fix follows a revert": {func(p promoter) {
			p.describe(staging, "own")
			p.promoteAndRevert(50)
			p.setPercent(dev, 20)
		}, 20, "info kept pay"},
	} {
		for _, hasCommonVersion := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", common version ", hasCommonVersion), func(t *testing.T) {
				p := newUnpromoted(t, hasCommonVersion)
				c.edit(p)
				findings := findingsOf(p.promote(promoteEverything()))
				p.requirePercent(c.percent)
				require.Equal(t, c.finding, strings.Join(findings, ", "))
			})
		}
	}
}

func TestPromotionMerge_MergesASegmentFromACommonVersion(t *testing.T) {
	p := newUnpromoted(t, true)
	p.mustApply(fsm.EditMembers{Scope: staging, Key: "customers", Add: []string{"acme"}, Remove: []string{"tester"}})
	p.addCustomers(dev, "tina")
	p.promote(promotePay())
	require.Equal(t, []bool{true, true, false}, []bool{p.isOn("tina"), p.isOn("acme"), p.isOn("tester")})
}

func TestPromotionMerge_WithoutACommonVersionEqualValuesResolveAConflict(t *testing.T) {
	p := newUnpromoted(t, false)
	p.describe(staging, "own")
	p.describe(dev, "other")
	p.setPercent(dev, 50)
	c := p.validate(promotePay())
	require.Equal(t, []string{"error conflict pay"}, findingsOf(c))
	require.Contains(t, c.Promotion.Validation.Findings[0].Message, "make these values equal in dev and staging, and promote again")
	p.describe(dev, "own")
	p.promote(promotePay())
	p.requirePercent(50)
}

func TestPromotionMerge_StartsFromTheNewestCommonFiles(t *testing.T) {
	p := newUnpromoted(t, false)
	for _, scope := range []model.Scope{dev, staging} {
		put := fsm.PutFlag{Scope: scope, Flag: decodeFlag(t, flagServingOn("pay", ""))}
		p.mustApply(fsm.Batch{Scope: scope, Files: true, Record: &drift.Record{}, Commands: []fsm.Command{put}})
	}
	p.setPercent(staging, 10)
	p.describe(dev, "new")
	require.Equal(t, []string{"info kept pay"}, findingsOf(p.promote(promotePay())))
	p.requirePercent(10)
}
