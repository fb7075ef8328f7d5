package coverage_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
)

type commands = []fsm.Command

var (
	staff   = rule("staff", "on", in("plan", "staff"))
	germany = rule("germany", "off", in("country", "DE"))
	pilot   = rule("pilot", "on", inSegment("pilot"))
	trial   = rule("trial", "on", inSegment("trial"))

	globexLeaves = fsm.EditMembers{Scope: dev, Key: "trial", Remove: []string{"globex"}}
)

func targets(keys ...string) string { return rule("targets", "on", in("targetingKey", keys...)) }

func writes(list ...fsm.Command) func(*node, string) {
	return func(n *node, _ string) { n.write(list...) }
}

func rolloutOf(t *testing.T, key string) fsm.StartRollout {
	plan := &model.Plan{}
	require.NoError(t, evaluator.Decode([]byte(`{"name":"p","flag":"`+key+`","target":{"variant":"on"},"analysis":"none",`+
		`"steps":[{"setWeight":10},{"hold":{}},{"setWeight":50},{"hold":"1h"}]}`), plan))
	return fsm.StartRollout{Scope: dev, Plan: plan}
}

func TestUncovered_Table(t *testing.T) {
	const kept, lost = true, false
	described := segment("pilot", "acme")
	described.Segment.Description = "The first customers"
	reversed := customers(3000, "globex")
	slices.Reverse(reversed)
	nightly := func(action model.Action, cron string) fsm.Command {
		return fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "f", Action: action, Cron: cron}}
	}
	retirement := rolloutOf(t, "f")
	retirement.Plan.Target.Variant = "off"
	manyFlags := commands{segment("trial", "globex", "acme")}
	for i := range 101 {
		manyFlags = append(manyFlags, flag(fmt.Sprint("f", i), true, "off", trial))
	}
	for _, c := range []struct {
		name      string
		setup     commands
		start     time.Time
		request   commands
		meanwhile func(n *node, id string)
		isKept    bool
	}{
		{name: "another customer is targeted", setup: commands{flag("f", true, "off", targets("hooli"))},
			request:   commands{flag("f", true, "off", targets("hooli", "acme"))},
			meanwhile: writes(flag("f", true, "off", targets("hooli", "initech"))), isKept: kept},
		{name: "a flag of the segment gets a target", setup: commands{segment("trial", "globex"), flag("f", true, "off", trial)},
			start: monday, request: commands{globexLeaves}, meanwhile: writes(flag("f", true, "off", targets("acme"), trial)), isKept: kept},
		{name: "a long segment is reordered and edited", setup: commands{segment("trial", customers(3000, "globex")...),
			flag("f", true, "off", trial)}, request: commands{globexLeaves}, isKept: kept,
			meanwhile: writes(segment("trial", reversed...), fsm.EditMembers{Scope: dev, Key: "trial", Add: []string{"acme"}})},
		{name: "another flag begins to use the segment", setup: commands{segment("pilot", "acme"), flag("f", true, "off", pilot)},
			request:   commands{fsm.EditMembers{Scope: dev, Key: "pilot", Add: []string{"globex"}}},
			meanwhile: writes(flag("g", true, "off", pilot)), isKept: lost},
		{name: "a scheduled request makes another flag use the segment",
			setup:     commands{segment("pilot", "acme"), flag("f", true, "off", pilot), flag("g", true, "off")},
			request:   commands{fsm.EditMembers{Scope: dev, Key: "pilot", Add: []string{"globex"}}},
			meanwhile: func(n *node, _ string) { n.approved(monday, flag("g", true, "off", pilot)) }, isKept: lost},
		{name: "the segment is widened", setup: commands{segment("pilot", "acme"), flag("f", true, "off")},
			request: commands{flag("f", true, "off", pilot)}, meanwhile: writes(segment("pilot", "acme", "globex")), isKept: lost},
		{name: "a long segment is widened", setup: commands{segment("pilot", customers(3000)...), flag("f", true, "off")},
			request: commands{flag("f", true, "off", pilot)}, meanwhile: writes(segment("pilot", customers(3001)...)), isKept: lost},
		{name: "a flag with a long segment gets a target", setup: commands{segment("pilot", customers(1500)...), flag("f", false, "off", pilot)},
			request: commands{setEnabled("f", true)}, isKept: kept,
			meanwhile: writes(flag("f", false, "off", rule("blocked", "off", in("targetingKey", "c7")), pilot))},
		{name: "the segment is narrowed", setup: commands{segment("pilot", "acme", "globex"), flag("f", true, "off")},
			request: commands{flag("f", true, "off", pilot)}, meanwhile: writes(segment("pilot", "acme")), isKept: kept},
		{name: "the segment gets a description, and the flag is killed", setup: commands{segment("pilot", "acme"), flag("f", true, "off")},
			request: commands{flag("f", true, "off", pilot)}, meanwhile: writes(described, fsm.Kill{Scope: dev, Key: "f"}), isKept: kept},
		{name: "a kill hides that the segment is widened", setup: commands{segment("pilot", "acme"), flag("f", true, "off")},
			request:   commands{flag("f", true, "off", pilot)},
			meanwhile: writes(fsm.Kill{Scope: dev, Key: "f"}, segment("pilot", "acme", "globex")), isKept: lost},
		{name: "the kill at the approval ends", setup: commands{flag("f", true, "off"), fsm.Kill{Scope: dev, Key: "f"}},
			request: commands{flag("f", true, "off", staff)}, meanwhile: writes(fsm.Unkill{Scope: dev, Key: "f"}), isKept: kept},
		{name: "an unkill reaches a wider segment",
			setup:   commands{segment("pilot", "acme"), flag("f", true, "off", pilot), fsm.Kill{Scope: dev, Key: "f"}},
			request: commands{fsm.Unkill{Scope: dev, Key: "f"}}, meanwhile: writes(segment("pilot", "acme", "globex")), isKept: lost},
		{name: "an earlier rule is removed", setup: commands{flag("f", true, "off", germany)},
			request: commands{flag("f", true, "on", germany)}, meanwhile: writes(flag("f", true, "off")), isKept: lost},
		{name: "an earlier rule is added", setup: commands{flag("f", true, "off")},
			request: commands{flag("f", true, "on")}, meanwhile: writes(flag("f", true, "off", germany)), isKept: kept},
		{name: "another value leaves the list", setup: commands{flag("f", true, "off", rule("eu", "on", in("country", "DE", "CH")))},
			request:   commands{flag("f", true, "off", rule("eu", "on", in("country", "DE", "CH", "FR")))},
			meanwhile: writes(flag("f", true, "off", rule("eu", "on", in("country", "DE")))), isKept: kept},
		{name: "the default becomes on", setup: commands{flag("f", false, "off", staff)},
			request: commands{setEnabled("f", true)}, meanwhile: writes(flag("f", false, "on", staff)), isKept: lost},
		{name: "a rule is added that only users with lists match", setup: commands{flag("f", false, "off", staff)},
			request: commands{setEnabled("f", true)}, isKept: lost,
			meanwhile: writes(flag("f", false, "off", staff, rule("both", "on", in("groups", "a")+","+in("groups", "b"))))},
		{name: "the percentage is raised", setup: commands{flag("f", false, "10")},
			request: commands{setEnabled("f", true)}, meanwhile: writes(flag("f", false, "11")), isKept: lost},
		{name: "the percentage is lowered", setup: commands{flag("f", false, "10")},
			request: commands{setEnabled("f", true)}, meanwhile: writes(flag("f", false, "5")), isKept: kept},
		{name: "a schedule will enable the flag", setup: commands{flag("f", false, "off", staff)},
			request: commands{flag("f", false, "on", staff)}, meanwhile: writes(switchAt("f", model.ActionEnable, monday)), isKept: lost},
		{name: "a scheduled request will enable the flag", setup: commands{flag("f", false, "off", staff)},
			request:   commands{flag("f", false, "on", staff)},
			meanwhile: func(n *node, _ string) { n.approved(monday, setEnabled("f", true)) }, isKept: lost},
		{name: "a schedule will enable the prerequisite", setup: commands{flag("p", false, "on"), requiring("p", flag("f", true, "off"))},
			request:   commands{requiring("p", flag("f", true, "on"))},
			meanwhile: writes(switchAt("p", model.ActionEnable, monday)), isKept: lost},
		{name: "another condition of a dependent flag is widened",
			setup:   commands{flag("p", false, "on"), segment("pilot", "acme"), requiring("p", flag("f", true, "off", pilot))},
			request: commands{setEnabled("p", true)}, meanwhile: writes(segment("pilot", "acme", "globex")), isKept: lost},
		{name: "the schedule that reveals it is joined by an earlier one",
			setup:   commands{flag("f", false, "off"), switchAt("f", model.ActionEnable, monday)},
			request: commands{flag("f", false, "on")}, meanwhile: writes(switchAt("f", model.ActionEnable, friday)), isKept: lost},
		{name: "the start is moved to today", setup: commands{flag("f", false, "on")}, start: monday,
			request: commands{setEnabled("f", true)}, meanwhile: func(n *node, id string) { n.schedule(id, today.Add(time.Hour)) }, isKept: lost},
		{name: "the start is late", setup: commands{flag("f", false, "on")}, start: friday,
			request: commands{setEnabled("f", true)}, meanwhile: func(n *node, id string) { n.schedule(id, monday) }, isKept: kept},
		{name: "the start is moved past the planned end", setup: commands{flag("f", false, "on"), switchAt("f", model.ActionDisable, friday)},
			request: commands{setEnabled("f", true)}, meanwhile: func(n *node, id string) { n.schedule(id, monday) }, isKept: lost},
		{name: "recurring schedules stay as they are", setup: commands{flag("f", false, "off"), nightly(model.ActionEnable, "0 22 * * *"),
			nightly(model.ActionDisable, "0 6 * * *")}, request: commands{flag("f", false, "on")},
			meanwhile: func(n *node, _ string) { n.now = today.Add(3 * time.Hour) }, isKept: kept},
		{name: "a recurring schedule is added", setup: commands{flag("f", false, "off"), nightly(model.ActionEnable, "0 22 * * *"),
			nightly(model.ActionDisable, "0 6 * * *")}, request: commands{flag("f", false, "on")},
			meanwhile: writes(nightly(model.ActionEnable, "0 7 * * *")), isKept: lost},
		{name: "a rollout starts at a later revision", setup: commands{flag("f", true, "off", germany)}, request: commands{rolloutOf(t, "f")},
			meanwhile: func(n *node, _ string) { n.now = friday; n.write(flag("g", true, "on")) }, isKept: kept},
		{name: "a rollout gets a wider prerequisite", setup: commands{flag("p", true, "off", staff), requiring("p", flag("f", true, "off"))},
			request: commands{rolloutOf(t, "f")}, meanwhile: writes(flag("p", true, "on", staff)), isKept: lost},
		{name: "the rollout of a dependent flag advances",
			setup:   commands{flag("p", true, "off", staff), requiring("p", flag("f", true, "off")), rolloutOf(t, "f")},
			request: commands{flag("p", true, "on", staff)}, isKept: kept, meanwhile: func(n *node, _ string) {
				for range 2 {
					n.write(fsm.TransitionRollout{Scope: dev, ID: n.env().LiveRollouts()[0].ID, Action: model.RolloutActionPromote})
				}
			}},
		{name: "the rollout that retires a killed flag is aborted",
			setup:   commands{flag("f", true, "on"), retirement, fsm.Kill{Scope: dev, Key: "f"}},
			request: commands{fsm.Unkill{Scope: dev, Key: "f"}}, isKept: lost, meanwhile: func(n *node, _ string) {
				n.write(fsm.TransitionRollout{Scope: dev, ID: n.env().LiveRollouts()[0].ID, Action: model.RolloutActionAbort, Reason: "test"})
			}},
		{name: "a dependent flag begins a rollout", setup: commands{flag("p", false, "on"), requiring("p", flag("f", true, "off"))},
			request: commands{setEnabled("p", true)}, meanwhile: writes(rolloutOf(t, "f")), isKept: lost},
		{name: "it only disables", setup: commands{flag("f", true, "off", staff)}, request: commands{setEnabled("f", false)},
			meanwhile: writes(flag("f", true, "on"), requiring("f", flag("g", true, "on"))), isKept: kept},
		{name: "it only disables, with a whole flag", setup: commands{segment("pilot", "acme"), flag("f", true, "off", pilot)},
			request: commands{flag("f", false, "off", pilot)}, meanwhile: writes(segment("pilot", "acme", "globex")), isKept: kept},
		{name: "it only reduces, and a stop leaves it more users", setup: commands{flag("f", true, "20", staff)}, start: monday,
			request: commands{flag("f", true, "off", staff)}, meanwhile: writes(flag("f", true, "20")), isKept: kept},
		{name: "it only removes members, and the default is cut", setup: commands{segment("trial", "globex"), flag("f", true, "20", trial)},
			start: monday, request: commands{globexLeaves}, meanwhile: writes(flag("f", true, "off", trial)), isKept: kept},
		{name: "it only reduces, and is moved to today", setup: commands{flag("f", true, "on")}, start: monday, isKept: lost,
			request: commands{flag("f", true, "off")}, meanwhile: func(n *node, id string) { n.schedule(id, today.Add(time.Hour)) }},
		{name: "it only removes members, and another flag begins to use them", start: monday, request: commands{globexLeaves},
			setup: commands{segment("trial", "globex"), flag("f", true, "off", trial)}, isKept: lost,
			meanwhile: writes(flag("g", true, "off", trial))},
		{name: "it swaps two features, and a stop leaves more users to lose one", start: monday, isKept: lost,
			setup:   commands{flag("f", true, "20", staff), flag("g", true, "off")},
			request: commands{flag("f", true, "off", staff), flag("g", true, "20")}, meanwhile: writes(flag("f", true, "20"))},
		{name: "it only kills", setup: commands{flag("f", true, "off", staff)}, request: commands{fsm.Kill{Scope: dev, Key: "f"}},
			meanwhile: writes(flag("f", true, "on")), isKept: kept},
		{name: "the effect is partial, and an unrelated flag is edited", setup: manyFlags, start: monday, request: commands{globexLeaves},
			meanwhile: writes(flag("g", true, "on"), fsm.Kill{Scope: dev, Key: "f7"}), isKept: kept},
		{name: "the effect is partial, and a dependent flag is edited", setup: manyFlags, request: commands{globexLeaves},
			meanwhile: writes(flag("f7", true, "off", targets("acme"), trial)), isKept: lost},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(t)
			n.write(c.setup...)
			id := n.approved(c.start, c.request...)
			require.Empty(t, n.effect(id).Uncovered())
			c.meanwhile(n, id)
			untold := &node{t: t, store: n.copyOfStore(), now: n.now}

			var watcher changecheck.Watcher
			for outdated := range watcher.Outdated(t.Context(), n.store.State(), n.env(), n.now) {
				require.NoError(t, n.propose(system, action(outdated.ID, fsm.ChangeActionRecheck)))
			}
			require.Equal(t, c.isKept, len(n.request(id).Approvals) == 1, "%v", n.request(id).Events)

			err := untold.run(id) // the controller has not seen the writes yet
			require.Equal(t, c.isKept, untold.request(id).Status == fsm.ChangeApplied, "%v %v", err, untold.request(id).Events)
			require.NotEqual(t, fsm.ChangeFailed, untold.request(id).Status)
			if !c.isKept {
				require.Equal(t, fsm.ChangePending, n.request(id).Status)
				require.NoError(t, n.approveAs(approver, id, n.effect(id).ReviewHash()))
				require.NoError(t, n.run(id))
				require.Equal(t, fsm.ChangeApplied, n.request(id).Status)
			}
		})
	}
}

