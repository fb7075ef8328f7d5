package fsm_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// putSaleWithRules returns the write of an enabled flag that serves off unless a rule matches. Each rule is "ID ATTRIBUTE VALUE,...
// VARIANT".
func putSaleWithRules(t *testing.T, rules ...string) fsm.Command {
	var list []string
	for _, rule := range rules {
		f := strings.Fields(rule)
		list = append(list, fmt.Sprintf(`{"id":%q,"if":[{"attribute":%q,"operator":"in","values":["%s"]}],"then":{"variant":%q}}`,
			f[0], f[1], strings.ReplaceAll(f[2], ",", `","`), f[3]))
	}
	return putFlagCommand(t, `{"key":"sale","type":"boolean","enabled":true,"off":"off","default":{"variant":"off"},
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],"rules":[`+strings.Join(list, ",")+`]}`)
}

// openEdit opens a request in dev as ann. startAt may be 0.
func (n *node) openEdit(startAt int64, commands ...fsm.Command) string {
	n.t.Helper()
	return n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "t", StartAt: startAt, Commands: commands})
}

// variantsOfSale returns what each user gets. A user's country is the user's key.
func (n *node) variantsOfSale(users string) string {
	live, _ := n.store.Live(dev.Tenant, dev.Environment)
	var results []string
	for user := range strings.FieldsSeq(users) {
		user, _, _ = strings.Cut(user, "=")
		context := &evaluator.Context{
			TargetingKey: user,
			Attributes:   []evaluator.Attribute{{Name: "country", Value: evaluator.String(user)}},
		}
		results = append(results, user+"="+live.Snapshot().Evaluate("sale", context).Variant)
	}
	return strings.Join(results, " ")
}

func TestMergedChange_AppliesItsEditOrConflicts(t *testing.T) {
	type commands = []fsm.Command
	sale := func(rules ...string) fsm.Command { return putSaleWithRules(t, rules...) }
	percentage := func(percent int) fsm.Command { return putPercentageCommand(t, true, percent) }
	disabled := putPercentageCommand(t, false, 100)
	enable, disable := fsm.SetEnabled{Scope: dev, Key: "sale", Enabled: true}, fsm.SetEnabled{Scope: dev, Key: "sale"}
	const on, off = "targets-on targetingKey %s on", "targets-off targetingKey %s off"
	target := func(rule, users string) fsm.Command { return sale(fmt.Sprintf(rule, users)) }
	var manyWrites commands
	for i := range 20 {
		manyWrites = append(manyWrites, target(on, fmt.Sprint("user-", i)))
	}
	// The request is for Monday. want is empty if it conflicts.
	for name, c := range map[string]struct {
		initial, request, onFriday fsm.Command
		meanwhile                  commands
		want                       string
	}{
		"two scheduled targets": {sale(), target(on, "initech"), target(on, "acme"), nil, "acme=on initech=on"},
		"values of a clause": {
			sale("r country DE,CH on"), sale("r country DE,CH,FR on"), sale("r country DE on"), nil, "DE=on FR=on CH=off",
		},
		"one user, two variants":    {sale(), target(on, "acme"), nil, commands{target(off, "acme")}, ""},
		"two first targets":         {sale(), target(on, "acme"), nil, commands{target(on, "globex")}, "acme=on globex=on"},
		"ramp":                      {percentage(0), percentage(100), percentage(25), nil, "ann=on bob=on"},
		"disable of a disabled":     {disabled, disable, enable, nil, "ann=off"},
		"percentage":                {percentage(10), percentage(50), nil, commands{percentage(20)}, ""},
		"enabled and disabled":      {disabled, enable, nil, commands{enable, disable}, ""},
		"partly written already":    {sale(), sale("a country DE on", "b country FR on"), nil, commands{sale("a country DE on")}, "DE=on FR=on"},
		"deletion of an edited":     {sale(), fsm.DeleteFlag{Key: "sale"}, target(on, "acme"), nil, ""},
		"deletion of a killed":      {sale(), fsm.DeleteFlag{Key: "sale"}, nil, commands{fsm.Kill{Scope: dev, Key: "sale"}}, ""},
		"reduction":                 {percentage(50), percentage(0), nil, commands{percentage(100)}, "ann=off bob=off"},
		"reduction that now raises": {percentage(50), percentage(25), nil, commands{percentage(0)}, ""},
		"short history":             {sale(), sale("r country DE on"), nil, slices.Repeat(manyWrites, 12), ""},
		"displaced versions":        {sale(), target(on, "acme"), nil, manyWrites, "acme=on"},
		"displaced conflict":        {percentage(10), percentage(50), nil, append(commands{percentage(0)}, manyWrites...), ""},
		"deleted and created":       {sale(), target(on, "acme"), nil, commands{fsm.DeleteFlag{Scope: dev, Key: "sale"}, sale()}, ""},
		"no value is left":          {sale("r country DE,CH on"), sale("r country DE on"), sale("r country CH on"), nil, ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.holdsNothing = true
			n.mustApply(c.initial)
			id, earlier := n.openEdit(monday, c.request), ""
			if c.onFriday != nil {
				earlier = n.openEdit(friday, c.onFriday)
			}
			for _, write := range c.meanwhile {
				n.mustApply(write)
			}
			require.Equal(t, c.want == "", len(n.blockerKinds(dev, id)) > 0, n.blockerTexts(dev, id, userActor("ann")))
			if earlier != "" {
				n.runDueChangeAt(friday, earlier, fsm.ChangeApplied)
			}
			if c.want == "" {
				n.runDueChangeAt(monday, id, fsm.ChangeFailed)
				require.Contains(t, n.changeRequest(dev, id).Cause, "CONFLICT")
				return
			}
			n.runDueChangeAt(monday, id, fsm.ChangeApplied)
			require.Equal(t, c.want, n.variantsOfSale(c.want))
			requireSameStateAfterReload(t, n)
		})
	}
}

