package operations

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxScheduleWarnings limits the warnings about schedules, because REST returns each in a header.
const maxScheduleWarnings = 10

// scheduledFlagsOf returns the flags with overrides that a command writes or proposes to write, whether or not that changes them. It omits
// flag files, whose response has warnings of its own.
func scheduledFlagsOf(state *fsm.State, cmd fsm.Command) (keys []string) {
	t := fsm.TargetOf(cmd)
	env, ok := state.Environment(t.Tenant, t.Environment)
	if !ok {
		return nil
	}
	commands := []fsm.Command{cmd}
	switch c := cmd.(type) {
	case fsm.Batch:
		if commands = c.Commands; c.Files {
			return nil
		}
	case fsm.OpenChange:
		commands = c.Commands
	case fsm.TransitionChange:
		if change, found := env.Change(c.ID); found && c.Move == fsm.ChangeActionApply && change.Kind == fsm.ChangeEdit {
			commands = change.Commands()
		}
	}
	for _, c := range commands {
		switch c.(type) {
		case fsm.PutFlag, fsm.SetEnabled, fsm.Restore:
			if t := fsm.TargetOf(c); t.Object == model.ObjectFlag && len(env.Overrides(t.Key)) > 0 {
				keys = append(keys, t.Key)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(keys)))
}

// scheduleWarnings reports the occurrences that a write ends, and the schedules that hide it. before is the state that the write was built
// from, and keys is the result of scheduledFlagsOf.
func (wr *writer) scheduleWarnings(before *fsm.State, keys []string, w *checkedWrite, receipt *hoistv1.Receipt) (warnings []string) {
	if len(keys) == 0 || receipt.GetReplayed() {
		return nil
	}
	state := w.simulated
	if state == nil {
		state = wr.store.State()
	}
	old, existed := before.Environment(w.target.Tenant, w.target.Environment)
	env, exists := state.Environment(w.target.Tenant, w.target.Environment)
	if !existed || !exists {
		return nil
	}
	if c, ok := w.changeRequest(env, receipt); ok && isPending(c) {
		if env = w.preview.of(state, env, c).after; env == nil {
			return nil
		}
	}
	for _, key := range keys {
		warnings = append(warnings, endedOccurrenceWarnings(old.Overrides(key), env.Overrides(key))...)
		if record, ok := env.Flag(key); ok {
			for _, text := range describeHidingSchedules(record.Flag(), env.Overrides(key), true) {
				warnings = append(warnings, "scheduled: "+text)
			}
		}
	}
	if more := len(warnings) - maxScheduleWarnings; more > 0 {
		return append(warnings[:maxScheduleWarnings], fmt.Sprintf("scheduled: %d more warnings about schedules", more))
	}
	return warnings
}

// manifestScheduleWarnings reports the schedules outside the files that hide what the files declare.
func manifestScheduleWarnings(env *fsm.Environment, files fsm.Content) (warnings []*hoistv1.ManifestWarning) {
	for _, f := range files.Flags {
		for _, text := range describeHidingSchedules(f, env.Overrides(f.Key), false) {
			warnings = append(warnings, &hoistv1.ManifestWarning{Flag: f.Key, Kind: "scheduled", Message: text})
		}
	}
	return warnings
}

// endedOccurrenceWarnings names the schedules that no longer hold a flag's switch, and the next run that sets it.
func endedOccurrenceWarnings(before, after []model.Override) (warnings []string) {
	for _, x := range after {
		wasOn := func(old model.Override) bool {
			return old.Owner == x.Owner && old.Progress.On && old.Progress.Reached == x.Progress.Reached
		}
		if x.Seat == model.TargetEnabled && !x.Progress.On && slices.ContainsFunc(before, wasOn) {
			warnings = append(warnings, fmt.Sprintf("scheduled: this write ends the occurrence of schedule %s that kept flag %s %sd; %s",
				x.Schedule.ID, x.Flag, switchVerb(x.Schedule), describeNextSwitch(after, x.Schedule.Action)))
		}
	}
	return warnings
}

// describeNextSwitch describes the next run with an action among a flag's schedules.
func describeNextSwitch(overrides []model.Override, action model.Action) string {
	var next *model.Override
	for i, x := range overrides {
		// After its start, the next time of a window is its end.
		if x.Schedule != nil && x.Schedule.Action == action && x.Next() != "" && (x.Schedule.Cron != "" || x.Progress.Reached == 0) &&
			(next == nil || x.Next() < next.Next()) {
			next = &overrides[i]
		}
	}
	if next == nil {
		return fmt.Sprintf("no running schedule will %s it again", strings.ToLower(string(action)))
	}
	return fmt.Sprintf("schedule %s %ss it again at %s", next.Schedule.ID, switchVerb(next.Schedule), trimMilliseconds(next.Next()))
}

func switchVerb(s *model.Schedule) string { return strings.ToLower(string(s.Action)) }

func trimMilliseconds(instant string) string { return strings.Replace(instant, ".000Z", "Z", 1) }

// describeHidingSchedules describes each schedule because of which users do not get a part of a definition, with a remedy.
func describeHidingSchedules(declared *evaluator.Flag, overrides []model.Override, withFileSchedules bool) (texts []string) {
	if declared.Archived || model.Killed(overrides) {
		return nil
	}
	for _, x := range overrides {
		if x.Schedule == nil || x.Effect == nil || x.Schedule.Declared() && !withFileSchedules {
			continue
		}
		text := describeHiddenPart(declared, model.Effective(declared, overrides), x)
		if text == "" {
			continue
		}
		if x.Schedule.End != "" && x.Schedule.Cron == "" {
			text += ", until " + trimMilliseconds(x.Schedule.End)
		}
		if x.Schedule.Declared() {
			texts = append(texts, text+"; to end that, remove the schedule from the flag files")
		} else {
			texts = append(texts, text+"; to end that: hoist flag schedule delete "+x.Schedule.ID)
		}
	}
	return texts
}

// describeHiddenPart describes how the part that a schedule controls differs between a definition and the served flag, or returns "".
func describeHiddenPart(declared, served *evaluator.Flag, x model.Override) string {
	schedule := "schedule " + x.Schedule.ID
	if x.Schedule.Declared() {
		schedule = "a schedule from the flag files"
	}
	switch {
	case x.Effect.Enabled != nil:
		if declared.Enabled == served.Enabled {
			return ""
		}
		return fmt.Sprintf("flag %s serves %s, because %s keeps it %sd, contrary to its definition",
			x.Flag, describeWholeFlag(served), schedule, switchVerb(x.Schedule))
	case x.Effect.Value != nil:
		if declared.Value == nil || declared.Value.Equal(*x.Effect.Value) {
			return ""
		}
		return fmt.Sprintf("config %s serves %.200s instead of %.200s, because of %s",
			x.Flag, x.Effect.Value.AppendJSON(nil), declared.Value.AppendJSON(nil), schedule)
	}
	own := model.ServeAt(declared, x.Seat)
	if own == nil || !served.Enabled || describeServe(own) == describeServe(&x.Effect.Serve) {
		return ""
	}
	part := "the default"
	if x.Schedule.Rule != "" {
		part = "rule " + x.Schedule.Rule
	}
	return fmt.Sprintf("%s of flag %s serves %s instead of %s, because of %s",
		part, x.Flag, describeServe(&x.Effect.Serve), describeServe(own), schedule)
}

func describeWholeFlag(f *evaluator.Flag) string {
	switch {
	case !f.Enabled && f.Off == "":
		return "the default in your code"
	case !f.Enabled:
		return f.Off + " to all users"
	case f.Default == nil || len(f.Rules)+len(f.Prerequisites) > 0:
		return "the results of its rules"
	case f.Default.Split == nil:
		return f.Default.Variant + " to all users"
	}
	return describeServe(f.Default)
}

// describeServe returns a variant, or a split such as "10% on, 90% off".
func describeServe(s *evaluator.Serve) string {
	if s.Split == nil {
		return s.Variant
	}
	var parts []string
	for _, w := range s.Split.Weights {
		if w.Variant != "" {
			parts = append(parts, fmt.Sprintf("%s %s", model.Percent(w.Weight), w.Variant))
		}
	}
	return strings.Join(parts, ", ")
}
