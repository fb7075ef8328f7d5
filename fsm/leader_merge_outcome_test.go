package fsm_test

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// contentOf returns the flags and segments that a text describes. Items are separated by "; ".
//
// A flag is its key and the percentage of its default, followed by words: "disabled", "described", "three" for a flag that moves users from
// "old" to "on" and has another off variant, "needs=FLAG", and rules such as "staff+free:10%", "@SEGMENT:100%" or "=USER:100%".
// A segment is "@KEY", followed by the plans that it matches, such as "staff+free", and by members such as "=free-0".
func contentOf(t *testing.T, text string) (content fsm.Content) {
	in := func(attribute, list string) string {
		return fmt.Sprintf(`{"attribute":%q,"operator":"in","values":["%s"]}`, attribute, strings.ReplaceAll(list, "+", `","`))
	}
	for item := range strings.SplitSeq(text, "; ") {
		words := strings.Fields(item)
		if key, isSegment := strings.CutPrefix(words[0], "@"); isSegment {
			segment, err := evaluator.DecodeSegment(fmt.Appendf(nil, `{"key":%q,"rules":[{"if":[%s]}]}`, key, in("plan", words[1])))
			require.NoError(t, err)
			for _, member := range words[2:] {
				segment.Include = append(segment.Include, member[1:])
			}
			content.Segments = append(content.Segments, segment)
			continue
		}
		rest, oldVariant := "off", ""
		if strings.Contains(item, " three") {
			rest, oldVariant = "old", `,{"key":"old","value":"old"}`
		}
		serve := func(percentage string) string {
			percent, err := strconv.Atoi(strings.TrimSuffix(percentage, "%"))
			require.NoError(t, err)
			if variant := map[int]string{0: rest, 100: "on"}[percent]; variant != "" {
				return fmt.Sprintf(`{"variant":%q}`, variant)
			}
			return fmt.Sprintf(`{"split":{"weights":[{"variant":"on","weight":%d},{"variant":%q,"weight":%d}]}}`,
				percent*1000, rest, (100-percent)*1000)
		}
		var rules []string
		more := ""
		for _, word := range words[2:] {
			audience, percentage, isRule := strings.Cut(word, ":")
			id, clause := "plans", in("plan", audience)
			switch {
			case word == "described":
				more += `,"description":"new"`
			case strings.HasPrefix(word, "needs="):
				more += fmt.Sprintf(`,"prerequisites":[{"flag":%q,"variants":["on"]}]`, word[len("needs="):])
			case word[0] == '@':
				id, clause = "segment", fmt.Sprintf(`{"operator":"segment","values":[%q]}`, audience[1:])
			case word[0] == '=':
				id, clause = "targets-on", in("targetingKey", audience[1:])
			}
			if isRule {
				rules = append(rules, fmt.Sprintf(`{"id":%q,"if":[%s],"then":%s}`, id, clause, serve(percentage)))
			}
		}
		content.Flags = append(content.Flags, decodeFlag(t, fmt.Sprintf(`{"key":%q,"type":"string","enabled":%t,"off":"off",
			"variants":[{"key":"on","value":"on"},{"key":"off","value":"off"}%s],"rules":[%s],"default":%s%s}`,
			words[0], !strings.Contains(item, " disabled"), oldVariant, strings.Join(rules, ","), serve(words[1]), more)))
	}
	return content
}

// newEmptyPromoter returns a promoter without flags, whose staging needs no approvals.
func newEmptyPromoter(t *testing.T, version int) promoter {
	p := promoter{bootstrapNode(t, []fsm.Command{fsm.BootstrapCommands("a", clusterID, epoch)[0], fsm.RaiseVersion{Version: version}})}
	p.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
	return p
}

// writeDirectly stores the items that a text for contentOf describes.
func (p promoter) writeDirectly(scope model.Scope, text string) {
	if commands := fsm.Diff(scope, p.envAt(scope), contentOf(p.t.(*testing.T), text), false); len(commands) > 0 {
		p.mustApply(fsm.Batch{Scope: scope, Commands: commands})
	}
}