func TestUncovered_KeepsARampWhoseEarlierStepIsCancelled(t *testing.T) {
	for _, last := range []string{"50", "on"} {
		n := newNode(t)
		n.write(flag("f", true, "off", staff))
		first := n.approved(friday, flag("f", true, "25", staff))
		second := n.approved(monday, flag("f", true, last, staff))
		require.Empty(t, n.effect(first).Uncovered())
		n.write(action(first, fsm.ChangeActionCancel))
		require.NoError(t, n.run(second))
		require.Equal(t, fsm.ChangeApplied, n.request(second).Status)
	}
}

func TestUncovered_RequestsOfOneTime(t *testing.T) {
	t.Run("do not hide each other", func(t *testing.T) {
		n := newNode(t)
		n.write(flag("f", false, "off"))
		first, second := n.approved(monday, flag("f", false, "on")), n.approved(monday, flag("f", false, "on"))
		n.write(setEnabled("f", true))
		require.NotEmpty(t, n.effect(first).Uncovered())
		for _, id := range []string{first, second} {
			require.NoError(t, n.run(id))
			require.Equal(t, fsm.ChangePending, n.request(id).Status)
		}
	})
	t.Run("can limit each other", func(t *testing.T) {
		n := newNode(t)
		n.write(flag("f", false, "on"))
		first := n.open(monday, setEnabled("f", true))
		second := n.approved(monday, flag("f", false, "on", germany))
		require.NoError(t, n.approveAs(approver, first, n.effect(first).ReviewHash()))
		require.NoError(t, n.approveAs(approver, second, n.effect(second).ReviewHash()))
		for _, id := range []string{first, second} {
			require.NoError(t, n.run(id))
			require.Equal(t, fsm.ChangeApplied, n.request(id).Status)
		}
	})
}

