package effect

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

var march = parseInstant(marchInstant)

func cronOfFCommand(action model.Action, variant, cron string) fsm.Command {
	return putScheduleOfFCommand(model.Schedule{Action: action, Variant: variant, Cron: cron})
}

func enableFInMarchCommand() fsm.Command {
	return putScheduleOfFCommand(model.Schedule{Action: model.ActionEnable, Start: marchInstant})
}

func createTokenCommand(name string, kind model.TokenKind, scope string) fsm.Command {
	grant := model.Grant{Tenant: dev.Tenant, Kind: kind, Name: name, Owner: "admin", Environments: []string{dev.Environment},
		Scope: model.Selector{scope}}
	return fsm.CreateToken{ID: (name + "000000000000")[:12], Grant: grant, Digest: model.DigestOf([]byte(name)).Hex()}
}

func TestDescribe_CombinesPendingChanges(t *testing.T) {
	open, shut := cronOfFCommand(model.ActionEnable, "", "0 9 * * *"), cronOfFCommand(model.ActionDisable, "", "0 17 * * *")
	kill, disabled := fsm.Kill{Scope: dev, Key: "f"}, putBooleanCommand("f", disabledServingOn)
	rolloutOfG := startRolloutOfFCommand(`"steps":[{"setWeight":10},{"hold":"1h"}]`).(fsm.StartRollout)
	rolloutOfG.Plan.Flag = "g"
	for name, c := range map[string]struct {
		commands []fsm.Command // the last is the write
		want     string
	}{
		"business hours": {[]fsm.Command{disabled, open, shut},
			"After each run at 17:00 UTC (every day): everyone gets `off` instead of `on`."},
		"deleting the opening": {[]fsm.Command{putBooleanCommand("f", enabledServingOn), open, shut, fsm.DropSchedule{Scope: dev, Flag: "f", ID: "s4"}},
			"When the schedule would have run at 09:00 UTC (every day): everyone gets `off` instead of `on`."},
		"a weekly value and a later enable": {[]fsm.Command{putBooleanCommand("f", `"default":{"variant":"off"}`), enableFInMarchCommand(),
			cronOfFCommand(model.ActionValue, "on", "0 9 * * 5")},
			"From 1 March, 05:00 UTC: everyone gets `on` instead of `off`."},
		"a rollout behind a scheduled prerequisite": {[]fsm.Command{disabled, enableFInMarchCommand(),
			putBooleanCommand("g", prerequisiteOnF+enabledServingOff), rolloutOfG},
			"From 1 March, 05:00 UTC: 10 % of all users get `on` (before: 0 %). " +
				"When the rollout completes: everyone gets `on` instead of `off`."},
		"a rollout that waits for an operator": {[]fsm.Command{putBooleanCommand("f", enabledServingOff),
			startRolloutOfFCommand(`"steps":[{"setWeight":10},{"hold":{}}]`)},
			"10 % of all users get `on` (before: 0 %). When the rollout completes: everyone gets `on` instead of `off`."},
		"a redundant schedule": {[]fsm.Command{disabled, shut}, None},
		"calendars that combine in many ways": {[]fsm.Command{disabled, open, shut, cronOfFCommand(model.ActionDisable, "", "0 18 13 * *")},
			partialTimeline},
		"a freeze that expires": {[]fsm.Command{putBooleanCommand("f", `"default":{"variant":"off"}`), enableFInMarchCommand(),
			fsm.Freeze{Scope: dev, Kind: model.FreezeWindow, Reason: "sale", For: model.Duration(march.Add(time.Hour).Sub(today).Milliseconds())},
			disabled}, "From 1 March, 06:00 UTC: everyone gets `on` instead of `off`."},
		"a freeze without an end": {[]fsm.Command{putBooleanCommand("f", `"default":{"variant":"off"}`), enableFInMarchCommand(),
			fsm.Freeze{Scope: dev, Kind: model.FreezeWindow, Reason: "sale"}, disabled},
			"From 1 March, 05:00 UTC, if the freeze has ended: everyone gets `on` instead of `off`."},
		"a killed flag is enabled": {[]fsm.Command{disabled, kill, fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}},
			"When the kill ends: everyone gets `on` instead of `off`."},
		"a killed flag becomes client-visible": {[]fsm.Command{disabled, kill, putBooleanCommand("f", `"clientVisible":true,`+disabledServingOn)},
			"When the kill ends: client tokens now get the flag."},
		"a kill with an edit": {[]fsm.Command{putBooleanCommand("f", enabledServingOff),
			fsm.Batch{Scope: dev, Commands: []fsm.Command{kill, putBooleanCommand("f", enabledServingOn)}}},
			"When the kill ends: everyone gets `on` instead of `off`."},
		"two kills": {[]fsm.Command{putBooleanCommand("f", enabledServingOn), putBooleanCommand("g", prerequisiteOnF+enabledServingOff),
			kill, fsm.Kill{Scope: dev, Key: "g"}, putBooleanCommand("g", prerequisiteOnF+enabledServingOn)},
			"When the kill of `f` ends, if the kill has ended: everyone gets `on` instead of `off`."},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(c.commands[:len(c.commands)-1]...)
			require.Equal(t, c.want, n.applyAndDescribe(c.commands[len(c.commands)-1]).Summary)
		})
	}
}

