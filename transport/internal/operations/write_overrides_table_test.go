package operations_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// overrideStory edits the flag pay, which has the variants off, old and on, under an override that releases on. A value such as "old" or
// "on=20" is its default; the remaining users of a percentage get old. "config 5" makes pay a config, and "disabled" disables it.
type overrideStory struct {
	*editTranscript
	write    func(*overrideStory, *evaluator.Flag) error
	applied  *hoistv1.MergeRequest // the state of Terraform
	rule     string                // if set, the values are those of this rule, which matches all users
	findings []fsm.Finding         // of the last promotion
}

// waysToWrite has the ways to store a definition. Those in declaringWays know the previous value of their author.
var (
	waysToWrite = map[string]func(*overrideStory, *evaluator.Flag) error{
		"command": (*overrideStory).writeByCommand, "request": (*overrideStory).writeByRequest, "REST": (*overrideStory).writeByREST,
		"files": (*overrideStory).writeByFiles, "promotion": (*overrideStory).writeByPromotion,
		"Terraform": (*overrideStory).writeByTerraform,
	}
	declaringWays = []string{"files", "promotion", "Terraform"}
)

// Each expectation is what users get after the last edit, and then four hours later. It may begin with the text of a rejection and "!".
func TestEditUnderOverride_EveryWayToWrite(t *testing.T) {
	t.Parallel()
	type byWay = map[string]string
	const repeated, abortTo10 = "hoist flag schedule delete ! ", "--to 10 ! on=50, on=50"
	for _, c := range []struct {
		story, direct, declared string // declared is empty if it equals direct
		except                  byWay
	}{
		{story: "on=40; window; on=20", direct: "on=20, on=20"},
		{story: "on=40; window; old", direct: "old, old"},
		{story: "old; window; off", direct: "off, off"},
		{story: "old; window; on=5", direct: "on=5, old", declared: "on, on=5"},
		{story: "off; window; old", direct: "old, off", declared: "on, old"},
		{story: "on=40; window; old; off", direct: "off, off"},
		{story: "old; window; old", direct: "old, old", declared: "on, old", except: byWay{"REST": repeated + "on, old"}},
		{story: "on=40; drift on=20; window; on=20", direct: "on=20, on=20", except: byWay{"REST": repeated + "on, on=20"}},
		{story: "old; outage; old", direct: repeated + "off, old", declared: "off, old",
			except: byWay{"REST": "off, old"}},

		{story: "on=40; launch; old", direct: "old, old"},
		{story: "old; launch; on=80", direct: "on=80, on=80"},
		{story: "old; launch; on=20", direct: "on=20, on=20", declared: repeated + "on=60, on=60"},
		{story: "on=40; launch; on=20; on=30", direct: "on=30, on=30"},
		{story: "old; launch; drift old; on=30", direct: "on=30, on=30", declared: repeated + "old, old"},
		{story: "on; drift disabled; enable; disabled", direct: "off, off", except: byWay{"REST": repeated + "on, on"}},

		{story: "config 5; window; config 7", direct: "config 7, config 7", declared: "config 9, config 7"},
		{story: "config 5; window; config 5", direct: "config 5, config 5", declared: "config 9, config 5",
			except: byWay{"REST": repeated + "config 9, config 5"}},
		{story: "config 5; launch; config 7", direct: "config 7, config 7"},

		{story: "on=30; rollout; on=10", direct: "on=10, on=10", except: byWay{"promotion": abortTo10}},
		{story: "old; rollout; on=10", direct: "on=10, on=10", declared: abortTo10},
		{story: "old; rollout; off", direct: "off, off", except: byWay{"promotion": "hoist rollout abort ! on=50, on=50"}},
		{story: "old; rollout; old", direct: "old, old", declared: "on=50, on=50", except: byWay{"REST": "on=50, on=50"}},
		{story: "old; rollout; on=80", direct: "controls its ! on=50, on=50"},

		{story: "old; experiment; old", direct: "old, old", declared: "on=50, on=50", except: byWay{"REST": "on=50, on=50"}},
		{story: "old; experiment; on=10", direct: "old, old", declared: "experiment ! on=50, on=50"},
		{story: "old; experiment; off", direct: "experiment ! on=50, on=50"},
	} {
		for way, write := range waysToWrite {
			expected := c.direct
			if slices.Contains(declaringWays, way) && c.declared != "" {
				expected = c.declared
			}
			if exception, ok := c.except[way]; ok {
				expected = exception
			}
			for _, rule := range []string{"", "all"} {
				t.Run(c.story+"/"+way+"/"+cmp.Or(rule, "default"), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						s := newOverrideStory(t, fsm.StateVersion, write)
						s.rule = rule
						s.check(c.story, expected)
					})
				})
			}
		}
	}
}