func TestUncovered_ComparesWithEveryApproval(t *testing.T) {
	n := newNode(t)
	n.write(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(2)}},
		segment("pilot", "acme", "globex"), flag("f", false, "off", pilot))
	id, second := n.approved(time.Time{}, setEnabled("f", true)), model.Actor{Kind: "user", ID: "second"}
	n.write(segment("pilot", "acme"))
	require.NoError(t, n.approveAs(second, id, n.effect(id).ReviewHash()))
	n.write(segment("pilot", "acme", "globex"))
	require.ErrorContains(t, n.run(id), "segment/pilot was changed, and the effect of the request on flag f has grown since its approval")

	require.NoError(t, n.approveAs(second, id, n.effect(id).ReviewHash()))
	require.Len(t, n.request(id).Approvals, 1, "an approval does not join those that are no longer valid")
	require.Equal(t, fsm.ChangePending, n.request(id).Status)
}

func TestWasShownAs_RejectsAnEffectThatGrewAfterThePage(t *testing.T) {
	for name, c := range map[string]struct {
		beforePage, afterPage commands
		isAccepted            bool
	}{
		"nothing": {isAccepted: true},
		"an unrelated target": {isAccepted: true,
			afterPage: commands{flag("f", false, "off", rule("no", "off", in("targetingKey", "hooli")), pilot)}},
		"a smaller effect": {afterPage: commands{segment("pilot", "acme")}, isAccepted: true},
		"a wider segment":  {afterPage: commands{segment("pilot", "acme", "globex", "hooli")}},
		"a schedule": {afterPage: commands{fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "f",
			Action: model.ActionPercentage, Variant: "on", Base: "off", Weight: 50_000, Start: model.Instant(monday.UnixMilli())}}}},
		"growth before the page": {beforePage: commands{segment("pilot", "acme", "globex", "hooli")},
			afterPage: commands{segment("pilot", "hooli", "acme", "globex")}, isAccepted: true},
		"growth back to the first effect": {beforePage: commands{segment("pilot", "acme")},
			afterPage: commands{segment("pilot", "acme", "globex")}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.write(segment("pilot", "acme", "globex"), flag("f", false, "off", pilot))
			id := n.open(time.Time{}, setEnabled("f", true))
			n.write(c.beforePage...)
			hash := n.effect(id).ReviewHash()
			n.write(c.afterPage...)
			if err := n.approveAs(approver, id, hash); c.isAccepted {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, "has changed since you reviewed it")
				require.NoError(t, n.approveAs(approver, id, n.effect(id).ReviewHash()))
			}
		})
	}
}