func TestMergedChange_ObeysMaximumStep(t *testing.T) {
	n := newNode(t)
	n.mustApply(putPercentageCommand(t, true, 50))
	n.mustApply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{MaxStep: new(20_000)}})
	first, second := n.openEdit(friday, putPercentageCommand(t, true, 45)), n.openEdit(monday, putPercentageCommand(t, true, 70))
	n.runDueChangeAt(friday, first, fsm.ChangeApplied)
	n.runDueChangeAt(monday, second, fsm.ChangeFailed)
}

func TestMergedChange_LogsOnlyTheKeysOfALongSegment(t *testing.T) {
	n := newNode(t)
	put := func(more ...string) fsm.Command { return segmentBetaWithKeys("", 10_000, more...) }
	n.mustApply(put())
	id := n.openEdit(0, put("ann"))
	n.mustApply(put("bob"))
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
	require.Less(t, len(n.log[len(n.log)-1].Data), 1000)
	record, _ := n.devEnv().Segment("beta")
	require.Subset(t, record.Segment().Include, []string{"ann", "bob", "u9999"})
}

// segmentBetaWithKeys returns the write of a segment with a name, the keys u0 to u(count-1) and further keys.
func segmentBetaWithKeys(name string, count int, more ...string) fsm.Command {
	s := &evaluator.Segment{Key: "beta", Name: name, Include: more}
	for i := range count {
		s.Include = append(s.Include, fmt.Sprint("u", i))
	}
	return fsm.PutSegment{Scope: dev, Segment: s}
}

func TestMergedChange_KeepsBothEditsOfALongSegment(t *testing.T) {
	const count = 1000
	for name, c := range map[string]struct {
		request  fsm.Command
		wantName string
	}{
		"new name":                     {segmentBetaWithKeys("new", count), "new"},
		"key that was added meanwhile": {segmentBetaWithKeys("old", count, "ann"), "old"},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(segmentBetaWithKeys("old", count))
			id := n.openEdit(0, c.request)
			n.mustApply(segmentBetaWithKeys("old", count, "ann", "bob"))
			n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
			record, _ := n.devEnv().Segment("beta")
			require.Equal(t, c.wantName, record.Segment().Name)
			require.Len(t, record.Segment().Include, count+2)
			require.Subset(t, record.Segment().Include, []string{"ann", "bob"})
		})
	}
}

