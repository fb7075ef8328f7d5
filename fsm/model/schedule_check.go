package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

// Bounds of one schedule, and of the schedules of one flag.
const (
	maxLevels   = 256
	maxMetadata = 16
	maxCron     = 128
)

// Check validates the schedule without its flag.
func (s *Schedule) Check() evaluator.Problems {
	var problems evaluator.Problems
	for _, p := range CheckSchedule(s) {
		p.Field = strings.TrimPrefix(p.Field, "/schedule")
		problems = append(problems, p)
	}
	return problems
}

// CheckSchedule is like Schedule.Check, but field paths are relative to the command and start with /schedule.
func CheckSchedule(s *Schedule) evaluator.Problems {
	if s == nil {
		return ProblemAt("/schedule", "command.required", "a schedule is required")
	}
	problems := CheckKey("/schedule/flag", s.Flag)
	problems = append(problems, CheckText("/schedule/salt", s.Salt, MaxName)...)
	problems = append(problems, CheckText("/schedule/by", s.By, MaxName)...)
	problems = append(problems, CheckText("/schedule/name", s.Name, MaxName)...)
	if s.Rule != "" {
		problems = append(problems, CheckKey("/schedule/rule", s.Rule)...)
	}
	if !evaluator.ValidHash(s.Hash) {
		problems = append(problems, problem("/schedule/hash", "split.hash", textf("hash %q is unknown", s.Hash))...)
	}
	problems = append(problems, checkTargetEnd(s)...)
	if s.Declared() {
		return append(problems, checkLevels(s)...)
	}
	problems = append(problems, checkAction(s)...)
	problems = append(problems, checkTimes(s)...)
	return append(problems, checkMetadata(s)...)
}

// checkLevels validates a schedule from a file: its times must ascend, and it must not have fields that need an action.
func checkLevels(s *Schedule) evaluator.Problems {
	problems := append(CheckKey("/schedule/variant", s.Variant), CheckKey("/schedule/base", s.Base)...)
	if s.Variant == s.Base {
		problems = append(problems, ProblemAt("/schedule/base", "schedule.base", "base and variant must differ")...)
	}
	if s.ID+s.Name+s.Start+s.End+s.Cron != "" || s.Permanent || s.Value != nil || s.Weight != 0 {
		problems = append(problems, ProblemAt("/schedule/action", "schedule.action",
			"a schedule with an id, name, time, cron, value or weight needs an action: ENABLE, DISABLE, SET_VALUE or SET_PERCENTAGE")...)
	}
	if len(s.Levels) == 0 || len(s.Levels) > maxLevels {
		problems = append(problems, problem("/schedule/levels", "schedule.levels", textf("a schedule has 1 to %d levels", maxLevels))...)
	}
	for i, l := range s.Levels {
		field := fmt.Sprintf("/schedule/levels/%d", i)
		problems = append(problems, checkInstant(field+"/at", l.At)...)
		if i > 0 && l.At <= s.Levels[i-1].At {
			problems = append(problems, ProblemAt(field+"/at", "schedule.order", "the times of the levels must be in ascending order")...)
		}
		problems = append(problems, checkWeight(field+"/weight", l.Weight)...)
	}
	return problems
}

func checkInstant(field, text string) evaluator.Problems {
	if t, err := time.Parse(InstantLayout, text); err != nil || t.Format(InstantLayout) != text {
		return problem(field, "schedule.at", textf("%q is not a time like 2026-12-31T00:00:00.000Z", text))
	}
	return nil
}

func checkWeight(field string, weight int) evaluator.Problems {
	if weight < 0 || weight > int(All) {
		return ProblemAt(field, "weights.range", "a weight is 0 to 100000 (thousandths of a percent)")
	}
	return nil
}

