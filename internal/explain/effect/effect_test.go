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

const (
	enabledServingOn, enabledServingOff = `"enabled":true,"default":{"variant":"on"}`, `"enabled":true,"default":{"variant":"off"}`
	disabledServingOn                   = `"default":{"variant":"on"}`
	proPlanRule                         = `{"id":"pro","if":[{"attribute":"plan","operator":"in","values":["pro"]}],"then":{"variant":"on"}}`
	adultsRule                          = `{"id":"adults","if":[{"attribute":"age","operator":"gte","values":[18]}],"then":{"variant":"off"}}`
	betaSegmentRule                     = `{"id":"beta","if":[{"operator":"segment","values":["beta"]}],"then":{"variant":"on"}}`
	prerequisiteOnF                     = `"prerequisites":[{"flag":"f","variants":["on"]}],`
	marchInstant                        = "2030-03-01T05:00:00.000Z"
)

func rulesField(list ...string) string { return `"rules":[` + strings.Join(list, ",") + `],` }

// coercedRule returns a rule as the web UI writes it for an attribute of unknown type.
func coercedRule(attribute, value string) string {
	return fmt.Sprintf(`{"id":"%s-%s","if":[{"attribute":%[1]q,"operator":"in","values":[%[2]q],"coerce":true}],"then":{"variant":"on"}}`,
		attribute, value)
}

func targetingKeyRule(keys string) string {
	return `{"id":"listed","if":[{"attribute":"targetingKey","operator":"in","values":[` + keys + `]}],"then":{"variant":"on"}}`
}

func splitJSON(percent int, fields string) string {
	return fmt.Sprintf(`{"split":{%s"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}`,
		fields, percent*1000, (100-percent)*1000)
}

func enabledWithSplit(percent int) string {
	return `"enabled":true,"default":` + splitJSON(percent, "")
}

func putScheduleOfFCommand(s model.Schedule) fsm.Command {
	s.Flag = "f"
	return fsm.PutSchedule{Scope: dev, Schedule: &s}
}

func startRolloutOfFCommand(fields string) fsm.Command {
	p := &model.Plan{}
	if err := evaluator.Decode([]byte(`{"name":"p","flag":"f","target":{"variant":"on"},"analysis":"none",`+fields+`}`), p); err != nil {
		panic(err)
	}
	return fsm.StartRollout{Scope: dev, Plan: p}
}