func TestVerdict_IsOutdatedByAWriteThatSlipsIn(t *testing.T) {
	for name, c := range map[string]struct {
		write      func(*node)
		isOutdated bool
	}{
		"a segment":           {func(n *node) { n.write(segment("pilot", "acme", "globex")) }, true},
		"a new dependent":     {func(n *node) { n.write(requiring("f", flag("g", true, "on"))) }, true},
		"a schedule":          {func(n *node) { n.write(switchAt("f", model.ActionDisable, monday)) }, true},
		"a scheduled request": {func(n *node) { n.approved(monday, requiring("f", flag("other", true, "on"))) }, true},
		"an unrelated flag":   {func(n *node) { n.write(flag("other", true, "off", pilot)) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.write(segment("pilot", "acme"), flag("f", false, "off", pilot), flag("other", true, "on"))
			p := n.proposal(author, action(n.approved(time.Time{}, setEnabled("f", true)), fsm.ChangeActionApply))
			p.RequestID = "without-verdict"
			require.ErrorContains(t, n.commit(p), "was not compared")
			p.RequestID, p.Verdict = "with-verdict", changecheck.VerdictOf(n.store.State(), p.Command, n.now)
			c.write(n)
			if err := n.commit(p); c.isOutdated {
				require.ErrorIs(t, err, verdict.ErrOutdated)
			} else {
				require.NoError(t, err)
			}
		})
	}
}

