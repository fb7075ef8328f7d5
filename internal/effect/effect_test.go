package effect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const (
	on, off  = `"enabled":true,"default":{"variant":"on"}`, `"enabled":true,"default":{"variant":"off"}`
	disabled = `"default":{"variant":"on"}`
	pro      = `{"id":"pro","if":[{"attribute":"plan","operator":"in","values":["pro"]}],"then":{"variant":"on"}}`
	adults   = `{"id":"adults","if":[{"attribute":"age","operator":"gte","values":[18]}],"then":{"variant":"off"}}`
	inBeta   = `{"id":"beta","if":[{"operator":"segment","values":["beta"]}],"then":{"variant":"on"}}`
	needsF   = `"prerequisites":[{"flag":"f","variants":["on"]}],`
	march    = "2030-03-01T05:00:00.000Z"
)

func rules(list ...string) string { return `"rules":[` + strings.Join(list, ",") + `],` }

// typed returns a rule as the web UI writes it for an attribute of unknown type.
func typed(attribute, value string) string {
	return fmt.Sprintf(`{"id":"%s-%s","if":[{"attribute":%[1]q,"operator":"in","values":[%[2]q],"coerce":true}],"then":{"variant":"on"}}`, attribute, value)
}

func listed(keys string) string {
	return `{"id":"listed","if":[{"attribute":"targetingKey","operator":"in","values":[` + keys + `]}],"then":{"variant":"on"}}`
}

func split(percent int, fields string) string {
	return fmt.Sprintf(`{"split":{%s"weights":[{"variant":"on","weight":%d},{"variant":"off","weight":%d}]}}`, fields, percent*1000, (100-percent)*1000)
}

func splitDefault(percent int) string { return `"enabled":true,"default":` + split(percent, "") }

func schedule(s model.Schedule) fsm.Command {
	s.Flag = "f"
	return fsm.PutSchedule{Scope: dev, Schedule: &s}
}

