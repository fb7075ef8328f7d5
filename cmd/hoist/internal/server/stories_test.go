package server

import (
	"flag"
	"maps"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// This test runs random stories with the real CLI in virtual time, and checks them only by what commands report and what users are served.
// See "Random stories" in chaos/DESIGN.md.

var (
	storyCount   = flag.Int("stories", 200, "the number of random stories; -rapid.seed selects the first")
	storyRules   = flag.String("stories.rules", "implemented", `the rules to check, separated by commas: names, "implemented" or "all"`)
	printStories = flag.Bool("stories.print", false, "log the transcript of every story")
)

func TestStories_KeepRules_Long(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // a story allocates much and keeps little
	runner := &storyRunner{t: t, cli: startCLIBridge(t), rules: parseRules(t, *storyRules), starts: map[storySetup]storyStart{}}
	broken := map[storyRule][]uint64{}
	for _, seed := range proptest.Seeds(t, *storyCount) {
		script := generateScript(seed)
		s := runner.run(script)
		if *printStories {
			t.Logf("-rapid.seed=%d:\n%s", seed+1, s.formatTranscript())
		}
		if s.broken == "" {
			continue
		}
		broken[s.broken] = append(broken[s.broken], seed+1)
		if len(broken[s.broken]) == 1 {
			t.Errorf("-stories=1 -rapid.seed=%d breaks the rule %s:\n%s", seed+1, s.broken, runner.shrink(s, script).formatTranscript())
		}
	}
	for _, rule := range slices.Sorted(maps.Keys(broken)) {
		t.Logf("%s: %d stories, first %v", rule, len(broken[rule]), broken[rule][:min(len(broken[rule]), 12)])
	}
}

// storyScript is the input of a story. Each step has a seed of its own, so removing a step does not change the choices of the others.
type storyScript struct {
	setup storySetup
	steps []storyStep
}

type storyStep struct {
	run  func(s *story, flag string)
	flag string
	seed uint64
}

// stepKind is something that the users of hoist do. Its function returns at once if the situation does not allow it.
type stepKind struct {
	weight int
	flags  []string
	run    func(s *story, flag string)
}

// planningSteps open a story, because most rules concern what happens to a plan or under an override.
var planningSteps = []stepKind{
	{5, leveledFlags, (*story).planWindow},
	{3, leveledFlags, (*story).planLaunch},
	{2, leveledFlags, (*story).scheduleWithoutEnd},
	{3, splitFlags, (*story).planRamp},
	{2, leveledFlags, (*story).planWithdrawal},
	{3, splitFlags, (*story).startRollout},
	{4, []string{saleFlag}, (*story).planBusinessHours},
	{3, []string{searchFlag, exportFlag, summaryFlag}, (*story).addCustomer},
	{1, splitFlags, (*story).targetCustomer},
	{2, leveledFlags, (*story).raiseWithGuard},
	{8, []string{shopConfig}, (*story).planConfigWindow},
	{5, []string{shopConfig}, (*story).editConfigWithGuard},
	{2, switchedFlags, (*story).freeze},
}

var otherSteps = []stepKind{
	{10, allStoryFlags, (*story).waitAWhile},
	{6, leveledFlags, (*story).raise},
	{6, leveledFlags, (*story).commitRaise},
	{7, leveledFlags, (*story).cut},
	{5, leveledFlags, (*story).commitCut},
	{3, switchedFlags, (*story).kill},
	{4, maskedByDisable, (*story).disable},
	{2, maskedByDisable, (*story).commitDisable},
	{5, switchedFlags, (*story).endStop},
	{3, leveledFlags, (*story).undo},
	{4, allStoryFlags, (*story).freeze},
	{3, allStoryFlags, (*story).unfreeze},
	{4, switchedFlags, (*story).resumePlans},
	{1, leveledFlags, (*story).postponeHeldRequest},
	{2, leveledFlags, (*story).approveLate},
	{1, splitFlags, (*story).abortRollout},
	{3, allStoryFlags, (*story).failMetric},
	{2, splitFlags, (*story).editDescription},
	{4, segmentFlags, (*story).removeCustomers},
	{1, splitFlags, (*story).runMaintenance},
	{2, leveledFlags, (*story).backUpOrRestore},
	{2, splitFlags, (*story).commitOtherRaise},
	{1, splitFlags, (*story).commitSwap},
	{1, splitFlags, (*story).promoteKilledFlag},
	{12, []string{shopConfig}, (*story).editConfig},
	{8, []string{summaryFlag}, func(s *story, _ string) { s.raise(searchFlag) }},
	{4, []string{summaryFlag}, func(s *story, _ string) { s.planLaunch(searchFlag) }},
	{1, splitFlags, (*story).planRampUnderMaxStep},
	{1, []string{modelFlag}, (*story).renameRule},
	{1, segmentFlags, (*story).renameSegment},
	{1, segmentFlags, (*story).promoteSharedSegment},
	{1, []string{saleFlag}, (*story).revertNewFlag},
	{1, []string{saleFlag}, (*story).applyOutdatedCheckout},
}

// storyOpening leads to a situation that random steps seldom reach. The choices within its steps are still random.
type storyOpening struct {
	flags                   []string
	isPromoted, isProtected bool // what the setup must have
	steps                   []func(s *story, flag string)
}

func openWith(flags []string, steps ...func(s *story, flag string)) storyOpening {
	return storyOpening{flags: flags, steps: steps}
}

func (o storyOpening) promoted() storyOpening  { o.isPromoted = true; return o }
func (o storyOpening) protected() storyOpening { o.isProtected = true; return o }

var storyOpenings = []storyOpening{
	openWith(splitFlags, (*story).commitOtherRaise, (*story).commitDisable).protected(),
	openWith(splitFlags, (*story).raise, (*story).commitOtherRaise, (*story).commitCut).protected(),
	openWith(splitFlags, (*story).freeze, (*story).commitSwap).protected(),
	openWith(splitFlags, (*story).planRamp, (*story).freeze, (*story).waitAWhile),
	openWith(splitFlags, (*story).planRamp, (*story).kill, (*story).waitAWhile),
	openWith(splitFlags, (*story).startRollout, (*story).editDescription, (*story).cut),
	openWith(splitFlags, (*story).disable, (*story).commitRaise),
	openWith(splitFlags, (*story).raise, (*story).disable, (*story).undo),
	openWith(splitFlags, (*story).scheduleWithoutEnd, (*story).commitRaise, (*story).commitCut, (*story).commitRaise),
	openWith(leveledFlags, (*story).planLaunch, (*story).kill, (*story).endStop, (*story).resumePlans),
	openWith(leveledFlags, (*story).planWindow, (*story).cut),
	openWith(leveledFlags, (*story).planWindow, (*story).commitCut),
	openWith(leveledFlags, (*story).planLaunch, (*story).backUpOrRestore, (*story).cut, (*story).backUpOrRestore),
	openWith([]string{exportFlag}, (*story).planLaunch, (*story).removeCustomers),
	openWith([]string{searchFlag, exportFlag, summaryFlag}, (*story).addCustomer, (*story).disable),
	openWith([]string{saleFlag}, (*story).scheduleWithoutEnd, (*story).commitCut).promoted(),
	openWith([]string{saleFlag}, (*story).planBusinessHours, (*story).cut, (*story).resumePlans),
}

// generateScript returns a story in which most steps concern one flag.
func generateScript(seed uint64) storyScript {
	r := rand.New(rand.NewPCG(seed, 0))
	script := storyScript{setup: generateSetup(r)}
	focus := pickOne(r, modelFlag, modelFlag, modelFlag, searchFlag, searchFlag, exportFlag, exportFlag, saleFlag, saleFlag, summaryFlag,
		shopConfig)
	if r.IntN(3) == 0 {
		opening := pickOne(r, storyOpenings...)
		focus = pickOne(r, opening.flags...)
		if opening.isPromoted || opening.isProtected {
			script.setup.isPromoted, script.setup.isProtected = opening.isPromoted, opening.isProtected
		}
		for _, run := range opening.steps {
			script.steps = append(script.steps, storyStep{run, focus, r.Uint64()})
		}
	}
	for length := 4 + r.IntN(6); len(script.steps) < length; {
		flag, kinds := focus, otherSteps
		if r.IntN(8) == 0 {
			flag = pickOne(r, allStoryFlags...)
		}
		if len(script.steps) == 0 || r.IntN(6) == 0 {
			kinds = planningSteps
		}
		script.steps = append(script.steps, storyStep{pickStepKind(r, kinds, flag).run, flag, r.Uint64()})
	}
	script.steps = append(script.steps, storyStep{(*story).revealAll, focus, r.Uint64()})
	return script
}

func pickStepKind(r *rand.Rand, kinds []stepKind, flag string) stepKind {
	var weighted []stepKind
	for _, kind := range kinds {
		if slices.Contains(kind.flags, flag) {
			weighted = append(weighted, slices.Repeat([]stepKind{kind}, kind.weight)...)
		}
	}
	return pickOne(r, weighted...)
}

type storyRunner struct {
	t      *testing.T
	cli    *cliBridge
	rules  map[storyRule]bool
	starts map[storySetup]storyStart
}

// run runs a script until it breaks a rule.
func (r *storyRunner) run(script storyScript) (s *story) {
	if _, ok := r.starts[script.setup]; !ok {
		r.starts[script.setup] = createStoryStart(r.t, r.cli, script.setup)
	}
	synctest.Test(r.t, func(t *testing.T) {
		s = newStory(t, r.cli, script.setup)
		s.rules = r.rules
		s.load(r.starts[script.setup])
		for _, step := range script.steps {
			if s.isOver {
				return
			}
			s.random = rand.New(rand.NewPCG(step.seed, 0))
			step.run(s, step.flag)
			s.checkExpectations()
		}
	})
	return s
}

// shrink removes every step without which the story still breaks the same rule.
func (r *storyRunner) shrink(s *story, script storyScript) *story {
	for i := len(script.steps) - 1; i >= 0; i-- {
		shorter := storyScript{script.setup, slices.Delete(slices.Clone(script.steps), i, i+1)}
		if result := r.run(shorter); result.broken == s.broken {
			s, script = result, shorter
		}
	}
	return s
}
