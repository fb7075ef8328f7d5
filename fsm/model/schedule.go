package model

import (
	"bytes"
	"fmt"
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
	ID       string            `json:"id,omitempty"` // Assigned by the server. Schedules in files have none.
	Name     string            `json:"name,omitempty"`
	Flag     string            `json:"flag"`           // Key of the flag.
	Rule     string            `json:"rule,omitempty"` // Id of the rule that the schedule controls. Empty: the flag's default.
	Action   Action            `json:"action,omitempty"`
	Variant  string            `json:"variant,omitempty"` // Variant for the scheduled percentage of users.
	Base     string            `json:"base,omitempty"`    // Variant for all other users.
	By       string            `json:"by,omitempty"`      // Attribute to bucket by. Default: targetingKey.
	Salt     string            `json:"salt,omitempty"`    // Hash salt, as in a split.
	Hash     string            `json:"hash,omitempty"`
	Levels   []Level           `json:"levels,omitempty"` // In chronological order. Before the first level, all users get base.
	Value    *evaluator.Value  `json:"value,omitzero"`   // For SET_VALUE of a config.
	Weight   int               `json:"weight,omitzero"`  // For SET_PERCENTAGE, in thousandths of a percent.
	Start    string            `json:"start,omitempty"`  // In UTC with milliseconds. A recurring schedule does not run earlier.
	End      string            `json:"end,omitempty"`    // In UTC with milliseconds. The definition applies again from then.
	Cron     string            `json:"cron,omitempty"`   // Five fields, evaluated in zone.
	Zone     string            `json:"zone,omitempty"`   // IANA time zone.
	Land     bool              `json:"land,omitzero"`    // A one-time schedule edits the flag instead of overriding it.
	Metadata map[string]string `json:"metadata,omitempty"`

	TargetingKey string `json:"targetingKey,omitempty"` // For REMOVE_TARGET.
}

// Level serves the schedule's variant to Weight thousandths of a percent of users, starting at At.
type Level struct {
	At     string `json:"at"`     // In UTC with milliseconds, such as 2030-12-01T06:00:00.000Z. Files accept any RFC 3339 time.
	Weight int    `json:"weight"` // Thousandths of a percent: 50000 is 50%.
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
		return &Effect{Serve: s.Share(s.Weight)}
	}
	// A schedule from a file serves Base to all users before its first level.
	if p.Reached == 0 {
		return &Effect{Serve: s.Share(0)}
	}
	return &Effect{Serve: s.Share(s.Levels[p.Reached-1].Weight)}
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
