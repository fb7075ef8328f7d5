package model

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

// InstantLayout is the time layout of schedules: UTC with milliseconds, so that string order equals time order.
const InstantLayout = "2006-01-02T15:04:05.000Z"

// Instant formats a Unix time in milliseconds as InstantLayout.
func Instant(ms int64) string { return time.UnixMilli(ms).UTC().Format(InstantLayout) }

// OwnerSchedule is the prefix of the owner of a schedule's override, and the label of what a schedule serves. The schedule's ID follows, or
// the controlled part for a schedule from a file.
const OwnerSchedule = "schedule"

// TargetEnabled is the controlled part of an override that enables or disables the flag.
const TargetEnabled = "enabled"

// Action is what a schedule does when its time comes.
type Action string

// The actions. A schedule without an action changes the percentage of users according to its Levels.
const (
	ActionEnable     Action = "ENABLE"
	ActionDisable    Action = "DISABLE"
	ActionValue      Action = "SET_VALUE"
	ActionPercentage Action = "SET_PERCENTAGE"

	// ActionRemoveTarget is the end date of an individual target. It is always permanent, and needs state version 7.
	ActionRemoveTarget Action = "REMOVE_TARGET"
)

// Schedule overrides what a flag serves at given times. The flag's definition takes effect again when the schedule is removed.
//
// A schedule from a file has Levels and no ID. There is at most one per rule or default, and it controls that part from the start.
//
// Other schedules have an ID, an action and times. Start alone makes a one-time schedule, Start and End a window, and Cron a recurring
// schedule. They control their part of the flag only while they are in effect.
type Schedule struct {
	ID string `json:"id,omitempty"` // Assigned by the server. Schedules in files have none.
	// Display name of a schedule that has an `action`.
	Name string `json:"name,omitempty"`
	Flag string `json:"flag"` // Key of the flag.
	// ID of the rule whose result the schedule sets. If it is empty, the schedule sets what the flag serves when no rule matches.
	Rule string `json:"rule,omitempty"`
	// ENABLE, DISABLE, SET_VALUE, SET_PERCENTAGE or REMOVE_TARGET, for a schedule that was created with a command or the API. A schedule in
	// a file has `levels` instead.
	Action  Action `json:"action,omitempty"`
	Variant string `json:"variant,omitempty"` // Variant for the scheduled percentage of users.
	// Variant for the users who are outside the scheduled percentage. Required with `levels`.
	Base string `json:"base,omitempty"`
	// Context attribute whose value is hashed to assign a user to a variant. Default: targetingKey.
	By string `json:"by,omitempty"`
	// String that is hashed together with the attribute `by` to assign users to variants.
	Salt string `json:"salt,omitempty"`
	// Hashing scheme that assigns users to variants. Default: murmur3-32.
	Hash string `json:"hash,omitempty"`
	// The percentages of users who get `variant`, each with its start time, in chronological order. Before the first of these times, all
	// users get the variant `base`.
	Levels []Level `json:"levels,omitempty"`
	// The value that the action SET_VALUE gives to a config.
	Value *evaluator.Value `json:"value,omitzero"`
	// The percentage that the action SET_PERCENTAGE sets, in thousandths of a percent: 50000 is 50%. A file may write 50%
	// instead, and must do so up to 0.1%.
	Weight int `json:"weight,omitzero"`
	// When the action runs, in UTC with milliseconds, such as 2030-12-01T06:00:00.000Z. With `cron`, it is the earliest time of a run.
	Start string `json:"start,omitempty"`
	// When the schedule stops overriding the flag, which then serves its own definition again. It has the same format as `start`.
	End string `json:"end,omitempty"`
	// Cron expression with five fields that makes the action recur. Its times are in the time zone `zone`.
	Cron string `json:"cron,omitempty"`
	Zone string `json:"zone,omitempty"` // IANA time zone.
	// If true, a one-time schedule edits the flag's definition permanently. Otherwise it overrides what the flag serves, and leaves the
	// definition unchanged.
	Permanent bool              `json:"land,omitzero"`
	Metadata  map[string]string `json:"metadata,omitempty"`

	// Key of the user whom the action REMOVE_TARGET removes from the flag's individually targeted users.
	TargetingKey string `json:"targetingKey,omitempty"`
}

// Level serves the schedule's variant to Weight thousandths of a percent of users, starting at At.
type Level struct {
	// When the percentage takes effect. A file may use any RFC 3339 time, which hoist stores in UTC with milliseconds, such as
	// 2030-12-01T06:00:00.000Z.
	At string `json:"at"`
	// Percentage of users who get the schedule's variant, in thousandths of a percent: 50000 is 50%.
	Weight int `json:"weight"`
}

// Equal reports whether two schedules have the same canonical JSON.
func (s *Schedule) Equal(o *Schedule) bool { return bytes.Equal(s.Record(), o.Record()) }

// Record is the canonical JSON of the schedule.
func (s *Schedule) Record() []byte { return MustEncode(s) }