func TestMergedChange_ExplainsItsConflict(t *testing.T) {
	type commands = []fsm.Command
	describe := func(key, text string) fsm.Command { return editDescriptionCommand(t, key, text) }
	withVariants := func(more, byDefault string) fsm.Command {
		return putFlagCommand(t, `{"key":"color","type":"string","enabled":true,"off":"red","default":{"variant":"`+byDefault+`"},
			"variants":[{"key":"red","value":"red"},{"key":"green","value":"green"}`+more+`]}`)
	}
	const blue = `,{"key":"blue","value":"blue"}`
	// want is empty if the request has no conflict.
	for name, c := range map[string]struct {
		initial, request fsm.Command
		meanwhile        commands
		want             string
	}{
		"created with another definition": {
			describe("a", ""), describe("new", "mine"), commands{describe("new", "theirs")}, "the request creates it too",
		},
		"created with the same definition": {describe("a", ""), segmentBetaWithKeys("", 1), commands{segmentBetaWithKeys("", 1)}, ""},
		"variant was removed": {
			withVariants(blue, "red"), withVariants(blue, "blue"), commands{withVariants("", "red")},
			"together, both edits are invalid at ",
		},
		"result above 64 KiB": {
			segmentBetaWithKeys("old", 10_000), segmentBetaWithKeys("new", 10_000),
			commands{fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{"ann"}}}, "too much has to be merged",
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(c.initial)
			id := n.openEdit(0, c.request)
			for _, write := range c.meanwhile {
				n.mustApply(write)
			}
			if apply := changeTransition(dev, id, fsm.ChangeActionApply); c.want == "" {
				n.mustApply(apply)
			} else {
				require.Contains(t, n.requireRejected(model.KindConflict, apply).Problems.Error(), c.want)
			}
		})
	}
}

func TestMergedChange_ConflictsWithSwitchAgainstASchedule(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	schedule := n.createSchedule(
		model.Schedule{Flag: "a", Action: model.ActionDisable, Start: instantAfterMinutes(10), End: instantAfterMinutes(60)})
	n.advanceScheduleAtMinute(10, "a", schedule)
	id := n.openEdit(0, editDescriptionCommand(t, "a", "new"))
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true})
	n.putFlags(ownedBy("search", flagServingOn("a", "")))
	require.Contains(t, n.blockerTexts(dev, id, userActor("ann")), "it was switched against its schedule")
}

func TestMergedChange_KillAndUnkillNeedNoHistory(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	n.mustApply(fsm.Kill{Scope: dev, Key: "b"})
	id := n.openEdit(0, fsm.Kill{Key: "a"}, fsm.Unkill{Key: "b"})
	for i := range 20 {
		n.mustApply(devBatch(editDescriptionCommand(t, "a", fmt.Sprint(i)), editDescriptionCommand(t, "b", fmt.Sprint(i))))
	}
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
	require.Equal(t, []string{"off", "on"}, []string{n.evaluateForUser1("a").Variant, n.evaluateForUser1("b").Variant})
}

