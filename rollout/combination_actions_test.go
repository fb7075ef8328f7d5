package rollout_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout"
)

// actions lists the steps of the combination test. An action builds its command as the API does, and does nothing if its object is missing.
var actions = []struct {
	run    func(*operator)
	weight int
	always bool // part of every sequence
}{
	{(*operator).editFlag, 4, true},
	{(*operator).waitAWhile, 2, true},
	{(*operator).changeMetric, 1, true},
	{(*operator).editSegment, 2, false},
	{(*operator).removeObject, 1, false},
	{(*operator).applyFiles, 3, false},
	{(*operator).killFlag, 2, false},
	{(*operator).unkillFlag, 1, false},
	{(*operator).freeze, 2, false},
	{(*operator).unfreeze, 1, false},
	{(*operator).guardByDefault, 1, false},
	{(*operator).cancelGuard, 1, false},
	{(*operator).startRandomRollout, 2, false},
	{(*operator).transitionRandomRollout, 2, false},
	{(*operator).runExperiment, 2, false},
	{(*operator).addSchedule, 2, false},
	{(*operator).advanceSchedule, 1, false},
	{(*operator).requestChange, 3, false},
	{(*operator).promote, 2, false},
	{(*operator).transitionChange, 1, false},
	{(*operator).undoFlag, 2, false},
	{(*operator).restoreObject, 1, false},
	{(*operator).revertEnvironment, 1, false},
	{(*operator).rollBackPromotion, 1, false},
	{(*operator).suspendClients, 1, false},
	{(*operator).restart, 1, false},
	{(*operator).overlapRequests, 2, false},
}

func (o *operator) waitAWhile() {
	o.advanceAndRecord(pick(o.random, 3*time.Second, 11*time.Second, 25*time.Second, 47*time.Second, 70*time.Second))
}

func (o *operator) changeMetric() {
	c := healthChange{metricNames[0], time.Now(), pick(o.random, failing, failing, failing, failing, healthy, healthy, silent, unreachable)}
	if o.chance(40) { // the second metric more often has no data
		c.metric, c.health = metricNames[1], pick(o.random, failing, healthy, silent, unreachable)
	}
	o.addNote("# metric %s is %s", c.metric, c.health)
	o.mu.Lock()
	o.metrics = append(o.metrics, c)
	o.mu.Unlock()
	o.advanceAndRecord(pick(o.random, commandPause, 7*time.Second, 27*time.Second))
}

func (o *operator) suspendClients() {
	d := pick(o.random, 15*time.Second, 100*time.Second)
	o.addNote("# the clients receive no updates for %s", d)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.outages = append(o.outages, outage{o.lastFrame().revision, time.Now().Add(d)})
}

// randomlyEdit returns a copy of a flag with one random edit, and describes the edit.
func (o *operator) randomlyEdit(old *evaluator.Flag) (*evaluator.Flag, string) {
	f, variant := *old, pick(o.random, "off", "blue", "green", "green")
	switch o.random.IntN(8) {
	case 0:
		f.Enabled = !f.Enabled
		return &f, fmt.Sprint("enabled=", f.Enabled)
	case 1:
		f.Description = fmt.Sprint("text-", o.random.IntN(100))
		return &f, "description=" + f.Description
	case 2, 3:
		if len(f.Prerequisites) > 0 {
			f.Prerequisites = nil
			return &f, "prerequisite=none"
		}
		if needs := pick(o.random, flagKeys[0], flagKeys[0], flagKeys[1], flagKeys[2]); needs != f.Key {
			f.Prerequisites = prerequisiteOn(needs)
			return &f, "prerequisite=" + needs
		}
	case 4:
		if len(f.Rules) > 0 {
			f.Rules = nil
			return &f, "rule=none"
		}
		segment := pick(o.random, segmentKeys[:]...)
		f.Rules = segmentRules(segment, variant)
		return &f, fmt.Sprintf("rule=%s:%s", segment, variant)
	}
	if variant == f.Default.Variant {
		variant = otherVariant(&f)
	}
	f.Default = &evaluator.Serve{Variant: variant}
	return &f, "default=" + variant
}