func TestUncovered_Promotion(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile fsm.Command
		isKept    bool
	}{
		"a smaller prerequisite": {flag("p", true, "off"), true},
		"a wider prerequisite":   {flag("p", true, "on", staff), false},
		"a schedule": {fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "p",
			Action: model.ActionPercentage, Variant: "on", Base: "off", Weight: 50_000, Start: model.Instant(monday.UnixMilli())}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.write(fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1), AllowFrom: &[]string{"staging"}}})
			for _, put := range []fsm.PutFlag{flag("p", true, "off", staff), requiring("p", flag("f", true, "on"))} {
				put.Environment = "staging"
				n.write(put)
			}
			n.write(flag("p", true, "off", staff), requiring("p", flag("f", true, "off")),
				fsm.OpenPromotion{Scope: dev, Source: "staging", Type: fsm.PromotionSelective, FlagIDs: []string{"f"}})
			opened, _ := n.env().Opened(n.store.State().Index())
			id := opened.ID
			n.write(action(id, fsm.ChangeActionValidate))
			require.NoError(t, n.approveAs(approver, id, n.effect(id).ReviewHash()))
			n.write(c.meanwhile)
			if !c.isKept {
				require.ErrorContains(t, n.run(id), string(model.KindStale))
				require.NoError(t, n.propose(system, action(id, fsm.ChangeActionRecheck)))
				require.Equal(t, fsm.ChangeValidated, n.request(id).Status)
				require.True(t, n.store.State().Stale(n.env(), n.request(id)))
				require.ErrorContains(t, n.run(id), string(model.KindStale))
				n.write(action(id, fsm.ChangeActionValidate))
				require.NoError(t, n.approveAs(approver, id, n.effect(id).ReviewHash()))
			}
			require.NoError(t, n.run(id))
		})
	}
}