// filesBatch returns the write of an apply to staging, and the keys of the items that it leaves out.
func (p promoter) filesBatch(text string, o drift.Options) (_ fsm.Batch, leftOut []string) {
	merged, items := p.store.State().MergeFiles(p.envAt(staging), contentOf(p.t.(*testing.T), text), o)
	batch := fsm.Batch{Scope: staging, Files: true, Commands: fsm.Diff(staging, p.envAt(staging), merged, false),
		Record: &drift.Record{Applier: o.Applier, Base: p.store.State().Index()}}
	for _, it := range items {
		if it.Entry != nil {
			batch.Record.Entries = append(batch.Record.Entries, *it.Entry)
		}
		if _, key := it.Object(); it.LeftOut != "" || len(it.Conflicts) > 0 {
			leftOut = append(leftOut, key)
		}
	}
	return batch, leftOut
}

func (p promoter) applyFiles(text string, o drift.Options) (leftOut []string) {
	batch, leftOut := p.filesBatch(text, o)
	if len(batch.Commands) > 0 {
		p.mustApply(batch)
	}
	return leftOut
}

// promoteAll promotes everything, and returns the keys of the items that are left out.
func (p promoter) promoteAll() (leftOut []string) {
	for _, f := range p.promote(promoteEverything()).Promotion.Validation.Findings {
		if fsm.LeavesOut(f.Code) {
			leftOut = append(leftOut, f.Key)
		}
	}
	return leftOut
}

// servedByPlan returns which percentage of the users of the plans "staff", "free" and "pro" get "on" from the flag f in staging. It rounds
// to tens, except that 0 means no user.
func (p promoter) servedByPlan() string {
	var percentages []string
	for _, plan := range []string{"staff", "free", "pro"} {
		count := 0
		for i := range 1000 {
			user := evaluator.NewContext(fmt.Sprint(plan, "-", i), evaluator.Attribute{Name: "plan", Value: evaluator.String(plan)})
			if p.envAt(staging).Snapshot().Evaluate("f", user).Variant == "on" {
				count++
			}
		}
		percentages = append(percentages, strconv.Itoa(max((count+50)/100*10, min(count, 1))))
	}
	return strings.Join(percentages, " ")
}

