package fsm_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/admission/restore"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
)

const ruleOnForTesters = `,"rules":[{"id":"testers","if":[` + clauseIsTester + `],"then":{"variant":"on"}}]`

func timeoutCommand(t testing.TB, value, description string) fsm.Command {
	return putFlagCommand(t,
		fmt.Sprintf(`{"key":"timeout","kind":"config","type":"string","value":%q,"description":%q}`, value, description))
}

func (n *node) servedTimeout() string { return n.evaluateForUser1("timeout").Value.AsString() }

func disabled(flag string) string {
	return strings.Replace(flag, `"enabled":true`, `"enabled":false`, 1)
}

func TestGuardRevert_KeepsLaterEditOfSomethingElse(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(timeoutCommand(t, "30s", "Timout"))
	id := n.applyWithOneMinuteGuard(timeoutCommand(t, "1ms", "Timout"))
	for i := range 30 { // more than the history keeps
		n.mustApply(timeoutCommand(t, "1ms", fmt.Sprint(i)))
	}
	later := n.applyWithOneMinuteGuard(timeoutCommand(t, "1ms", "Timeout"))
	assert.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	record, _ := n.devEnv().Flag("timeout")
	assert.Equal(t, []string{"30s", "Timeout"}, []string{n.servedTimeout(), record.Flag().Description})

	assert.Equal(t, model.GuardReverted, n.failGuard(later).Status)
	assert.Equal(t, "30s", n.servedTimeout(), "reverting the description does not bring the value back")
}

func TestGuardRevert_LeavesValueThatWasSetSince(t *testing.T) {
	for percent, want := range map[int]model.GuardStatus{0: model.GuardCancelled, 40: model.GuardConflict} {
		t.Run(fmt.Sprint(percent), func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(putSplitOfFlagA(t, "r", "on", 10))
			id := n.applyWithOneMinuteGuard(putSplitOfFlagA(t, "r", "on", 50))
			n.mustApply(putSplitOfFlagA(t, "r", "on", percent))
			g := n.failGuard(id)
			assert.Equal(t, want, g.Status, g.Conflict)
			assert.Equal(t, percent > 0, g.FailingAndLive())
			assert.InDelta(t, percent, n.percentServedOn("a"), 2)
		})
	}
}

func TestGuardRevert_ReportsPartOfValueThatLaterEditKept(t *testing.T) {
	settings := func(value string) fsm.Command {
		return putFlagCommand(t, `{"key":"settings","kind":"config","type":"object","value":`+value+`}`)
	}
	for later, isLive := range map[string]bool{
		`{"http":{"timeout":1},"hosts":["a","b"],"label":"new"}`:  true,
		`{"http":{"timeout":1,"retries":2},"hosts":["a"]}`:        true,
		`{"http":{"timeout":30},"hosts":["a","b","c"]}`:           true,
		`{"http":{"timeout":20},"hosts":["a","c"],"label":"new"}`: false,
	} {
		t.Run(later, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(settings(`{"http":{"timeout":30},"hosts":["a"]}`))
			id := n.applyWithOneMinuteGuard(settings(`{"http":{"timeout":1},"hosts":["a","b"]}`))
			n.mustApply(settings(later))
			g := n.failGuard(id)
			assert.Equal(t, []bool{isLive, !isLive}, []bool{g.FailingAndLive(), g.Undone}, g.Reason)
		})
	}
}

func TestGuardRevert_DoesNotDisableRuleThatFollowsKill(t *testing.T) {
	follows := flagOffIfAny("f", `{"operator":"segment","values":["s"],"negate":true}`)
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(putSegmentCommand(t, `{"key":"s","rules":[{"if":[`+clauseAIsOn+`]}]}`))
	n.putFlags(strings.Replace(follows, `"id":"r0"`, `"id":"r0","disabled":true`, 1))
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	g := n.failGuard(n.applyWithOneMinuteGuard(putFlagCommand(t, follows)))
	assert.Contains(t, g.Conflict, "its dependency on killed flag a")
	assert.Equal(t, "off", n.evaluateForUser1("f").Variant)
}