func TestEditUnderOverride_ARevertIsAnEditOfTheStoredValue(t *testing.T) {
	t.Parallel()
	revert := func(s *overrideStory, _ *evaluator.Flag) error {
		first := s.env(dev).History(model.ObjectFlag, "pay")
		slices.SortFunc(first, func(a, b fsm.Version) int { return int(a.Revision) - int(b.Revision) })
		_, err := s.Items.Restore(s.t.Context(), s.fixture.request(s.admin), flagRef(dev, "pay"), first[0].Revision)
		return err
	}
	for story, expected := range map[string]string{
		"drift off; drift old; window; off":        "off, off",
		"drift on=40; drift on=20; window; on=40":  "on, on=40",
		"drift on=10; drift on=30; rollout; on=10": "on=10, on=10",
	} {
		t.Run(story, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newOverrideStory(t, fsm.StateVersion, revert).check(story, expected) })
		})
	}
}

func TestEditUnderOverride_AnEmergencyChangeOnlyTakesUsersBack(t *testing.T) {
	t.Parallel()
	const protected = "change request ! "
	for story, expected := range map[string]string{
		"drift old; window; operator old":           "old, old",
		"drift old; window; operator on=5":          "on=5, old",
		"drift old; window; operator off":           "off, off",
		"drift off; window; operator old":           protected + "on, off",
		"drift off; window; operator on=5":          protected + "on, off",
		"drift old; window; editor old":             protected + "on, old",
		"drift config 5; window; operator config 5": "config 5, config 5",
		"drift config 5; window; operator config 7": protected + "config 9, config 5",
		"drift old; rollout; operator on=10":        "on=10, on=10",
		"drift old; rollout; operator old":          "old, old",
		"drift old; rollout; operator off":          "off, off",
		"drift off; rollout; operator old":          protected + "on=50 off=50, on=50 off=50",
		"drift old; rollout; editor on=10":          protected + "on=50, on=50",
		"drift old; rollout; editor old":            protected + "on=50, on=50",
		"drift old; experiment; operator old":       "old, old",
		"drift old; experiment; editor old":         protected + "on=50, on=50",
	} {
		role := model.RoleOperator
		if strings.Contains(story, "editor") {
			role = model.RoleEditor
		}
		write := func(s *overrideStory, flag *evaluator.Flag) error {
			s.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true), RequiredApprovals: new(1)}})
			options := &writeOptions{Comment: "incident", NamedPaths: []string{"default", "value"}}
			_, err := s.Items.PutFlag(s.t.Context(), s.fixture.request(s.caller("on-call", role), options), dev, flag)
			return err
		}
		t.Run(story, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				newOverrideStory(t, fsm.StateVersion, write).check(strings.Replace(story, string(role)+" ", "", 1), expected)
			})
		})
	}
}

func TestEditUnderOverride_NamesTheUpgradeThatItNeeds(t *testing.T) {
	t.Parallel()
	const finalize = "hoist cluster finalize ! "
	for _, c := range []struct{ way, story, expected string }{
		{"command", "old; window; old", finalize + "on, old"},
		{"command", "config 5; window; config 7", finalize + "config 9, config 5"},
		{"command", "old; window; off", "off, old"},
		{"command", "old; rollout; on=10", "on=10, on=10"},
		{"promotion", "on=40; launch; on=20; on=30", finalize + "on=20, on=20"},
	} {
		t.Run(c.story, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newOverrideStory(t, 14, waysToWrite[c.way]).check(c.story, c.expected) })
		})
	}
}

// The source is back at the value of the last promotion, which may be a tester's toggle.
func TestEditUnderOverride_APromotionNamesTheScheduleThatItLeaves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newOverrideStory(t, fsm.StateVersion, waysToWrite["promotion"])
		require.NoError(t, s.play("disabled; enable; disabled"))
		require.Empty(t, s.findings)

		s.putFlags(staging, s.flagWith("on"))
		require.NoError(t, s.play("disabled"))
		require.Len(t, s.findings, 1)
		id := s.env(dev).Scheduled()[0].Schedule.ID
		require.Contains(t, s.findings[0].Message, "hoist flag schedule delete "+id)
		s.requireServed("on")
		require.NoError(t, s.perform("unschedule", nil))
		s.requireServed("off")
	})
}

