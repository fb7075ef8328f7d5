package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// CommandDiff describes what a command would change, for previews and change requests. It is never stored or hashed.
type CommandDiff struct {
	Object model.ObjectKind // as in Target, or "schedule"
	Key    string
	Action string   // "create", "update" or "delete"
	Before []byte   // record of the flag or segment; nil if it did not exist, and for other objects
	After  Content  // the flag, segment, schedule or template that the command writes; empty if it writes none, or if that is not known
	Lines  []string // the change in words; nil if it follows from comparing Before with After
	Switch string   // JSON name of the boolean flag field that the command sets, if it does nothing else
	On     bool     // the new value of Switch
}

const (
	actionCreate = "create"
	actionUpdate = "update"
	actionDelete = "delete"
)

// DiffCommand describes a command relative to the flags and segments that env had at a revision. A command that cannot be part of a
// Batch is described by its verb alone. The result shares memory with env and c, and must not be modified.
func DiffCommand(env *Environment, c Command, revision uint64) CommandDiff {
	b, ok := c.(batchable)
	if !ok {
		return CommandDiff{Object: model.ObjectEnvironment, Action: c.Verb()}
	}
	t := c.target()
	d := CommandDiff{Object: t.Object, Key: t.Key, Action: actionUpdate}
	if kindNamed(t.Object).isItem {
		for _, v := range slices.Backward(env.versionsForRequests(t.Object, t.Key)) {
			if v.Revision <= revision {
				d.Before = v.fullVersion().Record
				break
			}
		}
	}
	b.diff(env, &d)
	return d
}

func (d *CommandDiff) put(after Content) {
	d.After = after
	if d.Before == nil {
		d.Action = actionCreate
	}
}

// setSwitch describes setting a boolean field. After stays empty if an earlier command of the same batch creates the flag.
func (d *CommandDiff) setSwitch(name string, on bool, set func(*evaluator.Flag)) {
	d.Switch, d.On, d.Lines = name, on, []string{fmt.Sprintf("%s %t → %t", name, !on, on)}
	if d.Before != nil {
		f := (&FlagRecord{Record: d.Before}).Flag()
		previous := f.Canonical()
		if set(f); bytes.Equal(previous, f.Canonical()) {
			d.Lines = []string{fmt.Sprintf("%s set to %t, as it was when the request was made", name, on)}
		}
		d.After.Flags = []*evaluator.Flag{f}
	}
}

// setSchedule names a schedule by the flag or rule that it controls.
func (d *CommandDiff) setSchedule(flag, rule string) {
	d.Object, d.Key, d.Before = "schedule", flag, nil
	if rule != "" {
		d.Key += "/" + rule
	}
}

func (put PutFlag) diff(env *Environment, d *CommandDiff) {
	d.put(Content{Flags: []*evaluator.Flag{put.Flag}})
	if put.Cuts+put.Ends != "" && d.Before != nil && env.historyOf(model.ObjectFlag, put.Flag.Key).matches(put.Flag.Canonical(), d.Before) {
		d.Lines = []string{"serves its definition instead of a schedule"}
	}
}

func (put PutSegment) diff(_ *Environment, d *CommandDiff) {
	d.put(Content{Segments: []*evaluator.Segment{put.Segment}})
}

func (DeleteFlag) diff(_ *Environment, d *CommandDiff)    { d.Action = actionDelete }
func (DeleteSegment) diff(_ *Environment, d *CommandDiff) { d.Action = actionDelete }
func (kill Kill) diff(_ *Environment, d *CommandDiff)     { d.Lines = []string{"killed: " + kill.Reason} }
func (Unkill) diff(_ *Environment, d *CommandDiff)        { d.Lines = []string{"no longer killed"} }

func (set SetEnabled) diff(_ *Environment, d *CommandDiff) {
	d.setSwitch("enabled", set.Enabled, func(f *evaluator.Flag) { f.Enabled = set.Enabled })
}

func (set SetArchived) diff(_ *Environment, d *CommandDiff) {
	d.setSwitch("archived", set.Archived, func(f *evaluator.Flag) { f.Archived = set.Archived })
}

func (restore Restore) diff(env *Environment, d *CommandDiff) {
	var after Content
	switch put := restore.write(env, nil).(type) {
	case PutSegment:
		after.Segments = []*evaluator.Segment{put.Segment}
	case PutFlag:
		after.Flags = []*evaluator.Flag{env.WithMigratedDates(put.Flag, restore.Revision)}
	}
	d.put(after)
}

func (em EditMembers) diff(_ *Environment, d *CommandDiff) {
	d.Lines = append(keyLines("adds", em.Add), keyLines("removes", em.Remove)...)
	if em.Until != "" {
		d.Lines = append(d.Lines, "end date of the added keys: "+em.Until)
	}
	if d.Before != nil { // otherwise an earlier command of the same batch creates the segment
		d.After.Segments = []*evaluator.Segment{em.On((&SegmentRecord{Record: d.Before}).Segment())}
	}
}

// keyLines lists the first keys of a membership edit.
func keyLines(verb string, keys []string) []string {
	const limit = 20
	switch {
	case len(keys) == 0:
		return nil
	case len(keys) > limit:
		return []string{fmt.Sprintf("%s %s and %d more", verb, strings.Join(keys[:limit], ", "), len(keys)-limit)}
	}
	return []string{verb + " " + strings.Join(keys, ", ")}
}