func TestGuardRevert_KeepsLaterEndDatesOfTargets(t *testing.T) {
	end := func(key string, minutes int) fsm.Command {
		return fsm.PutSchedule{Scope: dev, Schedule: new(targetEnd(key, minutes))}
	}
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(flagTargeting("on", `"acme","globex","initech"`, "off"))
	n.mustApply(end("initech", 100))
	id := n.applyWithOneMinuteGuard(
		devBatch(putFlagCommand(t, flagTargeting("on", `"acme","globex"`, "on")), end("acme", 200)))
	n.mustApply(end("globex", 300))
	g := n.failGuard(id)
	require.Equal(t, model.GuardReverted, g.Status, g.Conflict)
	assert.Equal(t, "off", n.trialVariant("hooli"))
	ends := map[string]string{}
	for _, x := range n.devEnv().Overrides("trial") {
		ends[x.Schedule.TargetingKey] = x.Schedule.Start
	}
	assert.Equal(t, map[string]string{"initech": instantAfterMinutes(100), "globex": instantAfterMinutes(300)}, ends)
}

func TestGuardRevert_IsMergedAgainByRestoreThatKeepsMitigations(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(timeoutCommand(t, "30s", ""))
	id := n.applyWithOneMinuteGuard(timeoutCommand(t, "1ms", ""))
	n.mustApply(timeoutCommand(t, "1ms", "Timeout"))
	backup := n.store.State()
	require.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	cause := restore.FromSurvivor(time.UnixMilli(backup.Now()))
	restored, err := restore.Amend(backup, n.store.State(), cause, restore.Options{KeepMitigations: true}, n.now)
	require.NoError(t, err)
	env, _ := restored.Environment(dev.Tenant, dev.Environment)
	record, _ := env.Flag("timeout")
	assert.Equal(t, []string{"30s", "Timeout"}, []string{record.Flag().Value.AsString(), record.Flag().Description})
}

func TestGuardRevert_GivesNoUserANewResult(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(disabled(flagServingOn("a", "")))
	id := n.applyWithOneMinuteGuard(devBatch(putFlagCommand(t, disabled(withDefaultOff(flagServingOn("a", ruleOnForTesters)))),
		putFlagCommand(t, flagServingOff("b"))))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
	before := n.store.State().DomainHash()
	g := n.failGuard(id)
	assert.Equal(t, model.GuardConflict, g.Status)
	assert.Contains(t, g.Conflict, "flag a: after its later edits, the revert would serve some users a result that they have neither now")
	assert.Equal(t, before, n.store.State().DomainHash(), "it is all or nothing")
}

func TestGuardRevert_KeepsNewFlagThatIsUsedSince(t *testing.T) {
	startRollout := func(n *node) { n.startRollout(planForFlagF(t, holdAtTenPercent)) }
	refer := func(n *node) { n.putFlags(flagWithPrerequisites("b", "f")) }
	apply := func(c fsm.Command) func(*node) { return func(n *node) { n.mustApply(c) } }
	schedule := &model.Schedule{
		Flag: "f", Variant: "on", Base: "off", Levels: []model.Level{{At: instantAfterMinutes(10), Weight: 100_000}},
	}
	route := &model.RoutePlan{Key: "shop", Flag: "f", User: "cookie:uid",
		Targets: []model.RouteTarget{{Variant: "off", Target: "v1"}, {Variant: "on", Target: "v2"}}}
	for name, c := range map[string]struct {
		flag string
		use  func(*node)
		want model.GuardStatus
	}{
		"a rollout":                 {flagServingOff("f"), startRollout, model.GuardReverted},
		"a reference":               {flagServingOff("f"), refer, model.GuardReverted},
		"a kill":                    {flagServingOff("f"), apply(fsm.Kill{Scope: dev, Key: "f"}), model.GuardReverted},
		"a schedule":                {flagServingOff("f"), apply(fsm.PutSchedule{Scope: dev, Schedule: schedule}), model.GuardReverted},
		"a route":                   {flagServingOff("f"), apply(fsm.PutRoute{Scope: dev, Plan: route}), model.GuardReverted},
		"a reference, and it is on": {flagServingOn("f", ""), refer, model.GuardConflict},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(timeoutCommand(t, "30s", ""))
			id := n.applyWithOneMinuteGuard(
				devBatch(timeoutCommand(t, "1ms", ""), putFlagCommand(t, c.flag), putSegmentCommand(t, `{"key":"s"}`)))
			c.use(n)
			percent := n.percentServedOn("f")
			g := n.failGuard(id)
			assert.Equal(t, c.want, g.Status, g.Conflict)
			assert.Equal(t, "30s", n.servedTimeout())
			assert.InDelta(t, percent, n.percentServedOn("f"), 0)
			_, hasFlag := n.devEnv().Flag("f")
			_, hasSegment := n.devEnv().Segment("s")
			assert.Equal(t, []bool{true, false}, []bool{hasFlag, hasSegment})
		})
	}
}