func TestDescribe_ScheduledRequests(t *testing.T) {
	setUp := func(t *testing.T) (n *node, id string) {
		n = newNode(t)
		n.mustApply(putBooleanCommand("f", disabledServingOn), putBooleanCommand("g", prerequisiteOnF+enabledServingOff),
			putBooleanCommand("other", disabledServingOn))
		id, err := n.scheduleRequest(march, putBooleanCommand("f", enabledServingOn))
		require.NoError(t, err)
		return n, id
	}
	t.Run("a request reveals an edit", func(t *testing.T) {
		n, _ := setUp(t)
		require.Equal(t, "From 1 March, 05:00 UTC: everyone gets `on` instead of `off`.",
			n.applyAndDescribe(putBooleanCommand("g", prerequisiteOnF+enabledServingOn)).Summary)
	})
	t.Run("an edit blocks a request", func(t *testing.T) {
		n, _ := setUp(t)
		want := "From 1 March, 05:00 UTC: everyone gets `off` instead of `on`. Change request `later` will not run."
		edit, before := putBooleanCommand("f", `"description":"text",`+disabledServingOn), n.devEnv()
		after, err := n.store.State().AfterCommands(before, model.Actor{Kind: "user", ID: "editor"}, []fsm.Command{edit})
		require.NoError(t, err)
		require.Equal(t, want, Describe(n.store.State(), fsm.EffectBetween(before, after), Options{Now: today}).Summary, "a preview")
		require.Equal(t, want, n.applyAndDescribe(edit).Summary)
	})
	t.Run("an unrelated edit", func(t *testing.T) {
		n, _ := setUp(t)
		require.Equal(t, None, n.applyAndDescribe(putBooleanCommand("other", `"description":"text",`+disabledServingOn)).Summary)
	})
	t.Run("the request's own effect begins at its time", func(t *testing.T) {
		n, id := setUp(t)
		state, env := n.store.State(), n.devEnv()
		after, err := state.AfterChange(env, id)
		require.NoError(t, err)
		request, _ := env.Change(id)
		require.Equal(t, "From 1 March, 05:00 UTC: everyone gets `on` instead of `off`.",
			Describe(state, fsm.EffectBetween(env, after), Options{Now: today, Request: request}).Summary)
		require.Equal(t, state.FullHash(), n.clone().store.State().FullHash(), "the fork leaves the state alone")
	})
}