// otherVariant returns a variant that is on, and that the flag's default does not serve.
func otherVariant(f *evaluator.Flag) string {
	if f.Default.Variant == "green" {
		return "blue"
	}
	return "green"
}

// flagDefinition returns a flag's current definition, or a new one if the flag was deleted.
func (o *operator) flagDefinition(scope model.Scope, key string) *evaluator.Flag {
	env, _ := o.lastFrame().state.Environment(scope.Tenant, scope.Environment)
	if f, ok := env.Flag(key); ok {
		return f.Flag()
	}
	return newColorFlag(key, "blue")
}

func (o *operator) flagEditCommand(scope model.Scope) (fsm.Command, string) {
	f, edit := o.randomlyEdit(o.flagDefinition(scope, o.pickFlagKey()))
	return fsm.PutFlag{Scope: scope, Flag: f}, fmt.Sprintf("flag edit %s %s", f.Key, edit)
}

func (o *operator) segmentEditCommand(scope model.Scope) (fsm.Command, string) {
	key, user := pick(o.random, segmentKeys[:]...), pick(o.random, userKeys[:]...)
	switch o.random.IntN(4) {
	case 0:
		return fsm.EditMembers{Scope: scope, Key: key, Add: []string{user}}, fmt.Sprintf("segment add %s %s", key, user)
	case 1:
		return fsm.EditMembers{Scope: scope, Key: key, Remove: []string{user}}, fmt.Sprintf("segment remove %s %s", key, user)
	case 2:
		return fsm.PutSegment{Scope: scope, Segment: &evaluator.Segment{Key: key, Owner: teamOf[key], Include: []string{user}}},
			fmt.Sprintf("segment put %s include=%s", key, user)
	}
	flag := pick(o.random, flagKeys[:3]...)
	return fsm.PutSegment{Scope: scope, Segment: &evaluator.Segment{Key: key, Owner: teamOf[key], Rules: rulesMatchingUsersOf(flag)}},
		fmt.Sprintf("segment put %s users-of=%s", key, flag)
}

func (o *operator) editFlag() {
	c, text := o.flagEditCommand(dev)
	o.sendWithRandomGuard(c, "%s", text)
}

func (o *operator) editSegment() {
	c, text := o.segmentEditCommand(dev)
	o.sendWithRandomGuard(c, "%s", text)
}

func (o *operator) removeObject() {
	switch key := o.pickFlagKey(); o.random.IntN(4) {
	case 0:
		key = pick(o.random, segmentKeys[:]...)
		o.sendWithRandomGuard(fsm.DeleteSegment{Scope: dev, Key: key}, "segment delete %s", key)
	case 1:
		archived := !o.flagDefinition(dev, key).Archived
		o.sendWithRandomGuard(fsm.SetArchived{Scope: dev, Key: key, Archived: archived}, "flag edit %s archived=%t", key, archived)
	default:
		o.sendWithRandomGuard(fsm.DeleteFlag{Scope: dev, Key: key}, "flag delete %s", key)
	}
}

// applyFiles edits the flag files, or reverts them to an earlier commit, and applies them.
func (o *operator) applyFiles() {
	if earlier := o.earlierFrame(); o.chance(20) {
		o.addNote("# files: back to those of revision %d", earlier.revision)
		o.files = earlier.files
	} else {
		for range o.random.IntN(3) {
			o.editFiles()
		}
	}
	batch, _ := rollout.FilesBatch(o.lastFrame().state, o.lastFrame().env, o.files)
	if o.chance(15) {
		o.submitChangeRequest(batch, "apply --prune")
		return
	}
	o.sendWithRandomGuard(batch, "apply --prune")
}