func TestGuardRevert_KeepsLaterKeysOfSegment(t *testing.T) {
	for _, size := range []int{3, 5000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			n, segment := nodeWithGuardTemplateAndFlagsAB(t), &evaluator.Segment{Key: "s"}
			for i := range size {
				segment.Include = append(segment.Include, fmt.Sprint("customer-", i))
			}
			n.mustApply(fsm.PutSegment{Scope: dev, Segment: segment})
			n.putFlags(flagOffIfAny("a", clauseInS))
			id := n.applyWithOneMinuteGuard(fsm.EditMembers{Scope: dev, Key: "s", Add: []string{"user-1"}, Remove: []string{"customer-0"}})
			n.mustApply(fsm.EditMembers{Scope: dev, Key: "s", Add: []string{"later"}})
			g := n.failGuard(id)
			require.Equal(t, model.GuardReverted, g.Status, g.Conflict)
			record, _ := n.devEnv().Segment("s")
			assert.ElementsMatch(t, append(segment.Include, "later"), record.Segment().Include)
			assert.Equal(t, "on", n.variantOfA())
		})
	}
}

func TestGuardRevert_KeepsVariantThatLaterRuleServes(t *testing.T) {
	const added = `,{"key":"on","value":"new"}`
	flag := func(defaultVariant, variants, rules string) fsm.Command {
		return putFlagCommand(t, `{"key":"c","type":"string","enabled":true,"off":"old","default":{"variant":"`+defaultVariant+`"},
			"variants":[{"key":"old","value":"old"}`+variants+`]`+rules+`}`)
	}
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(flag("old", "", ""))
	id := n.applyWithOneMinuteGuard(flag("on", added, ""))
	n.mustApply(flag("on", added, ruleOnForTesters))
	n.failGuard(id)
	tester := evaluator.Attribute{Name: "tester", Value: evaluator.Bool(true)}
	assert.Equal(t, []string{"old", "on"}, []string{n.evaluateForUser1("c").Variant, n.evaluateForUser1("c", tester).Variant})
}

func TestGuardRevert_OfSecondBadWriteSkipsTheFirst(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(timeoutCommand(t, "30s", ""))
	first, second := n.applyWithOneMinuteGuard(timeoutCommand(t, "1ms", "")), n.applyWithOneMinuteGuard(timeoutCommand(t, "2ms", ""))
	n.measureGuard(first, model.VerdictFailed)
	n.now += 36_000
	require.True(t, n.reloadAndEndGuard(first).Undone)
	require.Equal(t, "2ms", n.servedTimeout())
	assert.Equal(t, model.GuardReverted, n.failGuard(second).Status)
	assert.Equal(t, "30s", n.servedTimeout())
}