// The author delivers base and then edit. In between, the environment gets drift.
func TestMergeOutcome_GivesOnlyWhatWasChosen(t *testing.T) {
	for name, c := range map[string]struct{ base, drift, edit, served, leftOut string }{
		"a wider rule meets its raise":     {"f 0% staff:10%", "f 0% staff:100%", "f 0% staff+free:10%", "100 0 0", "f"},
		"a wider rule meets its cut":       {"f 0% staff:50%", "f 0% staff:10%", "f 0% staff+free:50%", "10 10 0", ""},
		"an enable meets a default":        {"f 0% disabled", "f 100% disabled", "f 0% staff:100%", "0 0 0", "f"},
		"the edit states that default":     {"f 0% disabled", "f 100% disabled", "f 100% staff:100%", "100 100 100", ""},
		"a blocking rule is removed":       {"f 0% free:0%", "f 100% free:0%", "f 0%", "100 0 100", "f"},
		"a staff rule is removed":          {"f 0% staff:100%", "f 50% staff:100%", "f 0%", "50 50 50", ""},
		"a cut beside a raise":             {"f 0% staff:100%", "f 50% staff:100%", "f 0% staff:10%", "10 50 50", ""},
		"an enable meets a listed user":    {"f 0% disabled", "f 0% disabled =free-0:100%", "f 0%", "0 1 0", ""},
		"a disable passes":                 {"f 0% staff:10%", "f 0% staff:100%", "f 0% disabled staff+free:10%", "0 0 0", "f"},
		"a disable hides no release":       {"f 0% staff:10%", "f 0% disabled staff:100%", "f 0% staff+free:10%", "0 0 0", "f"},
		"a description beside new members": {"@s staff; f 0% @s:10%", "f 0% @s:100%", "@s staff+free; f 0% described @s:10%", "100 100 0", ""},

		"an enable meets a merged segment": {
			"@s staff+free; f 0% disabled @s:100%", "@s staff+free+pro =x", "@s staff; f 0% @s:100%", "100 0 100", ""},
		"a prerequisite is left out":  {"p 50%; f 0% needs=p", "p 100%", "p 60%; f 100% needs=p", "0 0 0", "f p"},
		"a cut needs no prerequisite": {"p 50%; f 100% needs=p", "p 100%", "p 60%; f 10% needs=p", "10 10 10", "p"},
		"a new flag needs a new one that is left out": {
			"p 50%", "p 100%", "p 60%; n 100% needs=p; f 0% needs=n", "0 0 0", "f n p"},

		"a raise meets a cut of three variants":     {"f 10% three", "f 60% three, f 20% three", "f 50% three", "20 20 20", "f"},
		"a raise meets a cut back to the base":      {"f 10% three", "f 60% three, f 10% three", "f 50% three", "10 10 10", "f"},
		"a raise meets a cut that is partly undone": {"f 30% three", "f 10% three, f 20% three", "f 50% three", "20 20 20", "f"},
		"a raise continues a raise of three":        {"f 10% three", "f 20% three", "f 50% three", "50 50 50", ""},
		"a cut continues a cut of three":            {"f 50% three", "f 20% three", "f 10% three", "10 10 10", ""},
		"a raise meets a cut under a prerequisite": {
			"p 100%; f 10% needs=p", "f 60% needs=p, f 20% needs=p", "p 100%; f 50% needs=p", "20 20 20", "f"},
	} {
		for path, deliver := range map[string]func(promoter, string) []string{
			"files": func(p promoter, text string) []string {
				return p.applyFiles(text, drift.Options{Applier: keepingDrift})
			},
			"promotion": func(p promoter, text string) []string { p.writeDirectly(dev, text); return p.promoteAll() },
		} {
			t.Run(name+"/"+path, func(t *testing.T) {
				p := newEmptyPromoter(t, fsm.StateVersion)
				require.Empty(t, deliver(p, c.base))
				for edit := range strings.SplitSeq(c.drift, ", ") {
					p.writeDirectly(staging, edit)
				}
				leftOut := deliver(p, c.edit)
				require.Equal(t, c.served, p.servedByPlan())
				require.ElementsMatch(t, strings.Fields(c.leftOut), leftOut)
			})
		}
	}
}

// Both sides rewrite the rule of a segment, so it is left out. The edit also enables a flag for it.
func TestMergeOutcome_LeavesOutAFlagWithItsSegment(t *testing.T) {
	for name, c := range map[string]struct{ segment, served string }{
		"fewer plans":   {"@s staff =pro-0", "0 0 0"},
		"fewer members": {"@s staff+free+pro", "0 0 0"},
		"more plans":    {"@s staff+free+pro =pro-0", "100 100 1"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newEmptyPromoter(t, fsm.StateVersion)
			p.writeDirectly(dev, "@s staff+free =pro-0; f 0% disabled @s:100%")
			p.promoteAll()
			own := contentOf(t, "@s staff+free =pro-0").Segments[0]
			own.Rules[0].If = append(own.Rules[0].If, contentOf(t, "@s staff+free").Segments[0].Rules[0].If...)
			p.mustApply(fsm.PutSegment{Scope: staging, Segment: own})
			p.writeDirectly(dev, c.segment+"; f 0% @s:100%")
			require.Contains(t, p.promoteAll(), "s")
			require.Equal(t, c.served, p.servedByPlan())
		})
	}
}