func (o *operator) editFiles() {
	key := o.pickFlagKey()
	at, edit := slices.Index(flagKeys[:], key), "no schedule"
	others := slices.DeleteFunc(slices.Clone(o.files.Schedules), func(s *model.Schedule) bool { return s.Flag == key })
	switch {
	case o.chance(85):
		o.files.Flags = slices.Clone(o.files.Flags)
		o.files.Flags[at], edit = o.randomlyEdit(o.files.Flags[at])
	case len(others) < len(o.files.Schedules):
		o.files.Schedules = others
	default:
		edit = "schedule from blue to green, 50% in 30s and 100% in 60s"
		o.files.Schedules = append(others, &model.Schedule{Flag: key, Variant: "green", Base: "blue", Salt: key,
			Levels: []model.Level{{At: instantIn(30 * time.Second), Weight: 50_000}, {At: instantIn(time.Minute), Weight: 100_000}}})
	}
	o.addNote("# files: %s %s", key, edit)
}

// pickIncidentFlag returns a flag that is edited, or one that others depend on.
func (o *operator) pickIncidentFlag() string { return pick(o.random, o.pickFlagKey(), flagKeys[0]) }

func (o *operator) killFlag() {
	key := o.pickIncidentFlag()
	o.send(fsm.Kill{Scope: dev, Key: key, Reason: "incident"}, nil, "flag kill %s", key)
}

func (o *operator) unkillFlag() {
	key := o.pickIncidentFlag()
	o.sendWithRandomGuard(fsm.Unkill{Scope: dev, Key: key}, "flag unkill %s", key)
}

// freezeScope returns the fields of a freeze command that select what is frozen, and the options that set them.
func freezeScope(of model.FreezeOf, flag string) (model.Scope, string) {
	switch of {
	case model.OfFlag:
		return dev, " --flag " + flag
	case model.OfTenant:
		return model.Scope{Tenant: dev.Tenant}, " --whole tenant"
	}
	return dev, ""
}

func (o *operator) freeze() {
	c := fsm.Freeze{
		Of: pick(o.random, "", "", model.OfFlag, model.OfTenant), Reason: "incident", For: pick[model.Duration](o.random, 0, 0, 50_000),
	}
	if c.Of == model.OfFlag {
		c.Flag = o.pickFlagKey()
	}
	var options string
	if c.Scope, options = freezeScope(c.Of, c.Flag); c.For > 0 {
		options += " --for " + c.For.String()
	}
	o.send(c, nil, "env freeze%s", options)
}

func (o *operator) unfreeze() {
	if f, ok := pickRecent(o.random, o.lastFrame().env.Freezes()); ok {
		o.sendUnfreeze(f.Of, f.Flag)
	}
}

func (o *operator) sendUnfreeze(of model.FreezeOf, flag string) {
	scope, options := freezeScope(of, flag)
	o.send(fsm.Unfreeze{Scope: scope, Of: of, Flag: flag}, nil, "env unfreeze%s", options)
}

func (o *operator) guardByDefault() {
	d := pick(o.random, 0, time.Minute, time.Minute, longestGuard, longestGuard)
	o.send(o.policyCommand(d), nil, "env policy --guard %s", d)
}

func (o *operator) cancelGuard() {
	running := o.lastFrame().env.RunningGuards()
	slices.Reverse(running)
	if g, ok := pickRecent(o.random, running); ok {
		o.send(fsm.EndGuard{Scope: dev, ID: g.ID, Cancel: true}, nil, "guard cancel %s", g.ID)
	}
}

func (o *operator) startRolloutCommand() (fsm.Command, string) {
	metric := pick(o.random, metricNames[:]...)
	plan := planMeasuring(metric)
	plan.Flag = o.pickFlagKey()
	plan.Name, plan.Target.Variant = plan.Flag, otherVariant(o.flagDefinition(dev, plan.Flag))
	text := fmt.Sprintf("rollout start %s --to %s --template %s --supersede", plan.Flag, plan.Target.Variant, metric)
	if o.sequence.teams {
		ring := model.PlanRing{Name: "first", Segments: []string{pick(o.random, segmentKeys[:]...)}}
		plan.Strategy, plan.Rings, text = model.StrategyRings, []model.PlanRing{ring}, text+" --ring "+ring.Segments[0]
		plan.Steps[0] = model.Step{SetRing: ring.Name}
	}
	return fsm.StartRollout{Scope: dev, Plan: plan, Supersede: true}, text
}