// The guard of an undone write retains no definitions, so a later revert cannot skip that write.
func TestGuardRevert_RestoresNoUndoneWriteThatFailedBesideAnother(t *testing.T) {
	for name, values := range map[string][]string{
		"the other write is older": {"1ms", "30s", "2ms", "30s"},
		"the other write is newer": {"2ms", "1ms", "30s"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(timeoutCommand(t, "30s", ""))
			guards := map[string]string{}
			for i, value := range values {
				write := timeoutCommand(t, value, "")
				switch {
				case value == "1ms": // the second object keeps this write from counting as undone
					guards[value] = n.applyWithOneMinuteGuard(devBatch(write, editDescriptionCommand(t, "a", "1")))
				case value == "2ms" || i == len(values)-1:
					guards[value] = n.applyWithOneMinuteGuard(write)
				default:
					n.mustApply(write)
				}
			}
			n.measureGuard(guards["2ms"], model.VerdictFailed)
			n.measureGuard(guards["1ms"], model.VerdictFailed)
			n.now += 36_000
			require.False(t, n.reloadAndEndGuard(guards["2ms"]).Retained)
			require.True(t, n.reloadAndEndGuard(guards["1ms"]).Retained)

			g := n.failGuard(guards["30s"])
			assert.Equal(t, "30s", n.servedTimeout())
			assert.Equal(t, "flag timeout: its earlier definition has failed guard "+guards["2ms"], g.Conflict)
		})
	}
}

func TestGuardRevert_RestoresNoUndoneWriteAfterAnUnrelatedEdit(t *testing.T) {
	for name, description := range map[string]struct{ between, after string }{
		"between the writes": {between: "edited"},
		"after both writes":  {after: "edited"},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(timeoutCommand(t, "30s", ""))
			first := n.applyWithOneMinuteGuard(timeoutCommand(t, "1ms", ""))
			n.mustApply(timeoutCommand(t, "1ms", description.between))
			second := n.applyWithOneMinuteGuard(timeoutCommand(t, "30s", ""))
			n.measureGuard(first, model.VerdictFailed)
			n.now += 36_000
			require.False(t, n.reloadAndEndGuard(first).Retained)
			n.mustApply(timeoutCommand(t, "30s", description.after))

			g := n.failGuard(second)
			assert.Equal(t, "30s", n.servedTimeout())
			assert.Equal(t, "flag timeout: its earlier definition has failed guard "+first, g.Conflict)
			_, command := guardrule.NextCommand(n.store.State(), n.devEnv(), g)
			assert.Equal(t, "hoist guard accept "+second, command)
		})
	}
}

func TestGuardRevert_IgnoresUndoneWriteToAnotherObject(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(timeoutCommand(t, "30s", ""))
	first := n.applyWithOneMinuteGuard(putFlagCommand(t, flagServingOff("a")))
	second := n.applyWithOneMinuteGuard(timeoutCommand(t, "1ms", ""))
	n.measureGuard(first, model.VerdictFailed)
	n.mustApply(putFlagCommand(t, flagServingOn("a", "")))
	n.now += 36_000
	require.False(t, n.reloadAndEndGuard(first).Retained)

	assert.Equal(t, model.GuardReverted, n.failGuard(second).Status)
	assert.Equal(t, "30s", n.servedTimeout())
}

func TestEndGuard_RejectsOutdatedVerdict(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(timeoutCommand(t, "30s", ""))
	id := n.applyWithOneMinuteGuard(timeoutCommand(t, "1ms", ""))
	n.measureGuard(id, model.VerdictFailed)
	_, g := n.guard(id)
	v := guardrule.Judge(n.devEnv(), g, n.now).Verdict
	n.mustApply(timeoutCommand(t, "20s", ""))
	assert.ErrorContains(t, n.applyAsController(fsm.EndGuard{Scope: dev, ID: id, Verdict: v}), "needs a current verdict")
	assert.Equal(t, "20s", n.servedTimeout())
}