// The request has a switch and a new description for a flag that is enabled and not archived. Another request switches the flag first.
func TestMergedChange_SwitchAlsoHoldsForTheDefinitionInItsRequest(t *testing.T) {
	type commands = []fsm.Command
	describe := editDescriptionCommand(t, "a", "new")
	disable, archive := fsm.SetEnabled{Key: "a"}, fsm.SetArchived{Key: "a", Archived: true}
	for name, c := range map[string]struct {
		earlier           fsm.Command
		startAt           int64 // of the request; without a time, it is not a later stage of the earlier one
		request           commands
		enabled, archived bool
	}{
		"enable after a disable": {disable, monday, commands{fsm.SetEnabled{Key: "a", Enabled: true}, describe}, true, false},
		"both disable":           {disable, 0, commands{describe, disable, fsm.SetEnabled{Key: "b", Enabled: true}}, false, false},
		"both archive":           {archive, 0, commands{describe, archive}, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			earlier, id := n.openEdit(friday, c.earlier), n.openEdit(c.startAt, c.request...)
			n.runDueChangeAt(friday, earlier, fsm.ChangeApplied)
			if c.startAt == 0 {
				n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
			} else {
				n.runDueChangeAt(c.startAt, id, fsm.ChangeApplied)
			}
			record, _ := n.devEnv().Flag("a")
			require.Equal(t, "new", record.Flag().Description)
			require.Equal(t, []bool{c.enabled, c.archived}, []bool{record.Flag().Enabled, record.Flag().Archived})
		})
	}
}

func TestMergedChange_IsMergedInAFork(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSaleWithRules(t))
	id := n.openEdit(friday, putSaleWithRules(t, "a country DE on"))
	n.mustApply(putSaleWithRules(t, "b country FR on"))
	f := n.forkOfDev("flag/sale")
	f.Wait(friday)
	require.NoError(t, f.Run(changeTransition(dev, id, fsm.ChangeActionDue)))
	require.Len(t, f.View().Flag("sale").Definition.Rules, 2)
}

func TestVerdict_IsOutdatedByAWriteToWhatItRead(t *testing.T) {
	for name, c := range map[string]struct {
		write      fsm.Command
		isOutdated bool
	}{
		"edit of the item": {putSaleWithRules(t, "b country FR on"), true},
		"kill of the item": {fsm.Kill{Scope: dev, Key: "sale"}, true},
		"edit of a read":   {fsm.EditMembers{Scope: dev, Key: "beta", Add: []string{"x"}}, true},
		"new referrer":     {putFlagCommand(t, flagServingOffToSegments("user", "pilot")), true},
		"unrelated write":  {putFlagCommand(t, flagServingOn("other", "")), false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(putSaleWithRules(t))
			n.mustApply(putSegmentCommand(t, segmentJSON("beta")))
			n.mustApply(putSegmentCommand(t, segmentJSON("pilot")))
			id := n.openEdit(0, putSaleWithRules(t, "a country DE on"), fsm.EditMembers{Scope: dev, Key: "pilot", Add: []string{"x"}},
				putFlagCommand(t, flagServingOffToSegments("reader", "beta")))
			action := changeTransition(dev, id, fsm.ChangeActionApply)
			p := n.proposalFromAnn(action)
			p.Verdict = n.store.State().MergeVerdict(n.devEnv(), n.changeRequest(dev, id), action)
			p.Verdict.Inputs = n.store.State().EffectInputs(n.devEnv(), n.changeRequest(dev, id))
			n.mustApply(c.write)
			if c.isOutdated {
				require.ErrorIs(t, n.requireProposalRejected(model.KindConflict, p), verdict.ErrOutdated)
				p.Verdict = nil // the harness finds a new verdict, for the same request ID
			}
			if name == "kill of the item" {
				n.resumeChange(id)
			}
			require.NoError(t, n.apply(p).Err)
			require.Equal(t, fsm.ChangeApplied, n.changeRequest(dev, id).Status)
		})
	}
}

func TestChangeWith_KeepsEarlierAndConcurrentWrites(t *testing.T) {
	n := newNode(t)
	n.mustApply(putSaleWithRules(t))
	id := n.openEdit(0, putSaleWithRules(t, "a country DE on"))
	n.mustApply(putSaleWithRules(t, "b country FR on"))
	batch, err := n.changeRequest(dev, id).With(n.devEnv(), putSaleWithRules(t, "a country DE on", "c country CH on"))
	require.NoError(t, err)
	require.Len(t, batch.Commands, 1)
	n.mustApply(fsm.EditChange{Scope: dev, ID: id, Since: batch.Since, Commands: batch.Commands})
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
	require.Equal(t, "DE=on FR=on CH=on US=off", n.variantsOfSale("DE FR CH US"))
}
