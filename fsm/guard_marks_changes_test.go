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

// putVariantsOfFlagF returns a write of flag f with the variants off, old, on and fixed. A number as the default is the percentage of on,
// and the rest gets old. A rule such as "on:u,v" targets users, and "on:" matches all.
func putVariantsOfFlagF(t testing.TB, byDefault any, rules ...string) fsm.Command {
	serve := fmt.Sprintf(`{"variant":%q}`, byDefault)
	if percent, ok := byDefault.(int); ok {
		serve = fmt.Sprintf(`{"split":{"weights":[{"variant":"on","weight":%d},{"variant":"old","weight":%d}]}}`,
			percent*1000, (100-percent)*1000)
	}
	for i, rule := range rules {
		variant, clause, _ := strings.Cut(rule, ":")
		if clause != "" {
			clause = `{"attribute":"targetingKey","operator":"in","values":["` + strings.ReplaceAll(clause, ",", `","`) + `"]}`
		}
		rules[i] = fmt.Sprintf(`{"id":%[1]q,"if":[%s],"then":{"variant":%[1]q}}`, variant, clause)
	}
	return putFlagCommand(t, `{"key":"f","type":"string","enabled":true,"off":"off","variants":[{"key":"off","value":"0"},
		{"key":"old","value":"1"},{"key":"on","value":"2"},{"key":"fixed","value":"3"}],
		"default":`+serve+`,"rules":[`+strings.Join(rules, ",")+`]}`)
}