func TestGuardRevert_RevertsBesideLaterWritesOfOtherObjects(t *testing.T) {
	type commands = []fsm.Command
	put := func(flag string) fsm.Command { return putFlagCommand(t, flag) }
	segment := func(more string) fsm.Command { return putSegmentCommand(t, `{"key":"s"`+more+`}`) }
	create, deletion := put(flagServingOn("c", "")), fsm.DeleteFlag{Scope: dev, Key: "c"}
	schedule := fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("c")}
	createOff, usesS := put(flagServingOff("c")), put(flagOffIfAny("a", clauseInS))
	needsC := func(more string) fsm.Command {
		return put(flagServingOn("b", `,"prerequisites":[{"flag":"c","variants":["on"]}]`+more))
	}
	describedSegment := segment(`,"description":"2","include":["u"]`)
	for name, c := range map[string]struct {
		before, write, later commands
		kept                 commands // they lead to the expected definitions
		left                 string
	}{
		"new flag was deleted":           {write: commands{create}, later: commands{deletion}},
		"new scheduled flag was deleted": {write: commands{create, schedule}, later: commands{deletion}},
		"new flag was described":         {write: commands{create}, later: commands{editDescriptionCommand(t, "c", "text")}},
		"flag with the key of a new segment was killed": {
			write: commands{putSegmentCommand(t, `{"key":"a"}`)}, later: commands{fsm.Kill{Scope: dev, Key: "a"}},
		},
		"new flag beside a merged flag": {
			write: commands{create, editDescriptionCommand(t, "b", "1")},
			later: commands{put(flagServingOn("b", `,"description":"1","name":"B"`))},
			kept:  commands{put(flagServingOn("b", `,"name":"B"`))},
		},
		"new segment is used": {
			write: commands{segment("")}, later: commands{usesS}, kept: commands{segment(""), usesS}, left: "segment s: flag a uses it",
		},
		"new flag is used by a merged flag": {
			write: commands{createOff, editDescriptionCommand(t, "b", "1")}, later: commands{needsC(`,"description":"1"`)},
			kept: commands{createOff, needsC("")}, left: "flag c: flag b uses it",
		},
		"segment was described again": {
			before: commands{segment(`,"include":["u"]`)}, write: commands{segment(`,"description":"1","include":["u"]`)},
			later: commands{describedSegment}, kept: commands{describedSegment},
			left: `segment s: revision \d+ has changed .*description again`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			n, expected := nodeWithGuardTemplateAndFlagsAB(t), nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(devBatch(append(c.before, timeoutCommand(t, "30s", ""))...))
			expected.mustApply(devBatch(append(c.kept, timeoutCommand(t, "30s", ""))...))
			id := n.applyWithOneMinuteGuard(devBatch(append(c.write, timeoutCommand(t, "1ms", ""))...))
			n.mustApply(devBatch(c.later...))
			assert.Regexp(t, "^"+c.left+"$", n.devEnv().PlanRevert(id).Left)
			g := n.failGuard(id)
			assert.Equal(t, model.GuardReverted, g.Status, g.Conflict)
			assert.Equal(t, expected.devEnv().DeclaredHash(), n.devEnv().DeclaredHash())
		})
	}
}

func TestGuardRevert_OfSecondBadWriteRestoresStateBeforeTheFirst(t *testing.T) {
	segment := func(description string) fsm.Command {
		return fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s", Description: description, Include: longKeysInRange(0, 200)}}
	}
	healthy, bad, worse := timeoutCommand(t, "30s", ""), timeoutCommand(t, "1ms", ""), timeoutCommand(t, "2ms", "")
	for name, c := range map[string]struct{ before, first, second fsm.Command }{
		"the first created the config":   {segment(""), bad, worse},
		"the first created the segment":  {healthy, putSegmentCommand(t, `{"key":"s","include":["u"]}`), segment("")},
		"the second deleted the segment": {segment(""), segment("1"), fsm.DeleteSegment{Scope: dev, Key: "s"}},
		"the second has another object":  {healthy, bad, devBatch(worse, editDescriptionCommand(t, "a", "1"))},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeWithGuardTemplateAndFlagsAB(t)
			n.mustApply(c.before)
			before := n.devEnv().DeclaredHash()
			first, second := n.applyWithOneMinuteGuard(c.first), n.applyWithOneMinuteGuard(c.second)
			n.measureGuard(first, model.VerdictFailed)
			n.now += 36_000
			n.reloadAndEndGuard(first)
			g := n.failGuard(second)
			assert.Equal(t, model.GuardReverted, g.Status, g.Conflict)
			assert.Equal(t, before, n.devEnv().DeclaredHash())
		})
	}
}