func TestDescribe_CountsTheLostStepsOfARamp(t *testing.T) {
	servingOnTo := func(percent int) fsm.Command {
		return putBooleanCommand("f", fmt.Sprintf(`"enabled":true,"default":{"split":{"weights":[`+
			`{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}`, percent*1000, (100-percent)*1000))
	}
	n := newNode(t)
	n.mustApply(servingOnTo(2))
	for step := range 15 {
		_, err := n.scheduleRequest(march.AddDate(0, 0, step), servingOnTo(5*(step+1)))
		require.NoError(t, err)
	}
	e := n.applyAndDescribe(servingOnTo(1))
	require.Equal(t, "1 % of all users get `on` (before: 2 %). From 15 March, 05:00 UTC: 1 % of all users get `on` (before: 75 %). "+
		"15 change requests will not run: `later` and 14 more.", e.Summary)
	require.Len(t, e.StoppedRequests, 15)
}

func TestDescribe_RequestsThatInterfere(t *testing.T) {
	enableF, enableG := fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}, fsm.SetEnabled{Scope: dev, Key: "g", Enabled: true}
	editF := putBooleanCommand("f", `"description":"text",`+enabledServingOn)
	const stopped = "Flag `g`: From 1 March, 05:00 UTC: everyone gets `off` instead of `on`.\nChange request `later` will not run."
	setUpAt := func(t *testing.T, version int) (n *node, launch string) {
		n = newNodeAtVersion(t, version)
		n.requireOneApproval()
		n.mustApply(putBooleanCommand("f", enabledServingOn), putBooleanCommand("g", prerequisiteOnF+disabledServingOn))
		launch, err := n.scheduleRequest(march, enableG)
		require.NoError(t, err)
		return n, launch
	}
	setUp := func(t *testing.T) (*node, string) { return setUpAt(t, fsm.StateVersion) }
	ownEffect := func(n *node, at time.Time, command fsm.Command) string {
		id, err := n.scheduleRequest(at, command)
		require.NoError(n.t, err)
		state, env := n.store.State(), n.devEnv()
		after, err := state.AfterChange(env, id)
		require.NoError(n.t, err)
		request, _ := env.Change(id)
		return Describe(state, fsm.EffectBetween(env, after), Options{Now: today, Request: request}).Summary
	}
	t.Run("a committed edit resets a request", func(t *testing.T) {
		n, _ := setUp(t)
		require.Contains(t, n.applyAndDescribe(editF).Summary, stopped)
	})
	t.Run("a request resets a later one", func(t *testing.T) {
		n, launch := setUp(t)
		require.Contains(t, ownEffect(n, march.Add(-time.Hour), editF), stopped)
		user := &evaluator.Context{}
		forecast := collectForecast(t, n.store.State(), n.devEnv(), "g", user, today, march.Add(time.Hour))
		require.NotNil(t, forecast.Flags[0].Snapshot)
		require.Equal(t, "off", forecast.Flags[0].Snapshot.Evaluate("g", user).Variant)
		require.Contains(t, forecast.Assumptions, "Change request `"+launch+"` is not applied, because it is blocked.")
	})
	t.Run("an edit blocks a request that would reset one for its prerequisite", func(t *testing.T) {
		n, _ := setUp(t)
		_, err := n.scheduleRequest(march.Add(time.Hour), putBooleanCommand("f", enabledServingOff))
		require.NoError(t, err)
		e := n.applyAndDescribe(putBooleanCommand("g", `"description":"text",`+prerequisiteOnF+disabledServingOn))
		require.Contains(t, e.Summary, "Flag `f`: From 1 March, 06:00 UTC: everyone gets `off` instead of `on`.")
	})
	t.Run("a request is merged with an earlier one", func(t *testing.T) {
		n, _ := setUp(t)
		describeG := putBooleanCommand("g", `"description":"text",`+prerequisiteOnF+disabledServingOn)
		require.Equal(t, None, ownEffect(n, march.Add(time.Hour), describeG))
	})
	t.Run("a request of state version 6 will fail", func(t *testing.T) {
		n, _ := setUpAt(t, 6)
		require.Equal(t, "From 1 March, 06:00 UTC: everyone gets `off` instead of `on`. "+failsUnlessResolved,
			ownEffect(n, march.Add(time.Hour), putBooleanCommand("g", `"description":"text",`+prerequisiteOnF+disabledServingOn)))
		require.NotContains(t, ownEffect(n, march.Add(2*time.Hour), enableF), failsUnlessResolved)
	})
	t.Run("a request is cancelled", func(t *testing.T) {
		n, launch := setUp(t)
		e := Describe(n.store.State(), fsm.EffectBetween(n.devEnv(), n.devEnv()), Options{Now: today, Cancelled: launch})
		require.Contains(t, e.Summary, stopped)
	})
}