func rollout(fields string) fsm.Command {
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
	rings := rollout(`"strategy":"rings","rings":[{"name":"staff","segments":["beta"]}],"steps":[{"hold":"1h"},{"setRing":"staff"},{"hold":"1h"}]`)
	var six []string
	for _, attribute := range strings.Fields("a b c d e f") {
		six = append(six, typed(attribute, "1"))
	}
	// The last command of each case is the write.
	for want, commands := range map[string][]fsm.Command{
		"Before: `off` for everyone. After: `on` for everyone.": {
			flag("f", disabled), flag("f", rules(listed(`"acme-corp"`))+on)},
		"`acme-corp` gets `on`. No other user is affected.": {
			flag("f", rules(listed(`"a"`))+off), flag("f", rules(listed(`"a","acme-corp"`))+off)},
		"`a` and `b` get `on`. No other user is affected.": {
			flag("f", off), flag("f", rules(listed(`"a","b"`))+off)},
		"`b` gets `off`. No other user is affected.": {
			flag("f", rules(listed(`"a","b"`))+off), flag("f", rules(listed(`"a"`))+off)},
		"`b` gets `on`, unless an earlier rule applies. No other user is affected.": {
			flag("f", rules(adults, listed(`"a"`))+off), flag("f", rules(adults, listed(`"a","b"`))+off)},
		"Users who match no rule: `on` from 10 % to 95 %.": {
			flag("f", rules(pro)+splitDefault(10)), flag("f", rules(pro)+splitDefault(95))},
		"All users: `on` from 95 % to 10 %.": {
			flag("f", splitDefault(95)), flag("f", splitDefault(10))},
		"All users: `on` from 100 % to 90 %; those without `account` get the caller's default.": {
			flag("f", on), flag("f", `"enabled":true,"default":`+split(90, `"by":"account",`))},
		"All users: users are assigned anew; those without `account` get the caller's default.": {
			flag("f", splitDefault(90)), flag("f", `"enabled":true,"default":`+split(90, `"by":"account",`))},
		"Before: `on` for 100 % of the users with `targetingKey`. After: `on` for everyone.": {flag("f", splitDefault(100)), flag("f", on)},
		"Nothing changes now. From 1 March, 05:00 UTC, without schedule `s4`: `off` for everyone.": {
			flag("f", on), schedule(model.Schedule{Action: model.ActionValue, Variant: "on", Start: "2030-02-01T00:00:00.000Z"}),
			schedule(model.Schedule{Action: model.ActionValue, Variant: "off", Start: march, Land: true})},
		"Users whose `plan` is `pro`: `on` from 100 % to 90 %; those without `org` get `off`. No other user is affected.": {
			flag("f", rules(pro)+off), flag("f", rules(strings.Replace(pro, `{"variant":"on"}`, split(90, `"by":"org",`), 1))+off)},
		"All users: users are assigned anew.": {
			flag("f", splitDefault(50)), flag("f", `"enabled":true,"default":`+split(50, `"salt":"other",`))},
		"Users whose `plan` is `pro` get `on` instead of `off`. No other user is affected.": {
			flag("f", rules(pro)+`"default":{"variant":"off"}`), fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}},
		"Users whose `a` is `1`, or whose `b` is `1` get `on` instead of `off`. No other user is affected.": {
			flag("f", off), flag("f", rules(six[:2]...)+off)},
		"Users whose `a` is `1`, or whose `b` is `1` get `on` instead of `off`, unless an earlier rule applies. No other user is affected.": {
			flag("f", rules(adults)+off), flag("f", rules(six[0], adults, six[1])+off)},
		"Users whose `a` is `1`, or whose `b` is `1`, or whose `c` is `1`, or whose `d` is `1`, or who matched one of 2 more rules get `off` instead of `on`, unless another rule applies. No other user is affected.": {
			flag("f", rules(strings.Join(six, ","), pro)+off), flag("f", rules(pro)+off)},
		"Users whose `mail` ends with `@a` or `@b` (ignoring case) and whose `plan` is not `free` get `on` instead of `off`. No other user is affected.": {
			flag("f", off), flag("f", rules(`{"id":"r","if":[{"attribute":"mail","operator":"ends-with","values":["@a","@b"],"ignoreCase":true},
				{"attribute":"plan","operator":"in","values":["free"],"negate":true}],"then":{"variant":"on"}}`)+off)},
		"Users who match rule `adults` get `off` instead of `on`. No other user is affected.": {
			flag("f", on), flag("f", rules(strings.Replace(adults, `[18]`, `[18],"ifMissing":true`, 1))+on)},
		"Users whose `age` is at least `18` get `on` or `off`. No other user is affected.": {
			flag("f", rules(adults, pro)+splitDefault(10)), flag("f", rules(pro)+splitDefault(10))},
		"Users who now match rule `adults` get `off` instead of `on`. Users who no longer match rule `adults` get `on` instead of `off`. No other user is affected.": {
			flag("f", rules(adults)+on), flag("f", rules(strings.Replace(adults, "18", "21", 1))+on)},
		"Users whose `plan` is `pro` get `on`. No other user is affected.": {
			flag("f", rules(adults, pro)+off), flag("f", rules(pro, adults)+off)},
		"Before: `on` or `off`, depending on the user. After: `off` for everyone.": {
			flag("f", rules(pro)+off), kill},
		"Before: `30` for everyone. After: `60` for everyone.": {
			anyFlag(`{"key":"f","kind":"config","type":"number","value":30}`), anyFlag(`{"key":"f","kind":"config","type":"number","value":60}`)},
		"Before: `a` (`1`) for everyone. After: `a` (`2`) for everyone.": {
			anyFlag(`{"key":"f","type":"number","variants":[{"key":"a","value":1}],"enabled":true,"default":{"variant":"a"}}`),
			anyFlag(`{"key":"f","type":"number","variants":[{"key":"a","value":2}],"enabled":true,"default":{"variant":"a"}}`)},
		"New flag, disabled: everyone gets `off`.": {flag("f", disabled)},
		"New flag: everyone gets `off`.":           {flag("f", off)},
		"New flag: everyone gets `30`.": {
			anyFlag(`{"key":"f","kind":"config","type":"number","value":30}`)},
		"New flag. Users whose `plan` is `pro` get `on`. Users who match no rule get `off`.": {flag("f", rules(pro)+off)},
		"New flag. All users: `on` for 10 % and `off` for 90 %; those without `targetingKey` get the caller's default.": {
			flag("f", splitDefault(10))},
		"After: the caller's default for everyone.": {flag("f", on), fsm.DeleteFlag{Scope: dev, Key: "f"}},
		"Client tokens now get the flag.":           {flag("f", on), flag("f", `"clientVisible":true,`+on)},
		None:                                        {flag("f", on), flag("g", needsF+on), flag("f", `"description":"text",`+on)},
		"`a\\u0060\\u000a<b>` gets `on`. No other user is affected.": {flag("f", off), flag("f", rules(listed("\"a`\\n<b>\""))+off)},

		"Flag `f`, through segment `beta`: `acme-corp` gets `on`. No other user is affected.": {
			segment(`{"key":"beta"}`), flag("f", rules(inBeta)+off), add("acme-corp")},
		"Flag `f`, through segment `beta`: `last` gets `on`. No other user is affected.": {
			segment(`{"key":"beta"}`), add(many...), flag("f", rules(inBeta)+off), add("first"), add("last")},
		"Flag `f`, through segment `beta`: Users whose `account` is `7` get `on`. No other user is affected.": {
			segment(`{"key":"beta","by":"account","include":["1"]}`), flag("f", rules(inBeta)+off), add("7")},
		"Flag `f`: Before: `off` for everyone. After: `on` for everyone. Flag `g`, through flag `f`: Before: `off` for everyone. After: `on` for everyone.": {
			flag("f", off), flag("g", needsF+on), flag("f", on)},

		"Nothing changes now. From 1 March, 06:00 +01:00: `on` for everyone.": {
			flag("f", disabled), schedule(model.Schedule{Action: model.ActionEnable, Start: march, Zone: "Europe/Berlin"})},
		"Nothing changes now. From 1 March, 05:00 UTC: `off` for everyone. From 2 March 2031, 05:00 UTC: `on` for everyone.": {
			flag("f", on), schedule(model.Schedule{Action: model.ActionDisable, Start: march, End: "2031-03-02T05:00:00.000Z"})},
		"Nothing changes now. After each run at `0 6 * * *`: `off` for everyone.": {
			flag("f", on), schedule(model.Schedule{Action: model.ActionDisable, Cron: "0 6 * * *"})},
		"Nothing changes now. The schedule does not act on 1 March, 05:00 UTC.": {
			flag("f", disabled), schedule(model.Schedule{Action: model.ActionEnable, Start: march}), fsm.DropSchedule{Scope: dev, Flag: "f", ID: "s4"}},
		"Nothing changes now. When the kill ends: `on` for everyone.": {flag("f", off), kill, flag("f", on)},
		"Nothing changes now. When the kill of `f` ends: `on` for everyone.": {
			flag("f", on), flag("g", needsF+off), kill, flag("g", needsF+on)},
		"All users: `on` from 0 % to 1 %. When the rollout completes: `on` for everyone.": {
			flag("f", off), rollout(`"steps":[{"setWeight":1},{"hold":"1h"}]`)},
		"Flag `f`, through segment `beta`: Nothing changes now. Once the rollout has added its rings: `b` gets `on`.": {
			segment(`{"key":"beta","include":["a"]}`), flag("f", off), rings, add("b")},
	} {
		n := newNode(t)
		n.do(commands[:len(commands)-1]...)
		if got := n.effectOf(commands[len(commands)-1]).Summary; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestDescribe_LargeWriteIsSummarized(t *testing.T) {
	batch := func(count int, fields string) fsm.Batch {
		b := fsm.Batch{Scope: dev}
		for i := range count {
			b.Commands = append(b.Commands, flag(fmt.Sprintf("flag-%04d", i), fields))
		}
		return b
	}
	n := newNode(t)
	n.do(batch(maxExamined+1, off))
	e := n.effectOf(batch(200, on))
	require.Len(t, e.Flags, maxListed)
	require.True(t, strings.HasSuffix(e.Summary, "Flag `flag-0002`: Before: `off` for everyone. After: `on` for everyone. Results change for 197 more flags."), e.Summary)

	e = n.effectOf(batch(maxExamined+1, `"description":"text",`+disabled))
	require.False(t, e.Complete)
	require.Contains(t, e.Summary, "Further flags may be affected")
}

func TestDescribe_HidesFlagsFromTheReader(t *testing.T) {
	n := newNode(t)
	n.do(flag("f", `"owner":"search",`+off), flag("secret", `"owner":"payments",`+needsF+on), flag("f", `"owner":"search",`+on))
	e := Describe(n.env().EffectAt(n.store.State().Index()), Options{Visible: func(f fsm.AffectedFlag) bool { return f.Owners[0] == "search" }})
	require.Equal(t, "Before: `off` for everyone. After: `on` for everyone.", e.Summary)
	require.Equal(t, []string{"changed"}, e.Flags[0].Events)
}

// References of definitions have no cycles, but the ring of a rollout can name a segment that depends on the rollout's flag.
func TestDescribe_RingThatDependsOnItsOwnFlag(t *testing.T) {
	n := newNode(t)
	n.do(flag("f", off), segment(`{"key":"beta","include":["a"],"rules":[{"if":[{"operator":"prerequisite","attribute":"f","values":["on"]}]}]}`))
	e := n.effectOf(rollout(`"strategy":"rings","rings":[{"name":"staff","segments":["beta"]}],"steps":[{"setRing":"staff"},{"hold":"1h"}]`))
	require.Equal(t, 1, e.Count, e.Summary)
	require.Contains(t, e.Summary, "When the rollout completes: `on` for everyone.")
}