// An apply that overwrites drift still keeps the result of a rollout.
func TestMergeOutcome_NamesTheKeptResultOfARollout(t *testing.T) {
	p, o := newEmptyPromoter(t, fsm.StateVersion), drift.Options{Overwrites: true}
	p.applyFiles("f 0% staff:10%", o)
	plan := planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)
	plan.Controls = "rule:plans"
	id := model.RolloutID(plan.Name, p.mustApply(fsm.StartRollout{Scope: staging, Plan: plan}).Revision)
	p.mustApply(fsm.TransitionRollout{Scope: staging, ID: id, Action: model.RolloutActionPromoteFull, Reason: "good"})
	_, items := p.store.State().MergeFiles(p.envAt(staging), contentOf(t, "f 0% staff+free:10%"), o)
	require.Contains(t, items[0].LeftOut, "the kept result of a rollout")
	p.applyFiles("f 0% staff+free:10%", o)
	require.Equal(t, "100 0 0", p.servedByPlan())
	p.applyFiles("f 0% staff+free:10%", drift.Options{Force: true})
	require.Equal(t, "10 10 0", p.servedByPlan())
}

func TestMergeOutcome_ChecksARequestFromFilesWhenItIsApplied(t *testing.T) {
	for later, served := range map[string]string{"f 0% staff:100%": "100 0 0", "f 50% staff:10%": "10 10 50"} {
		p := newEmptyPromoter(t, fsm.StateVersion)
		p.applyFiles("f 0% staff:10%", drift.Options{})
		batch, _ := p.filesBatch("f 0% staff+free:10%", drift.Options{})
		id := p.openChangeAsUser("ann", staging, fsm.OpenChange{Scope: staging, Title: "files", Commands: batch.Commands, Files: true})
		p.writeDirectly(staging, later)
		if err := p.act("ann", changeTransition(staging, id, fsm.ChangeActionApply)); served == "100 0 0" {
			require.ErrorContains(t, err, "neither now nor from the files")
		}
		require.Equal(t, served, p.servedByPlan())
	}
}

// An apply is undone, and the next commit takes the feature from some users.
func TestMergeFiles_KeepsARevertUntilTheFilesGiveNothingNew(t *testing.T) {
	for name, c := range map[string]struct{ base, reverted, next, served string }{
		"a cut after an enable":   {"f 100% disabled", "f 100%", "f 60%", "0 0 0"},
		"a cut beside a new rule": {"f 50%", "f 50% staff:100%", "f 20% staff:100%", "50 50 50"},
		"a disable after a raise": {"f 10%", "f 50%", "f 50% disabled", "0 0 0"},
		"a smaller raise":         {"f 10%", "f 50%", "f 20%", "20 20 20"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newEmptyPromoter(t, fsm.StateVersion)
			p.applyFiles(c.base, drift.Options{})
			revision := p.store.State().Index()
			p.applyFiles(c.reverted, drift.Options{})
			p.mustApply(fsm.Restore{Scope: staging, Object: model.ObjectFlag, Key: "f", Revision: revision})
			p.applyFiles(c.next, drift.Options{})
			require.Equal(t, c.served, p.servedByPlan())
		})
	}
}

func TestMergeFiles_DisablesAFlagWithoutRepeatingItsRevertedRaise(t *testing.T) {
	p := newEmptyPromoter(t, fsm.StateVersion)
	p.applyFiles("f 10%", drift.Options{})
	revision := p.store.State().Index()
	p.applyFiles("f 50%", drift.Options{})
	p.mustApply(fsm.Restore{Scope: staging, Object: model.ObjectFlag, Key: "f", Revision: revision})
	for range 2 {
		require.Empty(t, p.applyFiles("f 50% disabled", drift.Options{}))
		require.Equal(t, "0 0 0", p.servedByPlan())
	}
	p.applyFiles("f 50%", drift.Options{})
	require.Equal(t, "0 0 0", p.servedByPlan(), "a commit that enables the flag repeats the reverted edit")
	p.mustApply(fsm.SetEnabled{Scope: staging, Key: "f", Enabled: true})
	require.Equal(t, "10 10 10", p.servedByPlan())
}