func TestDescribe_SaysMayBeyondTheLimit(t *testing.T) {
	n, levels := newNode(t), []model.Level{}
	for i := range 100 {
		levels = append(levels, model.Level{At: model.Instant(march.Add(time.Duration(i) * time.Hour).UnixMilli()), Weight: 1000 * i})
	}
	n.mustApply(
		putBooleanCommand("f", `"default":{"variant":"off"}`),
		putScheduleOfFCommand(model.Schedule{Variant: "on", Base: "off", Levels: levels}),
		putBooleanCommand("f", rulesField(proPlanRule)+`"default":{"variant":"off"}`),
	)
	require.Equal(t, None, n.describeLastWrite().Summary)
	write := n.devEnv().EffectAt(n.store.State().Index())
	require.Equal(t, partialTimeline,
		Describe(n.store.State(), write, Options{Now: today, Deadline: time.Unix(1, 0)}).Summary)
}

func TestDescribe_ScopedTokens(t *testing.T) {
	const payments, billing = `"owner":"payments",`, `"owner":"billing",`
	dependent := putBooleanCommand("g", payments+prerequisiteOnF+enabledServingOn)
	base := putBooleanCommand("f", billing+enabledServingOn)
	for name, c := range map[string]struct {
		commands []fsm.Command // the last is the write
		want     string
	}{
		"another owner": {[]fsm.Command{putBooleanCommand("f", payments+enabledServingOn), base},
			"Token `shop` (scope `owner:payments`) no longer gets the flag."},
		"a client-visible flag enters the scope": {[]fsm.Command{putBooleanCommand("f", `"clientVisible":true,`+enabledServingOn),
			putBooleanCommand("f", `"clientVisible":true,`+payments+enabledServingOn)},
			"Token `web` (scope `owner:payments`) now gets the flag. Token `shop` (scope `owner:payments`) now gets the flag."},
		"owners that no scope names":          {[]fsm.Command{putBooleanCommand("f", enabledServingOn), base}, None},
		"a dependent keeps the flag in scope": {[]fsm.Command{putBooleanCommand("f", payments+enabledServingOn), dependent, base}, None},
		"a prerequisite that is always met": {[]fsm.Command{base, dependent, putBooleanCommand("g", payments+enabledServingOn)},
			"Token `shop` (scope `owner:payments`) no longer gets flag `f`."},
		"another flag keeps the prerequisite": {[]fsm.Command{base, dependent, putBooleanCommand("h", payments+prerequisiteOnF+enabledServingOn),
			putBooleanCommand("g", payments+enabledServingOn)}, None},
		"the prerequisite of a disabled flag": {[]fsm.Command{base, putBooleanCommand("g", payments+disabledServingOn),
			putBooleanCommand("g", payments+prerequisiteOnF+disabledServingOn)}, "Token `shop` (scope `owner:payments`) now gets flag `f`."},
		"a kill": {[]fsm.Command{base, dependent, fsm.Kill{Scope: dev, Key: "g"}},
			"Everyone gets `off` instead of `on`. Token `shop` (scope `owner:payments`) no longer gets flag `f`."},
		"the prerequisite of a killed flag": {[]fsm.Command{base, dependent, fsm.Kill{Scope: dev, Key: "g"},
			putBooleanCommand("g", payments+enabledServingOn)},
			"When the kill ends: token `shop` (scope `owner:payments`) no longer gets flag `f`."},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(createTokenCommand("shop", model.TokenServer, "owner:payments"),
				createTokenCommand("web", model.TokenClient, "owner:payments"))
			n.mustApply(c.commands[:len(c.commands)-1]...)
			require.Equal(t, c.want, n.applyAndDescribe(c.commands[len(c.commands)-1]).Summary)
		})
	}
}