func (o *operator) startRandomRollout() {
	c, text := o.startRolloutCommand()
	if o.send(c, nil, "%s", text); o.chance(30) {
		o.advanceAndRecord(3 * metricInterval) // long enough to complete
	}
}

func (o *operator) transitionRandomRollout() {
	action := pick(o.random, model.RolloutActionPause, model.RolloutActionResume, model.RolloutActionPromote,
		model.RolloutActionPromoteFull, model.RolloutActionPromoteFull, model.RolloutActionAbort, model.RolloutActionRetry)
	if r, ok := pickRecent(o.random, o.lastFrame().env.Rollouts()); ok {
		o.send(fsm.TransitionRollout{Scope: dev, ID: r.ID, Action: action, Reason: "decided"}, nil, "rollout %s %s", action, r.ID)
	}
}

// runExperiment starts an experiment, or acts on an earlier one.
func (o *operator) runExperiment() {
	c := fsm.TransitionExperiment{
		Scope: dev, Action: pick(o.random, model.ExperimentPause, model.ExperimentResume,
			model.ExperimentShip, model.ExperimentShip, model.ExperimentKeep),
	}
	f := o.flagDefinition(dev, o.pickFlagKey())
	if x, ok := pickRecent(o.random, o.lastFrame().env.Experiments()); o.chance(65) && ok {
		if c.Key = x.Key; c.Action == model.ExperimentShip {
			c.Variant = x.Arms[1].Variant
		}
	} else {
		c.Key, c.Action = fmt.Sprint("test-", o.lastFrame().revision), model.ExperimentStart
		arms := []model.ExperimentArm{{Variant: f.Default.Variant, Weight: 50_000}, {Variant: otherVariant(f), Weight: 50_000}}
		o.send(fsm.PutExperiment{Scope: dev, Plan: &model.ExperimentPlan{Key: c.Key, Flag: f.Key, Metric: "sales", Arms: arms}}, nil,
			"experiment create %s --flag %s --variants %s,%s", c.Key, f.Key, arms[0].Variant, arms[1].Variant)
	}
	o.send(c, nil, "experiment %s %s", c.Action, strings.TrimSpace(c.Key+" "+c.Variant))
}

func (o *operator) addSchedule() {
	delay := pick(o.random, 5*time.Second, 40*time.Second)
	s := &model.Schedule{
		Flag: o.pickFlagKey(), Action: pick(o.random, model.ActionEnable, model.ActionDisable, model.ActionValue, model.ActionValue),
		Start: instantIn(delay),
	}
	if s.Action == model.ActionValue {
		s.Variant = otherVariant(o.flagDefinition(dev, s.Flag))
	}
	options := ""
	switch o.random.IntN(5) {
	case 0:
		s.End, options = instantIn(delay+time.Minute), " --for 1m"
	case 1:
		s.Cron, s.Zone, s.End, options = "* * * * *", "UTC", instantIn(3*time.Minute), " --cron '* * * * *' --for 3m"
	case 2, 3:
		s.Permanent, options = true, " --permanent"
	}
	o.send(fsm.PutSchedule{Scope: dev, Schedule: s}, nil, "flag schedule %s %s --in %s%s", s.Flag,
		strings.TrimSpace(string(s.Action)+" "+s.Variant), delay, options)
}

func (o *operator) advanceSchedule() {
	x, ok := pickRecent(o.random, o.lastFrame().env.Scheduled())
	switch {
	case !ok:
	case o.chance(30):
		o.send(fsm.DropSchedule{Scope: dev, Flag: x.Flag, ID: x.Schedule.ID}, nil, "flag schedule delete %s", x.Schedule.ID)
	default:
		c := fsm.SwitchSchedule{Scope: dev, Flag: x.Flag, ID: x.Schedule.ID, Running: x.Progress.State != ""}
		o.send(c, nil, "flag schedule %s %s", strings.TrimPrefix(c.Verb(), "schedule."), x.Schedule.ID)
	}
}