// checkAction validates a schedule's action and the fields that it requires.
func checkAction(s *Schedule) evaluator.Problems {
	var problems evaluator.Problems
	if !slices.Contains([]Action{ActionEnable, ActionDisable, ActionValue, ActionPercentage, ActionRemoveTarget}, s.Action) {
		return problem("/schedule/action", "schedule.action", textf("%q is not ENABLE, DISABLE, SET_VALUE or SET_PERCENTAGE", s.Action))
	}
	if len(s.Levels) > 0 {
		problems = append(problems, ProblemAt("/schedule/levels", "schedule.levels", "levels and an action do not go together")...)
	}
	switch {
	case s.RolloutTarget() == TargetEnabled && s.Rule != "":
		problems = append(problems,
			ProblemAt("/schedule/rule", "schedule.rule", "ENABLE and DISABLE apply to the whole flag; remove the rule")...)
	case s.Action == ActionValue && s.Value == nil && s.Variant == "":
		problems = append(problems,
			ProblemAt("/schedule/targetValue", "schedule.value", "SET_VALUE needs the key of a variant, or the value of a config")...)
	case s.Action == ActionPercentage:
		problems = append(problems, checkWeight("/schedule/targetPercentage", s.Weight)...)
	}
	if s.Variant != "" {
		problems = append(problems, CheckKey("/schedule/targetValue", s.Variant)...)
	}
	if s.Base != "" {
		problems = append(problems, CheckKey("/schedule/base", s.Base)...)
	}
	return problems
}

// checkTargetEnd validates the fields that belong to ActionRemoveTarget.
func checkTargetEnd(s *Schedule) evaluator.Problems {
	switch isEnd := s.Action == ActionRemoveTarget; {
	case isEnd != (s.TargetingKey != ""):
		return ProblemAt("/schedule/targetingKey", "schedule.target", "REMOVE_TARGET needs a targeting key, and no other action takes one")
	case isEnd && (!s.Permanent || s.Rule+s.Variant+s.Base != "" || s.Value != nil):
		return ProblemAt("/schedule/action", "schedule.target", "REMOVE_TARGET is permanent, and takes no rule, variant or value")
	}
	return CheckText("/schedule/targetingKey", s.TargetingKey, MaxName)
}

// checkTimes validates the times of a schedule with an action. It does not interpret the cron expression or the zone, because time zone
// databases may differ between releases.
func checkTimes(s *Schedule) evaluator.Problems {
	var problems evaluator.Problems
	if s.Cron == "" || s.Start != "" {
		problems = append(problems, checkInstant("/schedule/startTime", s.Start)...)
	}
	if s.End != "" {
		problems = append(problems, checkInstant("/schedule/endTime", s.End)...)
		if s.End <= s.Start {
			problems = append(problems, ProblemAt("/schedule/endTime", "schedule.order", "the end is not after the start")...)
		}
	}
	problems = append(problems, CheckText("/schedule/cron", s.Cron, maxCron)...)
	problems = append(problems, CheckText("/schedule/timezone", s.Zone, MaxName)...)
	if s.Cron != "" && len(strings.Fields(s.Cron)) != 5 {
		problems = append(problems, ProblemAt("/schedule/cron", "schedule.cron",
			"a cron expression has five fields: minute, hour, day of month, month, day of week")...)
	}
	if s.Permanent && (s.Cron != "" || s.End != "") {
		problems = append(problems, ProblemAt("/schedule/land", "schedule.land",
			"only a one-time schedule can be permanent, not a window or a recurring schedule")...)
	}
	return problems
}

func checkMetadata(s *Schedule) evaluator.Problems {
	if len(s.Metadata) > maxMetadata {
		return problem("/schedule/metadata", "schedule.metadata", textf("at most %d entries", maxMetadata))
	}
	var problems evaluator.Problems
	for _, key := range slices.Sorted(maps.Keys(s.Metadata)) {
		problems = append(problems, CheckText("/schedule/metadata/"+key, key, MaxName)...)
		problems = append(problems, CheckText("/schedule/metadata/"+key, s.Metadata[key], MaxReason)...)
	}
	return problems
}
