package coverage_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
)

var (
	atOnce      time.Time
	globexJoins = fsm.EditMembers{Scope: dev, Key: "pilot", Add: []string{"globex"}}
)

// recheck does what the controller does after commits, and returns the IDs of the requests for which it recorded something.
func (n *node) recheck() (ids []string) {
	for c := range new(changecheck.Watcher).Outdated(n.t.Context(), n.store.State(), n.env(), n.now) {
		require.NoError(n.t, n.propose(system, action(c.ID, fsm.ChangeActionRecheck)))
		ids = append(ids, c.ID)
	}
	return ids
}

// mustRun runs requests in the given order, on a state that was loaded from a snapshot.
func (n *node) mustRun(ids ...string) {
	n.t.Helper()
	for _, id := range ids {
		n.store = n.copyOfStore()
		require.NoError(n.t, n.run(id))
		require.Equal(n.t, fsm.ChangeApplied, n.request(id).Status, "%v", n.request(id).Events)
	}
}

func (n *node) variantOf(user string) string {
	return n.env().Snapshot().Evaluate("f", evaluator.NewContext(user)).Variant
}

// approvedByAuthor returns a colleague's request that the author of the other requests has approved.
func (n *node) approvedByAuthor(start time.Time, command fsm.Command) string {
	open := fsm.OpenChange{Scope: dev, Title: "request", Commands: commands{command}, StartAt: max(start.UnixMilli(), 0)}
	require.NoError(n.t, n.propose(model.Actor{Kind: "user", ID: "colleague"}, open))
	c, _ := n.env().Opened(n.store.State().Index())
	require.NoError(n.t, n.approveAs(author, c.ID, n.effect(c.ID).ReviewHash()))
	return c.ID
}

func TestExtension_NeedsAnEntitledApprovalOfARequestThatRuns(t *testing.T) {
	for name, c := range map[string]struct {
		widen  func(*node)
		isKept bool
	}{
		"applied":                {func(n *node) { n.mustRun(n.approved(atOnce, globexJoins)) }, true},
		"scheduled":              {func(n *node) { n.mustRun(n.approved(friday, globexJoins)) }, true},
		"scheduled afterwards":   {func(n *node) { id := n.approved(atOnce, globexJoins); n.schedule(id, friday); n.mustRun(id) }, true},
		"written directly":       {func(n *node) { n.write(globexJoins) }, false},
		"approved by the author": {func(n *node) { n.mustRun(n.approvedByAuthor(atOnce, globexJoins)) }, false},
		"cancelled, then written directly": {func(n *node) {
			n.write(action(n.approved(friday, globexJoins), fsm.ChangeActionCancel), globexJoins)
		}, false},
		"after a direct write": {func(n *node) {
			n.write(globexJoins)
			n.mustRun(n.approved(atOnce, fsm.EditMembers{Scope: dev, Key: "pilot", Add: []string{"hooli"}}))
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.write(segment("pilot", "acme"), flag("f", true, "off"))
			launch := n.approved(monday, flag("f", true, "off", pilot))
			c.widen(n)
			require.NoError(t, n.run(launch))
			require.Equal(t, c.isKept, n.variantOf("globex") == "on")
		})
	}
}

func TestExtension_KeepsARampWhileTrialsEnd(t *testing.T) {
	n := newNode(t)
	n.write(segment("trial", customers(6)...), flag("f", true, "off", trial))
	half, all := n.approved(friday, flag("f", true, "50", trial)), n.approved(monday, flag("f", true, "on", trial))
	for _, key := range customers(5) {
		n.mustRun(n.approved(atOnce, fsm.EditMembers{Scope: dev, Key: "trial", Remove: []string{key}}))
		require.Empty(t, n.recheck())
	}
	n.write(action(half, fsm.ChangeActionCancel))
	n.mustRun(all)
	require.Equal(t, "on", n.variantOf("c0"))
}