func TestPromotion_DisablesAFlagThatARolloutControls(t *testing.T) {
	for _, version := range []int{stateversion.PromotedDisables - 1, stateversion.PromotedDisables} {
		p := newEmptyPromoter(t, version)
		p.writeDirectly(dev, "f 10%")
		p.promoteAll()
		p.mustApply(fsm.StartRollout{Scope: staging, Plan: planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)})
		p.writeDirectly(dev, "f 10% staff:100% disabled")
		require.Contains(t, findingsOf(p.validate(promoteEverything())), "error exposure-active f")

		p.writeDirectly(dev, "f 10% disabled")
		if version < stateversion.PromotedDisables {
			require.Contains(t, findingsOf(p.validate(promoteEverything())), "error exposure-active f")
			continue
		}
		require.Empty(t, p.promoteAll())
		require.Equal(t, "0 0 0", p.servedByPlan())
	}
}

// Both environments start with base. The source gets an edit and then an override.
func TestPromotion_CarriesOnlyRaisesThatItsSourceServes(t *testing.T) {
	kill := func(key string) func(promoter) {
		return func(p promoter) { p.mustApply(fsm.Kill{Scope: dev, Key: key, Reason: "loses orders"}) }
	}
	window := func(percent int) func(promoter) {
		return func(p promoter) {
			id := p.createSchedule(model.Schedule{Flag: "f", Action: model.ActionPercentage, Variant: "on", Weight: percent * 1000,
				Start: model.Instant(p.now + 2), End: "2099-01-01T00:00:00.000Z"})
			p.submit(fsm.AdvanceSchedule{Scope: dev, Flag: "f", ID: id})
			require.NotNil(p.t, p.devEnv().Overrides("f")[0].Effect)
		}
	}
	for name, c := range map[string]struct {
		base, edit      string
		override        func(promoter)
		served, leftOut string
	}{
		"a raise":                    {"f 10%", "f 50%", kill("f"), "10 10 10", "f"},
		"a new flag":                 {"p 0%", "f 100%", kill("f"), "0 0 0", "f"},
		"a listed user":              {"f 0%", "f 0% =free-0:100%", kill("f"), "0 0 0", "f"},
		"a cut":                      {"f 50%", "f 10%", kill("f"), "10 10 10", ""},
		"a description":              {"f 50%", "f 50% described", kill("f"), "50 50 50", ""},
		"a raise with a disable":     {"f 10%", "f 50% disabled", kill("f"), "0 0 0", "f"},
		"a wider segment":            {"@s staff; f 0% @s:100%", "@s staff+free", kill("f"), "100 0 0", "s"},
		"a killed prerequisite":      {"p 100%; f 10% needs=p", "f 50% needs=p", kill("p"), "10 10 10", "f"},
		"another flag is killed":     {"p 100%; f 10%", "f 50%", kill("p"), "50 50 50", ""},
		"a schedule serves it fewer": {"f 10%", "f 50%", window(20), "10 10 10", "f"},
		"a schedule serves it more":  {"f 10%", "f 50%", window(80), "50 50 50", ""},
	} {
		t.Run(name, func(t *testing.T) {
			p := newEmptyPromoter(t, fsm.StateVersion)
			p.writeDirectly(dev, c.base)
			p.promoteAll()
			p.writeDirectly(dev, c.edit)
			c.override(p)
			require.ElementsMatch(t, strings.Fields(c.leftOut), p.promoteAll())
			require.Equal(t, c.served, p.servedByPlan())
			require.False(t, model.Killed(p.envAt(staging).Overrides("f")))
		})
	}
}