func (o *operator) requestChange() {
	switch o.random.IntN(6) {
	case 0:
		o.submitChangeRequest(o.segmentEditCommand(dev))
	case 1:
		o.submitChangeRequest(o.startRolloutCommand())
	case 2:
		key := o.pickIncidentFlag()
		o.submitChangeRequest(fsm.Unkill{Scope: dev, Key: key}, "flag unkill "+key)
	default:
		o.submitChangeRequest(o.flagEditCommand(dev))
	}
}

// overlapRequests lets the teams approve two requests before either is applied. Some have a start time.
func (o *operator) overlapRequests() {
	var ids []string
	for range 2 {
		c, text := pick(o.random, o.flagEditCommand, o.segmentEditCommand)(dev)
		open := fsm.OpenChange{Scope: dev, Title: "title", Commands: []fsm.Command{c}}
		if delay := pick(o.random, 0, 0, 10*time.Second, 30*time.Second); delay > 0 &&
			o.store.State().ClusterVersion() == fsm.StateVersion {
			open.StartAt, text = time.Now().Add(delay).UnixMilli(), fmt.Sprintf("%s --start-in %s", text, delay)
		}
		f := o.send(open, nil, "%s --change title", text)
		if change, ok := f.env.Opened(f.revision); ok {
			o.approveAsTeams(change)
			ids = append(ids, change.ID)
		}
	}
	for _, id := range ids {
		c, _ := o.lastFrame().env.Change(id)
		o.send(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionApply}, nil, "change apply %s", changeName(c))
	}
}

// submitChangeRequest opens a change request for a command, and usually applies or schedules it. It returns the frame that opened the
// request.
func (o *operator) submitChangeRequest(c fsm.Command, text string) *frame {
	open := must(fsm.AsChangeRequest(c, "title", "")).(fsm.OpenChange)
	if o.lastFrame().state.CheckSupported(fsm.OpenChange{Direct: true}) == nil && o.chance(20) {
		delay := pick(o.random, 5*time.Second, 40*time.Second)
		open.Direct, open.StartAt = true, time.Now().Add(delay).UnixMilli()
		return o.sendWithRandomGuard(open, "%s --start-at NOW+%s", text, delay)
	}
	f := o.sendWithRandomGuard(open, "%s --change title", text)
	if change, ok := f.env.Opened(f.revision); ok && o.chance(85) {
		o.applyOrSchedule(change)
	}
	return f
}

// changeName returns the change request or promotion as the transcript names it. Its ID is too long to read.
func changeName(c *fsm.Change) string { return fmt.Sprintf("ID-OF-REVISION-%d", c.Created) }

func (o *operator) applyOrSchedule(c *fsm.Change) {
	o.approveAsTeams(c)
	if delay := pick(o.random, 0, 0, 5*time.Second, 40*time.Second); delay > 0 {
		o.send(fsm.TransitionChange{Scope: dev, ID: c.ID, Action: fsm.ChangeActionSchedule, At: time.Now().Add(delay).UnixMilli()}, nil,
			"change schedule %s --in %s", changeName(c), delay)
		return
	}
	o.send(fsm.TransitionChange{Scope: dev, ID: c.ID, Action: fsm.ChangeActionApply}, nil, "change apply %s", changeName(c))
}