func TestExtension_IsNotGivenByPostponing(t *testing.T) {
	n := newNode(t)
	n.write(flag("f", false, "on"))
	exclusion := n.approved(friday, flag("f", false, "on", germany))
	launch := n.approved(monday, setEnabled("f", true))
	n.schedule(exclusion, monday.Add(time.Hour))
	require.Equal(t, []string{launch}, n.recheck())
}

func TestPlan_LaterRequestYieldsToAnEarlierOne(t *testing.T) {
	for name, resolve := range map[string]func(n *node, preparation, launch string){
		"another approval": func(n *node, preparation, launch string) {
			require.NoError(t, n.approveAs(approver, launch, n.effect(launch).ReviewHash()))
			n.mustRun(preparation)
		},
		"scheduling after the first has run": func(n *node, preparation, launch string) {
			n.mustRun(preparation)
			n.schedule(launch, monday)
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.write(flag("f", false, "off"))
			preparation := n.approved(friday, flag("f", false, "off", targets("acme")))
			launch := n.approvedByAuthor(monday, setEnabled("f", true))
			require.Empty(t, n.recheck())
			require.Equal(t, fsm.ChangeApproved, n.request(launch).Status)
			schedule := action(launch, fsm.ChangeActionSchedule)
			schedule.At = monday.UnixMilli()
			require.ErrorContains(t, n.propose(author, schedule), preparation)
			resolve(n, preparation, launch)
			n.mustRun(launch)
			require.Equal(t, "on", n.variantOf("acme"))
		})
	}
}

func TestPlan_RampThatBeginsNowIsApprovedInAnyOrder(t *testing.T) {
	for _, order := range [][]int{{0, 1}, {1, 0}} {
		n := newNode(t)
		n.write(flag("f", true, "off"))
		ids := []string{n.open(atOnce, flag("f", true, "10")), n.open(monday, flag("f", true, "25"))}
		for _, i := range order {
			require.NoError(t, n.approveAs(approver, ids[i], n.effect(ids[i]).ReviewHash()))
		}
		n.mustRun(ids...)
	}
}

func TestUncovered_ComparesObjectsByField(t *testing.T) {
	config := func(value string) fsm.Command {
		f, err := evaluator.DecodeFlag([]byte(`{"key":"f","kind":"config","type":"object","value":` + value + `}`))
		require.NoError(t, err)
		return fsm.PutFlag{Scope: dev, Flag: f}
	}
	n := newNode(t)
	n.write(config(`{"a":1,"b":1}`))
	id := n.approved(atOnce, config(`{"a":2,"b":1}`))
	n.write(config(`{"a":1,"b":2}`))
	n.mustRun(id)
	require.Equal(t, `{"a":2,"b":2}`, string(n.env().Snapshot().Evaluate("f", evaluator.NewContext("acme")).Value.AppendJSON(nil)))

	first := n.approved(friday, config(`{"a":3,"b":2}`))
	second := n.approved(monday, config(`{"a":3,"b":3}`))
	n.write(action(first, fsm.ChangeActionCancel))
	require.NotEmpty(t, n.effect(second).Uncovered(), "its approver saw only the field b")
}

func TestWeakening_IsAnnouncedOncePerUser(t *testing.T) {
	n := newNode(t)
	n.write(segment("trial", "acme", "globex"), flag("f", true, "off", trial))
	end := n.approved(monday, fsm.EditMembers{Scope: dev, Key: "trial", Remove: []string{"acme", "globex"}})
	for _, step := range []struct {
		targeted []string
		want     []string
	}{{[]string{"hooli"}, nil}, {[]string{"acme"}, []string{end}}, {[]string{"acme", "hooli"}, nil}, {[]string{"globex"}, []string{end}}} {
		n.write(flag("f", true, "off", targets(step.targeted...), trial))
		require.Equal(t, step.want, n.recheck(), step.targeted)
	}
	n.mustRun(end)
	require.Equal(t, "off", n.variantOf("acme"))
}