func TestEditUnderOverride_LoweringARolloutKeepsItsUsers(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"command", "files", "Terraform"} {
		synctest.Test(t, func(t *testing.T) {
			s := newOverrideStory(t, fsm.StateVersion, waysToWrite[way])
			require.NoError(t, s.play("on=30; rollout"))
			before := s.payUsers()
			require.NoError(t, s.play("on=10; on=10"), way)
			require.Subset(t, before, s.payUsers(), way)
		})
	}
}

func newOverrideStory(t *testing.T, version int, write func(*overrideStory, *evaluator.Flag) error) *overrideStory {
	return &overrideStory{editTranscript: &editTranscript{fixture: newFixtureAtVersion(t, version), start: time.Now()}, write: write}
}

func (s *overrideStory) check(story, expected string) {
	err := s.play(story)
	if rejection, rest, isRejected := strings.Cut(expected, " ! "); isRejected {
		if known, ok := errors.AsType[*model.Error](err); ok {
			err = fmt.Errorf("%w; %s", err, known.Command)
		}
		require.ErrorContains(s.t, err, rejection)
		expected = rest
	} else {
		require.NoError(s.t, err)
	}
	now, later, _ := strings.Cut(expected, ", ")
	s.requireServed(now)
	s.waitUntil(6)
	s.requireServed(later)
	if strings.HasPrefix(later, "on=2") {
		require.NotEqual(s.t, "on", s.payWithoutKey(), "callers without a key")
	}
	s.reloadSnapshot()
}

// play runs the steps of a story, and returns the error of the last one.
func (s *overrideStory) play(story string) (err error) {
	for step := range strings.SplitSeq(story, "; ") {
		require.NoError(s.t, err, "before %q", step)
		switch value, isDrift := strings.CutPrefix(step, "drift "); {
		case isDrift:
			err = s.writeByCommand(s.flagWith(value))
		case !s.startOverride(step):
			err = s.write(s, s.flagWith(step))
		}
		s.holdPlans()
	}
	return err
}

// startOverride reports whether a step is the name of an override, which is then in effect. A window ends in the fifth hour.
func (s *overrideStory) startOverride(step string) bool {
	x := &model.Schedule{Flag: "pay", Rule: s.rule, Action: model.ActionValue, Variant: "on", Start: model.Instant(s.hour(1).UnixMilli())}
	controls := x.RolloutTarget()
	switch step {
	case "window":
		x.End = model.Instant(s.hour(5).UnixMilli())
	case "outage":
		x.Variant, x.End = "off", model.Instant(s.hour(5).UnixMilli())
	case "launch":
		x.Action, x.Base, x.Weight = model.ActionPercentage, "old", 60_000
	case "enable":
		x.Action, x.Rule, x.Variant = model.ActionEnable, "", ""
	case "rollout":
		start := payRollout(s.t, 50, "")
		start.Plan.Controls = controls
		s.apply(start)
		return true
	case "experiment":
		s.putButtonExperiment(dev) // for its metric
		trial := buttonExperiment(dev, "trial")
		trial.Plan.Flag, trial.Plan.Controls, trial.Plan.Arms[0].Variant = "pay", controls, "old"
		s.apply(trial)
		s.apply(fsm.TransitionExperiment{Scope: dev, Key: "trial", Action: model.ExperimentStart})
		return true
	default:
		return false
	}
	if s.storedFlag(dev, "pay").Kind == evaluator.KindConfig {
		x = &model.Schedule{Flag: "pay", Action: model.ActionValue, Value: new(evaluator.String("9")), Start: x.Start, End: x.End}
	}
	s.apply(fsm.PutSchedule{Scope: dev, Schedule: x})
	s.waitUntil(2)
	return true
}

func (s *overrideStory) flagWith(value string) *evaluator.Flag {
	if text, isConfig := strings.CutPrefix(value, "config "); isConfig {
		return stringConfig(s.t, "pay", text)
	}
	flag := decodeFlag(s.t, `{"key":"pay","type":"string","enabled":true,"off":"off","default":{"variant":"on"},
		"variants":[{"key":"off","value":"off"},{"key":"old","value":"old"},{"key":"on","value":"on"}]}`)
	switch percent := s.percentagesOf(value); {
	case value == "disabled":
		flag.Enabled = false
	case len(percent) == 1:
		flag.Default.Variant = value
	default:
		flag.Default = &evaluator.Serve{Split: &evaluator.Split{
			Weights: []evaluator.Weight{{Variant: "on", Weight: 1000 * percent["on"]}, {Variant: "old", Weight: 1000 * percent["old"]}}}}
	}
	if s.rule != "" {
		flag.Rules, flag.Default = []evaluator.Rule{{ID: s.rule, Then: *flag.Default}}, &evaluator.Serve{Variant: "off"}
	}
	return flag
}