func TestGuardRevert_OfUnkillKeepsLaterEdit(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.mustApply(fsm.Kill{Scope: dev, Key: "a"})
	id := n.applyWithOneMinuteGuard(fsm.Unkill{Scope: dev, Key: "a"})
	n.mustApply(editDescriptionCommand(t, "a", "text"))
	edited := n.devEnv().DeclaredHash()
	assert.Equal(t, &verdict.Revert{Merged: []verdict.Merged{{Index: 0}}}, n.devEnv().PlanRevert(id).Revert, "the log needs no definition")
	assert.Equal(t, model.GuardReverted, n.failGuard(id).Status)
	assert.Equal(t, "off", n.variantOfA())
	assert.Equal(t, edited, n.devEnv().DeclaredHash())
}

func TestGuardRevert_ReportsValueOfNewConfigThatLaterEditKept(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.applyWithOneMinuteGuard(putFlagCommand(t, configCWithTypeAndValue("number", "1", "")))
	later := n.mustApply(putFlagCommand(t, configCWithTypeAndValue("number", "1", `,"clientVisible":true`))).Revision
	g := n.failGuard(id)
	assert.Equal(t, model.GuardConflict, g.Status)
	assert.Equal(t, fmt.Sprintf("flag c: revision %d has changed it", later), g.Conflict)
}

func TestPlanRevert_LimitsMergedDefinitionsTo64KiB(t *testing.T) {
	const tooMuch = "later writes have changed too much of the write: more than 64 KiB would have to be merged"
	for kilobytes, want := range map[int]string{63: "", 64: tooMuch} {
		n := nodeWithGuardTemplateAndFlagsAB(t)
		write := func(value, description string) fsm.Command {
			config := `{"key":%q,"kind":"config","type":"string","value":%q,"description":%q}`
			return devBatch(putFlagCommand(t, fmt.Sprintf(config, "c", value, description)), timeoutCommand(t, value, description))
		}
		n.mustApply(write(strings.Repeat("x", kilobytes<<10/2), ""))
		id := n.applyWithOneMinuteGuard(write("short", ""))
		n.mustApply(write("short", "text"))
		assert.Equal(t, want, n.devEnv().PlanRevert(id).Obstacle, "%d KiB", kilobytes)
	}
}

func TestPlanRevert_ListsNothingForUnchangedOrUndoneObjects(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	id := n.applyWithOneMinuteGuard(devBatch(editDescriptionCommand(t, "a", "1"), editDescriptionCommand(t, "b", "1")))
	n.putFlags(flagServingOn("b", ""))
	plan := n.devEnv().PlanRevert(id)
	assert.Equal(t, &verdict.Revert{}, plan.Revert)
	assert.Nil(t, plan.Present, "no results need to be compared")
}

func TestPlanRevert_NeedsRunningGuardOfVersion7(t *testing.T) {
	n := guardNodeOfVersion(t, 6)
	ofVersion6 := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	n.raiseStateVersion(7)
	ended := n.endGuardWithoutData(n.applyWithOneMinuteGuard(editDescriptionCommand(t, "b", "1")))
	for _, id := range []string{ofVersion6, ended, "unknown"} {
		assert.Equal(t, verdict.RevertPlan{Obstacle: "the earlier definitions are not retained"}, n.devEnv().PlanRevert(id), id)
	}
}