func TestUncovered_ReductionThatBecomesALaunch(t *testing.T) {
	for name, c := range map[string]struct {
		friday, monday string
		isKept         bool
	}{
		"the step after a cancelled step":        {"25", "100", true},
		"the reduction after a cancelled launch": {"100", "50", false},
		"the reduction of a constant":            {"on", "50", false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.write(flag("f", true, "off"))
			first := n.approved(friday, flag("f", true, c.friday))
			second := n.approved(monday, flag("f", true, c.monday))
			n.write(action(first, fsm.ChangeActionCancel))
			require.NoError(t, n.run(second))
			require.Equal(t, c.isKept, n.request(second).Status == fsm.ChangeApplied)
			isOn := func(key string) bool {
				return n.env().Snapshot().Evaluate("f", evaluator.NewContext(key)).Variant == "on"
			}
			require.Equal(t, c.isKept, slices.ContainsFunc(customers(100), isOn))
		})
	}
}

func TestUncovered_ReductionMayTurnMoreUsersOff(t *testing.T) {
	n := newNode(t)
	n.write(flag("f", true, "70"))
	id := n.approved(monday, flag("f", true, "50"))
	n.write(flag("f", true, "100"))
	require.NoError(t, n.run(id))
	require.Equal(t, fsm.ChangeApplied, n.request(id).Status)
}