func TestGuardMarks_RecognizeWhatTheWriteChanged(t *testing.T) {
	const none, partial, whole = "none", "partial", "whole"
	type writes = []fsm.Command
	f := func(byDefault any, rules ...string) fsm.Command { return putVariantsOfFlagF(t, byDefault, rules...) }
	s := func(keys string) fsm.Command {
		return putSegmentCommand(t, `{"key":"s","include":["`+strings.Join(strings.Split(keys, ""), `","`)+`"]}`)
	}
	add := func(key string) fsm.Command { return fsm.EditMembers{Scope: dev, Key: "s", Add: []string{key}} }
	schedule := func(variant string) fsm.Command {
		return fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{
			Flag: "f", Variant: variant, Base: "old", Levels: []model.Level{{At: instantAfterMinutes(10), Weight: 100_000}},
		}}
	}
	kill, unkill, disable := fsm.Kill{Scope: dev, Key: "f"}, fsm.Unkill{Scope: dev, Key: "f"}, fsm.SetEnabled{Scope: dev, Key: "f"}
	rollout, reordered := fsm.StartRollout{Scope: dev, Plan: planForFlagF(t, holdAtTenPercent)}, f("old", "fixed:v", "on:u,w")
	enable := fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}
	archived := f("on").(fsm.PutFlag)
	archived.Flag.Archived = true
	const manyKeys = "abcdefghijklmnopqrstuvwxyz0123456789"
	for name, c := range map[string]struct {
		writes writes // the second fails, and the last is evaluated
		want   string
	}{
		"another target":              {writes{f("old"), f("on"), f("old", "fixed:u"), f("on", "fixed:u")}, whole},
		"a target less":               {writes{f("old", "fixed:u"), f("on", "fixed:u"), f("on")}, whole},
		"a longer list":               {writes{f("old"), f("old", "on:u"), f("old", "on:v,u")}, whole},
		"a redundant rule":            {writes{f("old", "on:u"), f("on", "on:u"), f("on", "on:u", "fixed:v")}, whole},
		"a removed rule":              {writes{f("on", "old:u"), f("on"), f("on", "fixed:v")}, whole},
		"an unkill":                   {writes{f("old"), f("on"), kill, f("on", "fixed:u"), unkill}, whole},
		"an added key":                {writes{s("a"), add("u"), add("v"), add("u")}, whole},
		"a removed key":               {writes{s("au"), s("a"), s("av")}, whole},
		"many keys":                   {writes{s("A"), s(manyKeys), s(manyKeys)}, whole},
		"a split":                     {writes{f("old"), f("on"), f(99)}, partial},
		"the unkill of a split":       {writes{f("old"), f("on"), kill, f(99), unkill}, partial},
		"the unkill of a rule":        {writes{f("old"), f("on"), kill, f("old", "on:u"), unkill}, partial},
		"enabling a rule":             {writes{f("old"), f("on"), f("old", "on:u"), disable, enable}, partial},
		"the unkill of a pilot":       {writes{f("old", "on:u"), f("on", "on:u"), kill, unkill}, none},
		"a schedule":                  {writes{f("old"), f("on"), schedule("on")}, partial},
		"a rollout":                   {writes{f("off"), f("on"), rollout}, partial},
		"one of two parts":            {writes{f("old"), f("on", "fixed:u"), f("old", "fixed:u")}, partial},
		"a repair":                    {writes{f("old"), f("on"), f("fixed", "old:u")}, none},
		"a scheduled repair":          {writes{f("old"), f("on"), schedule("fixed")}, none},
		"a repaired rule":             {writes{f("on", "old:u"), f("on"), f("on", "fixed:u")}, none},
		"a repair below a removal":    {writes{f("on", "old:u"), f("on"), f("fixed")}, none},
		"an exception while live":     {writes{f("old"), f("on"), f("on"), f("on", "old:u")}, none},
		"fewer users":                 {writes{f("old"), f("on"), f("on"), f(50)}, none},
		"the earlier percentage":      {writes{f(10), f(50), f("old"), f(10)}, none},
		"the unkill of the earlier":   {writes{f(10), f(50), kill, unkill}, none},
		"the off variant":             {writes{f("old"), f("on", "off:u"), f("off")}, none},
		"a disabled flag":             {writes{f("on", "old:u"), f("on"), kill, disable, unkill}, none},
		"the earlier order":           {writes{f("old", "on:u", "fixed:v"), reordered, f("old", "on:u,w", "fixed:v")}, none},
		"many keys in another order":  {writes{s("A"), s(manyKeys), s(manyKeys[1:] + "a")}, whole},
		"many keys and another":       {writes{s("A"), s(manyKeys), s(manyKeys + "B")}, none},
		"a key of a deleted segment":  {writes{s("a"), fsm.DeleteSegment{Scope: dev, Key: "s"}, s("b")}, none},
		"an archived flag":            {writes{f("old"), f("on"), archived}, none},
		"enabling a pilot":            {writes{f("old", "on:u"), f("on", "on:u"), disable, enable}, none},
		"a rule of a re-created flag": {writes{s("a"), f("on"), f("old", "on:u"), disable, enable}, partial},
		"an unkill after an edit":     {writes{devBatch(f("on"), kill), unkill, f("on", "fixed:u"), unkill}, whole},
		"another key":                 {writes{s("a"), add("u"), add("v")}, none},
		"all but one of many keys":    {writes{s("A"), s(manyKeys), s(manyKeys[1:])}, none},
	} {
		t.Run(name, func(t *testing.T) {
			n, last := nodeWithGuardTemplateAndFlagsAB(t), c.writes[len(c.writes)-1]
			n.mustApply(c.writes[0])
			require.Equal(t, model.GuardReverted, n.failGuard(n.applyWithOneMinuteGuard(c.writes[1])).Status)
			for _, write := range c.writes[2 : len(c.writes)-1] {
				n.mustApply(write)
			}
			got := none
			for _, failure := range n.repeatedFailures(last) {
				got = map[bool]string{true: partial, false: whole}[failure.IsPartial]
			}
			assert.Equal(t, c.want, got)
			if _, isUnkill := last.(fsm.Unkill); isUnkill {
				n.mustApply(last)
				assert.Equal(t, c.want != none, len(n.devEnv().RunningGuards()) == 1)
			} else if fsm.StartsGuard(last) {
				assert.Equal(t, c.want == whole, n.isSuspect(last))
			}
		})
	}
}