// DecodeSchedule strictly decodes one schedule; unknown fields are an error.
func DecodeSchedule(record []byte) (*Schedule, error) {
	s := &Schedule{}
	if err := evaluator.Decode(record, s); err != nil {
		return nil, fmt.Errorf("a schedule: %w", err)
	}
	return s, nil
}

// RolloutTarget returns the part of the flag that the schedule controls.
func (s *Schedule) RolloutTarget() string {
	switch {
	case s.Action == ActionEnable, s.Action == ActionDisable:
		return TargetEnabled
	case s.Action == ActionRemoveTarget:
		return "target:" + s.TargetingKey
	case s.Rule == "":
		return TargetDefault
	}
	return TargetRule + s.Rule
}

// Declared reports whether the schedule is declared in a file, with Levels instead of an action.
func (s *Schedule) Declared() bool { return s.Action == "" }

// Owner returns the owner of the schedule's override.
func (s *Schedule) Owner() string {
	if s.Declared() {
		return OwnerSchedule + "/" + s.RolloutTarget()
	}
	return OwnerSchedule + "/" + s.ID
}

// PublicID returns the ID by which users name the schedule. That of a schedule from a file is FLAG:default or FLAG:rule:RULE.
func (s *Schedule) PublicID() string {
	if s.Declared() {
		return s.Flag + ":" + s.RolloutTarget()
	}
	return s.ID
}

// Instants returns the times at which the schedule acts, or nil for a recurring schedule.
func (s *Schedule) Instants() []string {
	switch {
	case s.Declared():
		out := make([]string, len(s.Levels))
		for i, l := range s.Levels {
			out[i] = l.At
		}
		return out
	case s.Cron != "":
		return nil
	case s.End != "":
		return []string{s.Start, s.End}
	}
	return []string{s.Start}
}

// Reached returns the number of instants at or before now. Missed instants are collapsed into the latest one.
func (s *Schedule) Reached(now int64) int {
	text, n := Instant(now), 0
	for _, at := range s.Instants() {
		if at <= text {
			n++
		}
	}
	return n
}

// EffectAt returns what the schedule serves at the given progress, or nil if the flag's definition applies.
func (s *Schedule) EffectAt(p *Progress) *Effect {
	if !p.On || p.State == ScheduleSuspended || s.Action == ActionRemoveTarget {
		return nil
	}
	if p.Cut != nil {
		cut := *p.Cut
		if cut.Split != nil {
			cut.Split = new(*cut.Split) // like any other result, it is private
		}
		return &Effect{Serve: cut}
	}
	switch s.Action {
	case ActionEnable, ActionDisable:
		on := s.Action == ActionEnable
		return &Effect{Enabled: &on}
	case ActionValue:
		if s.Value != nil {
			return &Effect{Value: s.Value}
		}
		return &Effect{Serve: evaluator.Serve{Variant: s.Variant, Label: OwnerSchedule}}
	case ActionPercentage:
		return &Effect{Serve: s.continueSplit(p.Split, s.Weight)}
	}
	// A schedule from a file serves Base to all users before its first level.
	if p.Reached == 0 {
		return &Effect{Serve: s.Share(0)}
	}
	return &Effect{Serve: s.continueSplit(p.Split, s.Levels[p.Reached-1].Weight)}
}

// Share serves the schedule's variant to weight of the users, and Base to the rest. 0% and 100% use no split, so they need no bucketing
// key.
func (s *Schedule) Share(weight int) evaluator.Serve {
	switch weight {
	case 0:
		return evaluator.Serve{Variant: s.Base, Label: OwnerSchedule}
	case int(All):
		return evaluator.Serve{Variant: s.Variant, Label: OwnerSchedule}
	}
	weights := []evaluator.Weight{{Variant: s.Variant, Weight: weight}, {Variant: s.Base, Weight: int(All) - weight}}
	return evaluator.Serve{Label: OwnerSchedule, Split: &evaluator.Split{By: s.By, Salt: s.Salt, Hash: s.Hash, Missing: s.Base,
		Weights: weights, Ranges: evaluator.Reallocate(nil, weights)}}
}

// continueSplit is Share with the bucketing of an earlier split, of whose users as few as possible move. earlier may be nil.
func (s *Schedule) continueSplit(earlier *evaluator.Split, weight int) evaluator.Serve {
	serve := s.Share(weight)
	if earlier == nil || serve.Split == nil {
		return serve
	}
	split := *earlier
	split.Weights = serve.Split.Weights
	// Imported ranges can exceed their weight by a unit, which Reallocate would take away.
	if !slices.Contains(earlier.Weights, split.Weights[0]) || !slices.Contains(earlier.Weights, split.Weights[1]) {
		split.Ranges = evaluator.Reallocate(earlier.Ranges, split.Weights)
	}
	if split.Missing != "" && split.Missing != s.Variant {
		split.Missing = s.Base
	}
	serve.Split = &split
	return serve
}
