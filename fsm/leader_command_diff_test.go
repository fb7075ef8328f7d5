package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestDiffCommand_DescribesCommandInWords(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(putSegmentCommand(t, segmentJSON("s")))
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("a")})
	schedule := func(s model.Schedule) fsm.Command { return fsm.PutSchedule{Schedule: &s} }
	levels := []string{"off 50% from " + instantAfterMinutes(10) + ", 100% from " + instantAfterMinutes(20)}
	keys := strings.Split("abcdefghijklmnopqrstu", "")
	for name, c := range map[string]struct {
		command fsm.Command
		subject string // action, object and key
		lines   []string
	}{
		"not batchable": {fsm.SetPolicy{Scope: dev}, fsm.SetPolicy{}.Verb() + " environment", nil},
		"kill":          {fsm.Kill{Key: "a", Reason: "errors"}, "update flag a", []string{"killed: errors"}},
		"disable":       {fsm.SetEnabled{Key: "a"}, "update flag a", []string{"enabled true → false"}},
		"redundant enable": {
			fsm.SetEnabled{Key: "a", Enabled: true}, "update flag a", []string{"enabled set to true, as it was when the request was made"},
		},
		"added key": {fsm.EditMembers{Key: "s", Add: []string{"x"}}, "update segment s", []string{"adds x"}},
		"21 removed keys": {
			fsm.EditMembers{Key: "s", Remove: keys}, "update segment s",
			[]string{"removes " + strings.Join(keys[:20], ", ") + " and 1 more"},
		},
		"new file schedule":  {fsm.PutSchedule{Schedule: scheduleHalfOffAt10mAllAt20m("b")}, "create schedule b", levels},
		"replaced schedule":  {fsm.PutSchedule{Schedule: scheduleHalfOffAt10mAllAt20m("a")}, "update schedule a", levels},
		"schedule of a rule": {fsm.DropSchedule{Flag: "a", Rule: "beta"}, "delete schedule a/beta", nil},
		"scheduled variant": {
			schedule(model.Schedule{Flag: "a", Action: model.ActionValue, Variant: "off", Cron: "0 9 * * *", Zone: "UTC"}),
			"create schedule a", []string{"serve off at 0 9 * * * in time zone UTC"},
		},
		"scheduled percentage": {
			schedule(model.Schedule{Flag: "a", Action: model.ActionPercentage, Variant: "on", Weight: 25_000}),
			"create schedule a", []string{"serve on to 25%"},
		},
		"permanent value": {
			scheduleConfigCValueCommand(t, "45"), "create schedule c",
			[]string{"serve 45 from " + instantAfterMinutes(600) + ", permanently"},
		},
		"deleted route": {fsm.DeleteRoute{Key: "shop"}, "delete route shop", nil},
		"removed proxy": {fsm.DeleteRoute{Key: "shop", Output: "edge"}, "update route shop", []string{"removes the proxy edge"}},
		"action":        {fsm.TransitionRollout{ID: "r", Action: model.RolloutActionSkip}, "update rollout r", []string{"skip"}},
		"action with a reason": {
			fsm.TransitionRollout{ID: "r", Action: model.RolloutActionSkip, Reason: "late"}, "update rollout r", []string{"skip: late"},
		},
		"revert to a revision": {fsm.Revert{Scope: dev, To: 7}, "update environment dev", []string{"revert to revision 7"}},
		"revert to a time": {
			fsm.Revert{Scope: dev, To: 7, At: 60_000}, "update environment dev",
			[]string{"revert to revision 7, as of 1970-01-01T00:01:00Z"},
		},
	} {
		d := fsm.DiffCommand(n.devEnv(), c.command, n.index())
		assert.Equal(t, c.subject, strings.TrimSpace(fmt.Sprintf("%s %s %s", d.Action, d.Object, d.Key)), name)
		assert.Equal(t, c.lines, d.Lines, name)
	}
}

func TestDiffCommand_ShowsResultIfTheItemExists(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	created := n.mustApply(putSegmentCommand(t, segmentJSON("s"))).Revision
	after := func(c fsm.Command) fsm.Content { return fsm.DiffCommand(n.devEnv(), c, n.index()).After }

	flags := after(fsm.SetEnabled{Key: "a"}).Flags
	require.Len(t, flags, 1)
	require.False(t, flags[0].Enabled)
	for want, c := range map[string]fsm.Command{
		"user-1 x": fsm.EditMembers{Key: "s", Add: []string{"x"}},
		"user-1":   fsm.Restore{Object: model.ObjectSegment, Key: "s", Revision: created},
	} {
		segments := after(c).Segments
		require.Len(t, segments, 1)
		require.Equal(t, strings.Fields(want), segments[0].Include)
	}
	require.Zero(t, after(fsm.SetEnabled{Key: "new"}))
	require.Zero(t, after(fsm.EditMembers{Key: "new", Add: []string{"x"}}))
}