// Neither request may cost the other its approval, or approving them again would never end.
func TestUncovered_LaunchAndLaterReductionStayApproved(t *testing.T) {
	colours := func(fallback string) fsm.Command {
		f, err := evaluator.DecodeFlag([]byte(`{"key":"f","type":"string","enabled":true,"off":"old","default":` + fallback +
			`,"variants":[{"key":"old","value":"old"},{"key":"red","value":"red"},{"key":"blue","value":"blue"}]}`))
		require.NoError(t, err)
		return fsm.PutFlag{Scope: dev, Flag: f}
	}
	split := func(each int) string {
		return fmt.Sprintf(`{"split":{"weights":[{"variant":"red","weight":%d},{"variant":"blue","weight":%[1]d},`+
			`{"variant":"old","weight":%d}]}}`, each, 100_000-2*each)
	}
	excluded := rule("targets-off", "off", in("targetingKey", "acme"))
	for name, c := range map[string]struct {
		setup, launch, reduction fsm.Command
		orders                   [][2]int
	}{
		"three variants":   {colours(serve("old")), colours(split(50_000)), colours(split(25_000)), [][2]int{{0, 1}}},
		"enable, then 50":  {flag("f", false, "on"), setEnabled("f", true), flag("f", false, "50"), [][2]int{{0, 1}, {1, 0}}},
		"enable, then off": {flag("f", false, "on"), setEnabled("f", true), flag("f", false, "off"), [][2]int{{0, 1}, {1, 0}}},
		"an exclusion":     {flag("f", false, "on"), setEnabled("f", true), flag("f", false, "on", excluded), [][2]int{{0, 1}, {1, 0}}},
		"on, then off":     {flag("f", true, "off"), flag("f", true, "on"), flag("f", true, "off"), [][2]int{{0, 1}, {1, 0}}},
	} {
		for _, order := range c.orders {
			t.Run(fmt.Sprint(name, order), func(t *testing.T) {
				n := newNode(t)
				n.write(c.setup)
				ids := []string{n.open(friday, c.launch), n.open(monday, c.reduction)}
				for _, i := range order {
					require.NoError(t, n.approveAs(approver, ids[i], n.effect(ids[i]).ReviewHash()))
				}
				for _, id := range ids {
					require.Empty(t, n.effect(id).Uncovered())
				}
				for _, id := range ids {
					require.NoError(t, n.run(id))
					require.Equal(t, fsm.ChangeApplied, n.request(id).Status)
				}
			})
		}
	}
}