func TestPromotion_StopsAfterAKillInItsSource(t *testing.T) {
	for _, version := range []int{stateversion.OverriddenSources - 1, stateversion.OverriddenSources} {
		p := newPromoter(t, version)
		p.promote(promotePay())
		p.setPercent(dev, 50)
		id := p.validate(promotePay()).ID
		p.mustAct("bob", id, fsm.ChangeActionApprove)
		p.mustApply(fsm.Kill{Scope: dev, Key: "pay", Reason: "loses orders"})
		require.ErrorContains(t, p.act("ann", changeTransition(staging, id, fsm.ChangeActionApply)), "loses orders")
		p.requirePercent(10)
		if validated := p.mustAct("ann", id, fsm.ChangeActionValidate); version >= stateversion.OverriddenSources {
			require.Equal(t, []string{"error conflict pay"}, findingsOf(validated))
		}
		p.promote(forced(promotePay()))
		p.requirePercent(50)

		// Without approvals, there are none to lose.
		p.mustApply(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
		p.mustApply(fsm.Unkill{Scope: dev, Key: "pay"})
		p.setPercent(dev, 80)
		schedule := changeTransition(staging, p.validate(promotePay()).ID, fsm.ChangeActionSchedule)
		schedule.At = p.now + time.Hour.Milliseconds()
		require.NoError(t, p.act("ann", schedule))
		p.mustApply(fsm.Kill{Scope: dev, Key: "pay", Reason: "loses orders"})
		p.now = schedule.At
		p.submit(changeTransition(staging, schedule.ID, fsm.ChangeActionDue))
		if version >= stateversion.OverriddenSources {
			p.requirePercent(50)
			require.Equal(t, fsm.ChangeValidated, p.changeRequest(staging, schedule.ID).Status)
		}
	}
}

// Each flag has its own percentage in the target, and a text and a rule that no other flag has.
func TestPromotion_KeepsTheEditsOfThousandsOfFlags_Long(t *testing.T) {
	p := newEmptyPromoter(t, fsm.StateVersion)
	write := func(scope model.Scope, percent int, owner string) {
		var commands []fsm.Command
		for i := range 3000 {
			unique := fmt.Sprintf("%x", sha256.Sum256([]byte(strconv.Itoa(i))))
			key := cmp.Or(map[int]string{0: "f"}[i], unique[:16])
			f := contentOf(t, fmt.Sprintf("%s %d%% %s:100%%", key, percent+i%7, strings.Repeat("x+", i%5)+unique[:8])).Flags[0]
			f.Description, f.Owner = strings.Repeat("a, ", i%3)+unique, owner
			commands = append(commands, fsm.PutFlag{Scope: scope, Flag: f})
		}
		for part := range slices.Chunk(commands, 100) {
			p.mustApply(fsm.Batch{Scope: scope, Commands: part})
		}
	}
	write(dev, 50, "")
	p.promoteAll()
	write(staging, 10, "")
	write(dev, 50, "web")
	c := p.validate(promoteEverything())
	p.mustAct("bob", c.ID, fsm.ChangeActionApprove)
	p.reloadFromSnapshot()
	p.mustAct("ann", c.ID, fsm.ChangeActionApply)
	require.Equal(t, "10 10 10", p.servedByPlan())
	for _, f := range p.envAt(staging).Flags() {
		require.Equal(t, "web", f.Flag().Owner)
	}
}

func TestPromotion_RaisesASplitByTheTargetsAttribute(t *testing.T) {
	p := newEmptyPromoter(t, fsm.StateVersion)
	p.writeDirectly(dev, "f 0%")
	p.promoteAll()
	own := contentOf(t, "f 20%").Flags[0]
	own.Default.Split.By = "company"
	p.mustApply(fsm.PutFlag{Scope: staging, Flag: own})
	companies := func() (served []int) {
		for i := range 1000 {
			user := evaluator.NewContext("user", evaluator.Attribute{Name: "company", Value: evaluator.String(fmt.Sprint("company-", i))})
			if p.envAt(staging).Snapshot().Evaluate("f", user).Variant == "on" {
				served = append(served, i)
			}
		}
		return served
	}
	for _, percent := range []int{50, 50, 80} {
		before := companies()
		p.writeDirectly(dev, fmt.Sprintf("f %d%%", percent))
		require.Empty(t, p.promoteAll())
		require.Subset(t, companies(), before)
		require.InDelta(t, percent*10, len(companies()), 50)
	}
}