// A schedule from a file has levels and replaces the one that controls the same target. A schedule with an action is always new.
func (put PutSchedule) diff(env *Environment, d *CommandDiff) {
	s := put.Schedule
	d.setSchedule(s.Flag, s.Rule)
	d.put(Content{Schedules: []*model.Schedule{s}})
	if s.Action != "" {
		d.Lines = []string{scheduleText(env.withInferredVariant(s))}
		return
	}
	for _, x := range env.Overrides(s.Flag) {
		if x.Schedule != nil && x.Controls == s.RolloutTarget() {
			d.Action = actionUpdate
		}
	}
	var levels []string
	for _, l := range s.Levels {
		levels = append(levels, fmt.Sprintf("%s from %s", model.Percent(l.Weight), l.At))
	}
	d.Lines = []string{s.Variant + " " + strings.Join(levels, ", ")}
}

// withInferredVariant returns a new percentage schedule with the variant that it gets if its author has named none.
func (e *Environment) withInferredVariant(s *model.Schedule) *model.Schedule {
	if s.Action != model.ActionPercentage || s.Variant != "" {
		return s
	}
	inferred := *s
	inferred.Variant = "the feature" // its flag or rule is created by the same request
	if f := e.storedFlag(s.Flag); f != nil && model.ServeAt(f, s.RolloutTarget()) != nil {
		inferred.Variant = cmp.Or(onVariant(f, model.ServeAt(f, s.RolloutTarget())), inferred.Variant)
	}
	return &inferred
}

// scheduleText describes the action and the times of a schedule.
func scheduleText(s *model.Schedule) string {
	what := strings.ToLower(string(s.Action))
	switch s.Action {
	case model.ActionValue:
		what = "serve " + s.Variant
		if s.Value != nil {
			what = "serve " + string(s.Value.AppendJSON(nil))
		}
	case model.ActionRemoveTarget:
		return fmt.Sprintf("remove the target %q at %s", s.TargetingKey, s.Start)
	case model.ActionPercentage:
		what = "serve " + s.Variant + " to " + model.Percent(s.Weight).String()
	}
	for _, part := range []struct{ word, text string }{{"at", s.Cron}, {"in time zone", s.Zone}, {"from", s.Start}, {"until", s.End}} {
		if part.text != "" {
			what += " " + part.word + " " + part.text
		}
	}
	if s.Permanent {
		what += ", permanently"
	}
	return what
}

func (drop DropSchedule) diff(_ *Environment, d *CommandDiff) {
	d.setSchedule(drop.Flag, drop.Rule)
	d.Action = actionDelete
}

func (c ResumeChange) diff(e *Environment, d *CommandDiff) {
	d.Lines = []string{"it is resumed"}
	if held, exists := e.Change(c.ID); exists {
		d.Lines = []string{held.describeResume()}
	}
}

// describeResume tells an approver what the resume of the request permits.
func (c *Change) describeResume() string {
	name, noun := fmt.Sprintf("request %q", c.Title), "change"
	if c.Kind == ChangePromotion {
		name, noun = "the promotion from "+c.Promotion.Source, "promotion"
	}
	permitted := "be applied"
	if c.StartTime() != 0 {
		permitted = "run from " + timeText(c.StartTime())
	}
	return fmt.Sprintf("%s is resumed, so it can %s; hoist %s get %s shows its effect", name, permitted, noun, c.ID)
}

func (sw SwitchSchedule) diff(_ *Environment, d *CommandDiff) {
	d.setSchedule(sw.Flag, sw.Rule)
	d.Lines = []string{sw.ID + ifElse(sw.Running, " resumes", " pauses")}
}

func (put PutRoute) diff(_ *Environment, d *CommandDiff) {
	d.Lines = []string{"by flag " + put.Plan.Flag + ", users by " + put.Plan.User}
	for _, t := range put.Plan.Targets {
		d.Lines = append(d.Lines, t.Variant+" to "+t.Target)
	}
	for _, match := range put.Plan.Matches {
		d.Lines = append(d.Lines, match.On+"="+match.Value+" gets "+match.Variant)
	}
}

func (del DeleteRoute) diff(_ *Environment, d *CommandDiff) {
	if del.Output == "" {
		d.Action = actionDelete
		return
	}
	d.Lines = []string{"removes the proxy " + del.Output}
}

func (start StartRollout) diff(_ *Environment, d *CommandDiff) {
	d.Object, d.Key, d.Before, d.Action = model.ObjectRollout, start.Plan.Name, nil, actionCreate
	d.Lines = []string{ifElse(start.Supersede, "start, and replace a live rollout", "start")}
}

func (transition TransitionRollout) diff(_ *Environment, d *CommandDiff) {
	d.Lines = []string{withReason(string(transition.Action), transition.Reason)}
}

func (transition TransitionExperiment) diff(_ *Environment, d *CommandDiff) {
	d.Lines = []string{withReason(strings.TrimSpace(string(transition.Action)+" "+transition.Variant), transition.Reason)}
}