func TestGuardMarks_EndWhateverElseIsServed(t *testing.T) {
	f := func(byDefault any, rules ...string) fsm.Command { return putVariantsOfFlagF(t, byDefault, rules...) }
	again := f("on", "fixed:u")
	for name, c := range map[string]struct {
		since                  func(*node)
		knowsWrite, knowsValue bool
	}{
		"passed":             {since: func(n *node) { n.passGuard(n.applyWithOneMinuteGuard(again)) }},
		"served for an hour": {since: func(n *node) { n.mustApply(again); n.now += 3_600_000 }},
		"accepted": {since: func(n *node) {
			n.mustApply(fsm.ResolveGuard{Scope: dev, ID: n.applyWithOneMinuteGuard(again), Accept: true})
		}},
		"rolled out": {since: func(n *node) {
			n.mustApply(f("off", "fixed:u"))
			n.transitionRollout(n.startRollout(planForFlagF(t, holdAtTenPercent)), model.RolloutActionPromoteFull)
		}},
		"a description passed": {since: func(n *node) {
			described := f("on").(fsm.PutFlag)
			described.Flag.Description = "text"
			n.mustApply(f("on"))
			n.passGuard(n.applyWithOneMinuteGuard(described))
		}},
		"served briefly":  {func(n *node) { n.mustApply(again); n.now += 3_000_000 }, true, true},
		"a repair passed": {func(n *node) { n.passGuard(n.applyWithOneMinuteGuard(f("fixed"))) }, true, true},
		"a split passed":  {func(n *node) { n.passGuard(n.applyWithOneMinuteGuard(f(50))) }, true, false},
		"never reached":   {func(n *node) { n.mustApply(f("on", "old:")); n.now += 3_600_000 }, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(f("off"))
			n.failGuard(n.applyWithOneMinuteGuard(f("on")))
			c.since(n)
			n.mustApply(f("off"))
			assert.Equal(t, c.knowsValue, len(n.repeatedFailures(f(99))) == 1)
			assert.Equal(t, c.knowsWrite, n.isSuspect(f("on")))
		})
	}
}

func TestGuardMarks_SplitOnlyPlainListsIntoValues(t *testing.T) {
	country := func(more, values string) string {
		return `{"attribute":"country","operator":"in"` + more + `,"values":[` + values + `]}`
	}
	segment := func(clauses ...string) fsm.Command { return putSegmentCommand(t, segmentMatchingAny("", clauses...)) }
	const negated = `,"negate":true`
	for name, c := range map[string]struct {
		failed, next fsm.Command
		repeats      bool
	}{
		"a longer list":         {segment(country("", `"de"`)), segment(country("", `"de","fr"`)), true},
		"a longer negated list": {segment(country(negated, `"de"`)), segment(country(negated, `"de","fr"`)), false},
		"another second clause": {
			segment(country("", `"de"`) + "," + clauseIsTester), segment(country("", `"de"`) + "," + clauseBIsOn), false,
		},
		"a clause without values": {segment(clauseIsTester), segment(clauseIsTester, clauseBIsOn), true},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(putSegmentCommand(t, `{"key":"s"}`))
			n.failGuard(n.applyWithOneMinuteGuard(c.failed))
			assert.Equal(t, c.repeats, n.isSuspect(c.next))
		})
	}
}

func TestGuardMarks_RecognizeWriteThatDuplicatesRule(t *testing.T) {
	n, bad := nodeWithGuardTemplateAndFlagsAB(t), putVariantsOfFlagF(t, "on", "fixed:u").(fsm.PutFlag)
	duplicate := bad.Flag.Rules[0]
	duplicate.ID = "duplicate"
	bad.Flag.Rules = append(bad.Flag.Rules, duplicate)
	n.mustApply(putVariantsOfFlagF(t, "old", "fixed:u"))
	n.failGuard(n.applyWithOneMinuteGuard(bad))
	assert.True(t, n.isSuspect(bad))
}

func TestGuardMarks_RecordEachRaisedCandidateOnce(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(putVariantsOfFlagF(t, 10))
	g := n.failGuard(n.applyWithOneMinuteGuard(putVariantsOfFlagF(t, 50)))
	assert.Regexp(t, `^[0-9a-f]{12},10000,default$`, g.Definitions["flag/f"].Candidates)
}