func TestDescribe_Sentences(t *testing.T) {
	kill := fsm.Kill{Scope: dev, Key: "f"}
	add := func(keys ...string) fsm.Command { return fsm.EditMembers{Scope: dev, Key: "beta", Add: keys} }
	var many []string
	for i := range 2000 {
		many = append(many, fmt.Sprint("user-", i))
	}
	rings := startRolloutOfFCommand(
		`"strategy":"rings","rings":[{"name":"staff","segments":["beta"]}],"steps":[{"hold":"1h"},{"setRing":"staff"},{"hold":"1h"}]`)
	var six []string
	for _, attribute := range strings.Fields("a b c d e f") {
		six = append(six, coercedRule(attribute, "1"))
	}
	// The last command of each case is the write.
	for want, commands := range map[string][]fsm.Command{
		turnsOn: {
			putBooleanCommand("f", disabledServingOn),
			putBooleanCommand("f", rulesField(targetingKeyRule(`"acme-corp"`))+enabledServingOn)},
		"The user whose `targetingKey` is `acme-corp` gets `on` instead of `off`.": {
			putBooleanCommand("f", rulesField(targetingKeyRule(`"a"`))+enabledServingOff),
			putBooleanCommand("f", rulesField(targetingKeyRule(`"a","acme-corp"`))+enabledServingOff)},
		"Users whose `targetingKey` is `a` or `b` get `on` instead of `off`.": {
			putBooleanCommand("f", enabledServingOff), putBooleanCommand("f", rulesField(targetingKeyRule(`"a","b"`))+enabledServingOff)},
		"The user whose `targetingKey` is `b` gets `off` instead of `on`.": {
			putBooleanCommand("f", rulesField(targetingKeyRule(`"a","b"`))+enabledServingOff),
			putBooleanCommand("f", rulesField(targetingKeyRule(`"a"`))+enabledServingOff)},
		"The user whose `targetingKey` is `b` gets `on` instead of `off`, unless `age` is at least `18`.": {
			putBooleanCommand("f", rulesField(adultsRule, targetingKeyRule(`"a"`))+enabledServingOff),
			putBooleanCommand("f", rulesField(adultsRule, targetingKeyRule(`"a","b"`))+enabledServingOff)},
		"95 % of users who match no rule get `on` (before: 10 %).": {
			putBooleanCommand("f", rulesField(proPlanRule)+enabledWithSplit(10)),
			putBooleanCommand("f", rulesField(proPlanRule)+enabledWithSplit(95))},
		"Users who match no rule get `off` (before: 5 % `on`).": {
			putBooleanCommand("f", rulesField(proPlanRule)+enabledWithSplit(5)),
			putBooleanCommand("f", rulesField(proPlanRule)+enabledServingOff)},
		"10 % of all users get `on` (before: 95 %).": {
			putBooleanCommand("f", enabledWithSplit(95)), putBooleanCommand("f", enabledWithSplit(10))},
		"90 % of all users get `on`, assigned by `account` (before: 100 %).": {
			putBooleanCommand("f", enabledServingOn), putBooleanCommand("f", `"enabled":true,"default":`+splitJSON(90, `"by":"account",`))},
		"90 % of all users get `on`, assigned by `account` (before: 90 %); users are assigned anew.": {
			putBooleanCommand("f", enabledWithSplit(90)),
			putBooleanCommand("f", `"enabled":true,"default":`+splitJSON(90, `"by":"account",`))},
		"Users who have no `targetingKey` get `on` instead of the caller's default.": {
			putBooleanCommand("f", enabledWithSplit(100)), putBooleanCommand("f", enabledServingOn),
		},
		"From 1 March, 05:00 UTC: everyone gets `off` instead of `on`.": {
			putBooleanCommand("f", enabledServingOn),
			putScheduleOfFCommand(model.Schedule{Action: model.ActionValue, Variant: "on", Start: "2030-02-01T00:00:00.000Z"}),
			putScheduleOfFCommand(model.Schedule{Action: model.ActionValue, Variant: "off", Start: marchInstant, Permanent: true})},
		"90 % of users whose `plan` is `pro` get `on`, assigned by `org` (before: 100 %).": {
			putBooleanCommand("f", rulesField(proPlanRule)+enabledServingOff),
			putBooleanCommand("f",
				rulesField(strings.Replace(proPlanRule, `{"variant":"on"}`, splitJSON(90, `"by":"org",`), 1))+enabledServingOff)},
		"50 % of all users get `on` (before: 50 %); users are assigned anew.": {
			putBooleanCommand("f", enabledWithSplit(50)),
			putBooleanCommand("f", `"enabled":true,"default":`+splitJSON(50, `"salt":"other",`))},
		"Users whose `plan` is `pro` get `on` instead of `off`.": {
			putBooleanCommand("f", rulesField(proPlanRule)+`"default":{"variant":"off"}`),
			fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}},
		"Users whose `a` is `1` get `on` instead of `off`. Users whose `b` is `1` get `on` instead of `off`.": {
			putBooleanCommand("f", enabledServingOff), putBooleanCommand("f", rulesField(six[:2]...)+enabledServingOff)},
		"Users whose `a` is `1` get `on` instead of `off`. " +
			"Users whose `b` is `1` get `on` instead of `off`, unless `age` is at least `18`.": {
			putBooleanCommand("f", rulesField(adultsRule)+enabledServingOff),
			putBooleanCommand("f", rulesField(six[0], adultsRule, six[1])+enabledServingOff)},
		"Users whose `a` is `1` get `off` instead of `on`, unless `plan` is `pro`. " +
			"Users whose `b` is `1` get `off` instead of `on`, unless `plan` is `pro`. " +
			"Users whose `c` is `1` get `off` instead of `on`, unless `plan` is `pro`. " +
			"Users whose `d` is `1` get `off` instead of `on`, unless `plan` is `pro`. " +
			"Users whose `e` is `1` get `off` instead of `on`, unless `plan` is `pro`. " +
			"Users whose `f` is `1` get `off` instead of `on`, unless `plan` is `pro`.": {
			putBooleanCommand("f", rulesField(strings.Join(six, ","), proPlanRule)+enabledServingOff),
			putBooleanCommand("f", rulesField(proPlanRule)+enabledServingOff)},
		"Users whose `mail` ends with `@a` or `@b` (ignoring case) and `plan` is not `free` get `on` instead of `off`.": {
			putBooleanCommand("f", enabledServingOff),
			putBooleanCommand("f",
				rulesField(`{"id":"r","if":[{"attribute":"mail","operator":"ends-with","values":["@a","@b"],"ignoreCase":true},
				{"attribute":"plan","operator":"in","values":["free"],"negate":true}],"then":{"variant":"on"}}`)+enabledServingOff)},
		"Users whose `age is at least 18 (or is missing)` get `off` instead of `on`.": {
			putBooleanCommand("f", enabledServingOn),
			putBooleanCommand("f", rulesField(strings.Replace(adultsRule, `[18]`, `[18],"ifMissing":true`, 1))+enabledServingOn)},
		"10 % of users whose `age` is at least `18` get `on` (before: 0 %), unless `plan` is `pro` (those users get `on`).": {
			putBooleanCommand("f", rulesField(adultsRule, proPlanRule)+enabledWithSplit(10)),
			putBooleanCommand("f", rulesField(proPlanRule)+enabledWithSplit(10))},
		"Users whose `age` is at least `18` but less than `21` get `on` instead of `off`.": {
			putBooleanCommand("f", rulesField(adultsRule)+enabledServingOn),
			putBooleanCommand("f", rulesField(strings.Replace(adultsRule, "18", "21", 1))+enabledServingOn)},
		"Users whose `plan` is `pro` get `on`.": {
			putBooleanCommand("f", rulesField(adultsRule, proPlanRule)+enabledServingOff),
			putBooleanCommand("f", rulesField(proPlanRule, adultsRule)+enabledServingOff)},
		"Everyone gets `off`.": {
			putBooleanCommand("f", rulesField(proPlanRule)+enabledServingOff), kill},
		"Everyone gets `60` instead of `30`.": {
			putFlagCommand(`{"key":"f","kind":"config","type":"number","value":30}`),
			putFlagCommand(`{"key":"f","kind":"config","type":"number","value":60}`)},
		"Everyone gets `a` (`2`) instead of `a` (`1`).": {
			putFlagCommand(`{"key":"f","type":"number","variants":[{"key":"a","value":1}],"enabled":true,"default":{"variant":"a"}}`),
			putFlagCommand(`{"key":"f","type":"number","variants":[{"key":"a","value":2}],"enabled":true,"default":{"variant":"a"}}`)},
		"New flag, disabled: everyone gets `off`.": {putBooleanCommand("f", disabledServingOn)},
		"New flag: everyone gets `off`.":           {putBooleanCommand("f", enabledServingOff)},
		"New flag: everyone gets `30`.": {
			putFlagCommand(`{"key":"f","kind":"config","type":"number","value":30}`)},
		"New flag: users whose `plan` is `pro` get `on`. Users who match no rule get `off`.": {
			putBooleanCommand("f", rulesField(proPlanRule)+enabledServingOff),
		},
		"New flag: everyone gets `on`; users without `account` get `off`.": {
			putBooleanCommand("f", `"enabled":true,"default":{"split":{"by":"account","missing":"off","weights":[{"variant":"on","weight":100000}]}}`)},
		"New flag: 10 % of all users get `on`, assigned by `account`; users without `account` get `on`.": {
			putBooleanCommand("f", `"enabled":true,"default":{"split":{"by":"account","missing":"on",`+
				`"weights":[{"variant":"on","weight":10000},{"variant":"off","weight":90000}]}}`)},
		"New flag: 10 % of all users get `on`, assigned by `account`.": {
			putBooleanCommand("f", `"enabled":true,"default":{"split":{"by":"account","missing":"off",`+
				`"weights":[{"variant":"on","weight":10000},{"variant":"off","weight":90000}]}}`)},
		"New flag: 10 % of all users get `on`.": {
			putBooleanCommand("f", enabledWithSplit(10))},
		"Everyone gets the caller's default.": {putBooleanCommand("f", enabledServingOn), fsm.DeleteFlag{Scope: dev, Key: "f"}},
		"Client tokens now get the flag.": {putBooleanCommand("f", enabledServingOn),
			putBooleanCommand("f", `"clientVisible":true,`+enabledServingOn)},
		None: {
			putBooleanCommand("f", enabledServingOn), putBooleanCommand("g", prerequisiteOnF+enabledServingOn),
			putBooleanCommand("f", `"description":"text",`+enabledServingOn),
		},
		"The user whose `targetingKey` is `a\\u0060\\u000a<b>` gets `on` instead of `off`.": {putBooleanCommand("f", enabledServingOff),
			putBooleanCommand("f", rulesField(targetingKeyRule("\"a`\\n<b>\""))+enabledServingOff)},

		"Flag `f`: The user whose `targetingKey` is `acme-corp` gets `on` instead of `off`.": {
			putSegmentCommand(`{"key":"beta"}`), putBooleanCommand("f", rulesField(betaSegmentRule)+enabledServingOff), add("acme-corp")},
		"Flag `f`: The user whose `targetingKey` is `last` gets `on` instead of `off`.": {
			putSegmentCommand(`{"key":"beta"}`), add(many...), putBooleanCommand("f", rulesField(betaSegmentRule)+enabledServingOff),
			add("first"), add("last")},
		"Flag `f`: Users whose `account` is `7` get `on` instead of `off`.": {
			putSegmentCommand(`{"key":"beta","by":"account","include":["1"]}`),
			putBooleanCommand("f", rulesField(betaSegmentRule)+enabledServingOff), add("7")},
		"Flag `f`: Everyone gets `on` instead of `off`.\nAlso affects `g`, which requires `f`.": {
			putBooleanCommand("f", enabledServingOff), putBooleanCommand("g", prerequisiteOnF+enabledServingOn),
			putBooleanCommand("f", enabledServingOn)},

		"From 1 March, 06:00 +01:00: everyone gets `on` instead of `off`.": {
			putBooleanCommand("f", disabledServingOn),
			putScheduleOfFCommand(model.Schedule{Action: model.ActionEnable, Start: marchInstant, Zone: "Europe/Berlin"})},
		"From 1 March, 05:00 UTC until 2 March 2031, 05:00 UTC: everyone gets `off` instead of `on`.": {
			putBooleanCommand("f", enabledServingOn),
			putScheduleOfFCommand(model.Schedule{Action: model.ActionDisable, Start: marchInstant, End: "2031-03-02T05:00:00.000Z"})},
		"After each run at 06:00 UTC (every day): everyone gets `off` instead of `on`.": {
			putBooleanCommand("f", enabledServingOn), putScheduleOfFCommand(model.Schedule{Action: model.ActionDisable, Cron: "0 6 * * *"})},
		"From 2 March, 05:00 UTC: everyone gets `off` instead of `on`.": {
			putBooleanCommand("f", disabledServingOn), putScheduleOfFCommand(model.Schedule{Action: model.ActionEnable, Start: marchDay(2)}),
			fsm.DropSchedule{Scope: dev, Flag: "f", ID: "s4"}},
		"When the kill ends: everyone gets `on` instead of `off`.": {putBooleanCommand("f", enabledServingOff),
			kill, putBooleanCommand("f", enabledServingOn)},
		"When the kill of `f` ends: everyone gets `on` instead of `off`.": {
			putBooleanCommand("f", enabledServingOn), putBooleanCommand("g", prerequisiteOnF+enabledServingOff),
			kill, putBooleanCommand("g", prerequisiteOnF+enabledServingOn)},
		"1 % of all users get `on` (before: 0 %). When the rollout completes: everyone gets `on` instead of `off`.": {
			putBooleanCommand("f", enabledServingOff), startRolloutOfFCommand(`"steps":[{"setWeight":1},{"hold":"1h"}]`)},
		"Flag `f`: Once the rollout has added ring `staff`: the user whose `targetingKey` is `b` gets `on` instead of `off`.": {
			putSegmentCommand(`{"key":"beta","include":["a"]}`), putBooleanCommand("f", enabledServingOff), rings, add("b")},
	} {
		n := newNode(t)
		n.mustApply(commands[:len(commands)-1]...)
		if got := n.applyAndDescribe(commands[len(commands)-1]).Summary; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestDescribe_LargeWriteIsSummarized(t *testing.T) {
	batch := func(count int, fields string) fsm.Batch {
		b := fsm.Batch{Scope: dev}
		for i := range count {
			b.Commands = append(b.Commands, putBooleanCommand(fmt.Sprintf("flag-%04d", i), fields))
		}
		return b
	}
	n := newNode(t)
	n.mustApply(batch(maxExamined+1, enabledServingOff))
	e := n.applyAndDescribe(batch(200, enabledServingOn))
	require.Len(t, e.Flags, maxListed)
	require.True(t, strings.HasSuffix(e.Summary,
		"Flag `flag-0002`: Everyone gets `on` instead of `off`.\nResults change for 197 more flags.\n"+
			"The effect is partial: only 100 flags have rows."), e.Summary)

	n.mustApply(batch(maxExamined+1, `"description":"text",`+disabledServingOn))
	e = Describe(n.store.State(), n.devEnv().EffectAt(n.store.State().Index()),
		Options{Limit: 2 * maxExamined}) // the highest limit applies
	require.False(t, e.Complete)
	require.Contains(t, e.Summary, partialFlags)
}

func TestDescribe_HidesFlagsFromTheReader(t *testing.T) {
	n := newNode(t)
	n.mustApply(putBooleanCommand("f", `"owner":"search",`+enabledServingOff), putBooleanCommand("secret",
		`"owner":"payments",`+prerequisiteOnF+enabledServingOn), putBooleanCommand("f", `"owner":"search",`+enabledServingOn))
	e := Describe(n.store.State(), n.devEnv().EffectAt(n.store.State().Index()), Options{
		Visible: func(f fsm.AffectedFlag) bool { return f.Owners[0] == "search" },
	})
	require.Equal(t, turnsOn, e.Summary)
	require.Equal(t, []string{"changed"}, e.Flags[0].Events)
}

// Before state version 6, the ring of a rollout can name a segment that depends on the rollout's flag.
func TestDescribe_RingThatDependsOnItsOwnFlag(t *testing.T) {
	n := newNodeAtVersion(t, 5)
	n.mustApply(putBooleanCommand("f", enabledServingOff),
		putSegmentCommand(`{"key":"beta","include":["a"],"rules":[{"if":[{"operator":"prerequisite","attribute":"f","values":["on"]}]}]}`))
	e := n.applyAndDescribe(startRolloutOfFCommand(
		`"strategy":"rings","rings":[{"name":"staff","segments":["beta"]}],"steps":[{"setRing":"staff"},{"hold":"1h"}]`))
	require.Equal(t, 1, e.Count, e.Summary)
	require.Contains(t, e.Summary, "When the rollout completes: everyone gets `on` instead of `off`.")
}

func TestDescribe_StopsAtTheDeadline(t *testing.T) {
	n := newNode(t)
	n.mustApply(nestedSegmentsBatch(30, maxListed+1, "first"), nestedSegmentsBatch(30, 0, "second"))
	write := n.devEnv().EffectAt(n.store.State().Index())
	late := Describe(n.store.State(), write, Options{Deadline: time.Unix(1, 0)})
	require.Equal(t, maxListed, late.Count)
	require.Contains(t, late.Summary, partialFlags)
	require.Len(t, late.Flags[0].Through, 20)
	require.Equal(t, maxListed+1, Describe(n.store.State(), write, Options{Deadline: time.Now().Add(time.Hour)}).Count)
}