func TestWeakening_DoesNotDependOnTheOrderOfApprovals(t *testing.T) {
	for name, approveEnd := range map[string]func(*node) string{
		"the end is approved before its start": func(n *node) string {
			n.write(globexLeaves)
			start := n.open(atOnce, fsm.EditMembers{Scope: dev, Key: "trial", Add: []string{"globex"}})
			end := n.approved(monday, globexLeaves)
			require.NoError(t, n.approveAs(approver, start, n.effect(start).ReviewHash()))
			n.mustRun(start)
			return end
		},
		"an earlier end is cancelled": func(n *node) string {
			first, end := n.approved(friday, globexLeaves), n.approved(monday, globexLeaves)
			n.write(action(first, fsm.ChangeActionCancel))
			return end
		},
	} {
		n := newNode(t)
		n.write(segment("trial", "acme", "globex"), flag("f", true, "off", trial))
		end := approveEnd(n)
		require.Empty(t, n.recheck(), name)
		n.write(flag("f", true, "off", targets("globex"), trial))
		require.Equal(t, []string{end}, n.recheck(), name)
	}
}

func TestPlan_StepIsNotPostponedPastItsSuccessor(t *testing.T) {
	for name, c := range map[string]struct {
		first, second fsm.Command
		isAllowed     bool
	}{
		"a trial":     {flag("f", true, "off", targets("acme")), flag("f", true, "off"), false},
		"a ramp":      {flag("f", true, "10"), flag("f", true, "on"), false},
		"other users": {flag("f", true, "off", targets("acme")), flag("f", true, "off", staff), true},
	} {
		n := newNode(t)
		n.write(flag("f", true, "off"))
		first, second := n.approved(friday, c.first), n.approved(monday, c.second)
		n.schedule(first, friday.Add(time.Hour))
		late := action(first, fsm.ChangeActionSchedule)
		if late.At = monday.Add(time.Hour).UnixMilli(); !c.isAllowed {
			require.ErrorContains(t, n.propose(author, late), second, name)
			n.schedule(second, monday.Add(2*time.Hour))
		}
		require.NoError(t, n.propose(author, late), name)
	}
}

func TestPlan_StartConflictsWithAnEndThatHasRun(t *testing.T) {
	for key, conflicts := range map[string]bool{"globex": true, "hooli": false} {
		n := newNode(t)
		n.write(segment("trial", "acme"), flag("f", true, "off", trial))
		start := n.approved(atOnce, fsm.EditMembers{Scope: dev, Key: "trial", Add: []string{key}})
		n.mustRun(n.approved(monday, globexLeaves))
		require.Equal(t, conflicts, n.run(start) != nil, key)
		require.Equal(t, conflicts, n.variantOf(key) == "off", key)
	}
}

func TestExtension_DoesNotDependOnWhenTheControllerRuns(t *testing.T) {
	const points = 5
	for order := range 1 << points {
		n, point := newNode(t), 0
		maybeRunController := func() {
			if point++; order>>(point-1)&1 == 0 {
				return
			}
			if n.env().HasPendingStops() {
				require.NoError(t, n.propose(system, n.store.State().EvaluateStops(n.env())))
			}
			n.recheck()
		}
		n.write(segment("trial", "globex", "hooli", "initech", "stark"), flag("f", true, "off", trial))
		half := n.approved(friday, flag("f", true, "50", trial))
		maybeRunController()
		all := n.approved(monday, flag("f", true, "on", trial))
		maybeRunController()
		removal := n.open(atOnce, fsm.EditMembers{Scope: dev, Key: "trial", Remove: []string{"globex", "hooli", "initech"}})
		maybeRunController()
		require.NoError(t, n.approveAs(approver, removal, n.effect(removal).ReviewHash()))
		maybeRunController()
		require.NoError(t, n.run(removal))
		maybeRunController()
		n.mustRun(half, all)
		require.Equal(t, "on", n.variantOf("hooli"), "order %05b", order)
	}
}
