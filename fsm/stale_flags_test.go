package fsm_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestStaleFlags_CountsIndirectUse(t *testing.T) {
	const day = 24 * 3_600_000
	n := newNode(t)
	// avoids the reason "serves one variant"
	disabled := func(flag string) string { return strings.Replace(flag, `"enabled":true,`, "", 1) }
	n.putFlags(neverEnabledFlag("chain-end"), flagWithPrerequisites("chain-middle", "chain-end"),
		flagWithPrerequisites("chain-start", "chain-middle"),
		neverEnabledFlag("by-operator"),
		disabled(flagServingOn("operator",
			`,"rules":[{"id":"r","if":[{"operator":"prerequisite","attribute":"by-operator","values":["on"]}],"then":{"variant":"off"}}]`)),
		neverEnabledFlag("by-route"), flagWithPrerequisites("routed", "by-route"),
		neverEnabledFlag("by-unused"), flagWithPrerequisites("unused", "by-unused"),
		neverEnabledFlag("by-archived"), flagWithPrerequisites("archived", "by-archived"),
		neverEnabledFlag("by-new"), flagServingOn("settled", ""), flagWithPrerequisites("needs-settled", "settled"))
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "archived", Archived: true})
	n.mustApply(fsm.PutRoute{Scope: dev, Plan: &model.RoutePlan{Key: "shop", Flag: "routed", User: "X-User",
		Targets: []model.RouteTarget{{Variant: "on", Target: "v2"}, {Variant: "off", Target: "v1"}}}})
	n.now += 40 * day
	n.putFlags(flagWithPrerequisites("new", "by-new"))
	n.recordUse(fsm.RecordUse{Flags: []string{"chain-start", "operator", "archived", "needs-settled"}})

	stale := func() (keys []string, reasons map[string]string) {
		reasons = map[string]string{}
		for _, s := range n.devEnv().Stale(n.now, 30) {
			keys, reasons[s.Flag.Key] = append(keys, s.Flag.Key), strings.Join(s.Reasons, "; ")
		}
		return keys, reasons
	}
	keys, reasons := stale()
	assert.ElementsMatch(t, []string{"by-unused", "unused", "by-archived", "settled"}, keys)
	assert.Regexp(t, `^serves on to all users[^;]*; still referenced by flag/needs-settled$`, reasons["settled"])
	assert.Regexp(t, `^never evaluated.*; still referenced by flag/unused$`, reasons["by-unused"])

	n.now += 40 * day
	keys, reasons = stale()
	assert.Contains(t, reasons["chain-end"], reasons["chain-start"], "the last use is that of the dependent flag")
	assert.Contains(t, reasons["chain-end"], "not evaluated since")
	assert.NotContains(t, keys, "routed")
	assert.NotContains(t, keys, "by-route")
}