// promote edits the source environment, and promotes one flag or everything.
func (o *operator) promote() {
	edit, text := pick(o.random, o.flagEditCommand, o.flagEditCommand, o.segmentEditCommand)(promotionSource)
	o.send(edit, nil, "%s -e %s", text, promotionSource.Environment)
	c, options := fsm.OpenPromotion{Scope: dev, Source: promotionSource.Environment, Type: fsm.PromotionFull}, ""
	if o.chance(50) {
		c.Type, c.FlagIDs = fsm.PromotionSelective, []string{o.pickFlagKey()}
		options = " --flag " + c.FlagIDs[0]
	}
	f := o.sendWithRandomGuard(c, "promotion create --from %s%s", c.Source, options)
	if change, ok := f.env.Opened(f.revision); ok {
		o.send(fsm.TransitionChange{Scope: dev, ID: change.ID, Action: fsm.ChangeActionValidate}, nil,
			"promotion validate %s", changeName(change))
		o.applyOrSchedule(change)
	}
}

func (o *operator) transitionChange() {
	c, ok := pickRecent(o.random, slices.DeleteFunc(o.lastFrame().env.Changes(), func(c *fsm.Change) bool { return !c.Open() }))
	switch {
	case !ok:
	case o.chance(25):
		o.send(fsm.TransitionChange{Scope: dev, ID: c.ID, Action: fsm.ChangeActionCancel}, nil, "change cancel %s", changeName(c))
	default:
		o.applyOrSchedule(c)
	}
}

// undo sends a manual undo, directly or in a change request. It requests no guard, as an operator in an incident would not.
func (o *operator) undo(c fsm.Command, to uint64, text string) {
	if o.chance(80) {
		o.send(c, nil, "%s", text).undoesTo = to
		return
	}
	f := o.send(must(fsm.AsChangeRequest(c, "title", "")), nil, "%s --change title", text)
	if change, ok := f.env.Opened(f.revision); ok {
		f.undoesTo = to
		o.applyOrSchedule(change)
	}
}

func (o *operator) undoFlag() {
	key := o.pickFlagKey()
	if versions := o.lastFrame().env.History(model.ObjectFlag, key); len(versions) > 1 {
		to := versions[1].Revision
		o.undo(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: key, Revision: to}, max(to, o.first), "flag undo "+key)
	}
}

func (o *operator) restoreObject() {
	kind, key := model.ObjectFlag, o.pickFlagKey()
	if o.chance(40) {
		kind, key = model.ObjectSegment, pick(o.random, segmentKeys[:]...)
	}
	if versions := o.lastFrame().env.History(kind, key); len(versions) > 1 {
		to := pick(o.random, versions[1:]...).Revision
		o.undo(fsm.Restore{Scope: dev, Object: kind, Key: key, Revision: to}, max(to, o.first),
			fmt.Sprintf("%s restore %s --revision %d", kind, key, to))
	}
}

// earlierFrame returns the frame before one of the last changes of definitions, or the first frame.
func (o *operator) earlierFrame() *frame {
	f := o.lastFrame()
	for range pick(o.random, 1, 1, 2, 4) {
		f = o.frames[max(f.env.DeclaredRevision()-1, o.first)]
	}
	return f
}

// revertEnvironment builds the batch of hoist env revert. The API reads the earlier definitions from the audit log, and this action from
// the trace.
func (o *operator) revertEnvironment() {
	then, env := o.earlierFrame(), o.lastFrame().env
	if commands := fsm.Diff(dev, env, then.content(), true); len(commands) > 0 {
		commands = append(commands, fsm.Revert{Scope: dev, Base: env.DeclaredRevision(), To: then.revision})
		o.undo(fsm.Batch{Scope: dev, Since: env.Revision(), Commands: commands}, then.revision,
			fmt.Sprint("env revert --revision ", then.revision))
	}
}

func (o *operator) rollBackPromotion() {
	force := o.chance(50)
	completed := slices.DeleteFunc(o.lastFrame().env.Changes(), func(c *fsm.Change) bool { return c.Status != fsm.ChangeCompleted })
	if c, ok := pickRecent(o.random, completed); ok {
		o.send(fsm.TransitionChange{Scope: dev, ID: c.ID, Action: fsm.ChangeActionRollback, Force: force}, nil,
			"promotion rollback %s --force=%t", changeName(c), force).undoesTo = c.Executed - 1
	}
}