func TestOutlookOf_ListsUpcomingChanges(t *testing.T) {
	n := newNode(t)
	n.mustApply(
		putBooleanCommand("f", disabledServingOn),
		putBooleanCommand("g", prerequisiteOnF+rulesField(proPlanRule)+enabledServingOff),
		cronOfFCommand(model.ActionEnable, "", "0 9 * * *"),
		cronOfFCommand(model.ActionDisable, "", "0 17 * * *"),
	)
	describe := func(key string) string {
		o := OutlookOf(n.store.State(), n.devEnv(), key, today)
		require.True(t, o.Complete)
		lines := []string{o.Serves}
		for _, u := range o.Upcoming {
			when := choose(u.At.IsZero(), u.Condition, u.At.UTC().Format("Jan 2 15:04"))
			lines = append(lines, fmt.Sprintf("%s, %s%s: %s", when, u.Cause, ofFlag(u.CauseFlag, key), u.Serves))
		}
		return strings.Join(lines, "\n")
	}
	require.Equal(t, "Everyone gets `off`.\n"+
		"Jan 16 09:00, schedule/s5 of `f`: Users whose `plan` is `pro` get `on`. Users who match no rule get `off`.\n"+
		"Jan 16 17:00, schedule/s6 of `f`: Everyone gets `off`.", describe("g"))
	n.mustApply(putBooleanCommand("f", enabledServingOn), fsm.Kill{Scope: dev, Key: "f"})
	require.Equal(t, "Everyone gets `off`.\nif the kill has ended, kill: Everyone gets `on`.\n"+
		"if the kill has ended, and not before 15 January, 17:00 UTC, schedule/s6: Everyone gets `off`.\n"+
		"if the kill has ended, and not before 16 January, 09:00 UTC, schedule/s5: Everyone gets `on`.", describe("f"))
}

func TestForecastAt_NamesTheDecidingChange(t *testing.T) {
	n := newNode(t)
	n.mustApply(putBooleanCommand("f", disabledServingOn),
		cronOfFCommand(model.ActionEnable, "", "0 9 * * 1-5"), cronOfFCommand(model.ActionDisable, "", "0 17 * * *"))
	friday := time.Date(2040, time.March, 2, 0, 0, 0, 0, time.UTC)
	for hours, want := range map[int]string{9: "on schedule/s4 Fri 09:00", 16: "on schedule/s4 Fri 09:00", 18: "off schedule/s5 Fri 17:00"} {
		user := &evaluator.Context{}
		f := collectForecast(t, n.store.State(), n.devEnv(), "f", user, today, friday.Add(time.Duration(hours)*time.Hour)).Flags[0]
		require.Equal(t, want, f.Snapshot.Evaluate("f", user).Variant+" "+f.DecidedBy.Cause+" "+f.DecidedBy.At.UTC().Format("Mon 15:04"))
	}
	n.mustApply(fsm.KillRollouts{Scope: dev}, fsm.Kill{Scope: dev, Key: "f"})
	forecast := collectForecast(t, n.store.State(), n.devEnv(), "f", &evaluator.Context{}, today, friday)
	require.Nil(t, forecast.Flags[0].DecidedBy)
	require.ElementsMatch(t, []string{"Nothing else is written.", "Flag `f` stays killed.", "Schedule `s4` stays held.",
		"Schedule `s5` stays held."}, forecast.Assumptions)
}