func (s *overrideStory) percentagesOf(value string) map[string]int {
	if !strings.Contains(value, "=") {
		return map[string]int{value: 100}
	}
	percentages := map[string]int{"old": 100}
	for field := range strings.FieldsSeq(value) {
		variant, text, _ := strings.Cut(field, "=")
		percent, err := strconv.Atoi(text)
		require.NoError(s.t, err)
		percentages[variant], percentages["old"] = percent, percentages["old"]-percent
	}
	return percentages
}

func (s *overrideStory) requireServed(value string) {
	const users = 1000
	served, expected := map[string]int{}, s.percentagesOf(strings.TrimPrefix(value, "config "))
	for i := range users {
		result := s.env(dev).Snapshot().Evaluate("pay", evaluator.NewContext(fmt.Sprint("user-", i)))
		served[strings.Trim(string(result.Value.AppendJSON(nil)), `"`)]++
	}
	for variant, percent := range expected {
		require.InDelta(s.t, percent, served[variant]*100/users, float64(min(4, percent, 100-percent)), "%s, but %v", value, served)
	}
}

func (s *overrideStory) put(flag *evaluator.Flag, options *writeOptions) (*hoistv1.Receipt, error) {
	if stored, exists := s.env(dev).Flag("pay"); exists {
		options.ExpectedRevision = &stored.Revision
	}
	return s.tryPut(dev, flag, options)
}

func (s *overrideStory) writeByCommand(flag *evaluator.Flag) error {
	_, err := s.put(flag, &writeOptions{NamedPaths: []string{"default", "rules/all", "enabled", "value/field"}})
	return err
}

func (s *overrideStory) writeByREST(flag *evaluator.Flag) error {
	_, err := s.put(flag, &writeOptions{})
	return err
}

func (s *overrideStory) writeByRequest(flag *evaluator.Flag) error {
	receipt, err := s.put(flag, &writeOptions{ChangeTitle: "edit", NamedPaths: []string{"default", "rules/all", "enabled", "value"}})
	if err == nil {
		s.moveChange(s.admin, receipt.GetChangeId(), fsm.ChangeActionApply)
	}
	return err
}

func (s *overrideStory) writeByFiles(flag *evaluator.Flag) error {
	_, exists := s.env(dev).Flag("button")
	if exists { // the apply would prune it
		return s.commit(manifestOfFlags(flag, s.storedFlag(dev, "button")))
	}
	return s.commit(manifestOfFlags(flag))
}

// writeByPromotion returns an error of the validation as its own.
func (s *overrideStory) writeByPromotion(flag *evaluator.Flag) error {
	s.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{staging.Environment}, RequiredApprovals: new(0)}})
	s.putFlags(staging, flag)
	r := &hoistv1.CreatePromotionRequest{SourceEnvironment: staging.Environment, TargetEnvironment: dev.Environment,
		PromotionType: "pattern", KeyPatterns: []string{"pay"}, Validate: true}
	_, view, err := s.Changes.OpenPromotion(s.t.Context(), s.fixture.request(s.admin), r)
	require.NoError(s.t, err)
	s.findings = s.storedChange(view.Change.ID).Promotion.Validation.Findings
	if at := slices.IndexFunc(s.findings, func(f fsm.Finding) bool { return f.Code == "conflict" }); at >= 0 {
		err = errors.New(s.findings[at].Message)
	}
	s.moveChange(s.admin, view.Change.ID, fsm.ChangeActionApply)
	return err
}

// writeByTerraform makes the calls of the provider.
func (s *overrideStory) writeByTerraform(flag *evaluator.Flag) error {
	r := &hoistv1.MergeRequest{Environment: dev.Environment, Object: "flag", Definition: flag.Canonical(),
		Base: s.applied.GetDefinition(), BaseRevision: s.applied.GetBaseRevision()}
	merged, err := s.Manifests.Merge(s.t.Context(), s.state(), s.admin, r)
	require.NoError(s.t, err)
	if len(merged.GetMerged()) > 0 {
		req := s.fixture.request(s.admin, &writeOptions{NamedPaths: merged.GetNamedPaths()})
		req.IsMerged = merged.GetIsOverridden()
		if _, err := s.Items.PutFlag(s.t.Context(), req, dev, decodeFlag(s.t, string(merged.GetMerged()))); err != nil {
			return err
		}
	}
	for _, w := range merged.GetWarnings() {
		if drift.IsWithheld(w.GetKind()) {
			return errors.New(w.GetMessage())
		}
	}
	s.applied, r.BaseRevision = r, s.state().Index()
	return nil
}
