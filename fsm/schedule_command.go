package fsm

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// The commands of schedules. A schedule that a file states is named by its flag and rule, one that people made by its flag
// and id. Only the cluster itself moves one.
const (
	verbPutSchedule    = "schedule.put"
	verbDropSchedule   = "schedule.drop"
	verbMoveSchedule   = "schedule.move"
	verbPauseSchedule  = "schedule.pause"
	verbResumeSchedule = "schedule.resume"
)

// PutSchedule sets the schedule of one place, if a file states it; it begins at the last level whose time has come.
// Otherwise it makes a new one: the state machine gives the id, see ScheduleID.
type PutSchedule struct {
	Scope
	Schedule *Schedule `json:"schedule"`
}

var putScheduleRow = row{number: 24, edits: true, decode: decode[PutSchedule], rights: rights{verbPutSchedule: {Role: RoleEditor, Reach: ReachEnvironment}}}

// Verb names the change for audit rows and rights.
func (PutSchedule) Verb() string { return verbPutSchedule }

// since is the state version that knows the schedule's hash.
func (c PutSchedule) since() int {
	if c.Schedule == nil {
		return OldestStateVersion
	}
	return evaluator.HashForm(c.Schedule.Hash)
}

func (PutSchedule) row() *row                   { return &putScheduleRow }
func (c PutSchedule) check() evaluator.Problems { return model.CheckSchedule(c.Schedule) }
func (c PutSchedule) in(s Scope) Command        { c.Scope = s; return c }
func (c PutSchedule) apply(d *draft) error      { return d.schedules().put(c) }

func (c PutSchedule) target() Target {
	if c.Schedule == nil {
		return c.Target(ObjectFlag, "")
	}
	return c.Target(ObjectFlag, c.Schedule.Flag)
}

// DropSchedule takes a schedule away; the flag serves its declaration again. Without one it changes nothing.
type DropSchedule struct {
	Scope
	Flag string `json:"flag"`
	Rule string `json:"rule,omitempty"` // empty: the default's
	ID   string `json:"id,omitempty"`
}

var dropScheduleRow = row{number: 25, edits: true, decode: decode[DropSchedule], rights: rights{verbDropSchedule: {Role: RoleEditor, Reach: ReachEnvironment}}}

// Verb names the change for audit rows and rights.
func (DropSchedule) Verb() string { return verbDropSchedule }

func (DropSchedule) row() *row                   { return &dropScheduleRow }
func (c DropSchedule) target() Target            { return c.Target(ObjectFlag, c.Flag) }
func (c DropSchedule) check() evaluator.Problems { return checkKey("/flag", c.Flag) }
func (c DropSchedule) in(s Scope) Command        { c.Scope = s; return c }
func (c DropSchedule) apply(d *draft) error      { return d.schedules().drop(c) }

// SwitchSchedule pauses a schedule, or lets a paused or suspended one go on. What it serves meanwhile stays when it is
// paused; the newest time that it missed counts when it goes on.
type SwitchSchedule struct {
	Scope
	Flag    string `json:"flag"`
	Rule    string `json:"rule,omitempty"`
	ID      string `json:"id,omitempty"`
	Running bool   `json:"running"`
}

var switchScheduleRow = row{number: 33, edits: true, decode: decode[SwitchSchedule], rights: rights{
	verbPauseSchedule:  {Role: RoleEditor, Reach: ReachEnvironment},
	verbResumeSchedule: {Role: RoleEditor, Reach: ReachEnvironment},
}}

func (SwitchSchedule) row() *row                   { return &switchScheduleRow }
func (c SwitchSchedule) target() Target            { return c.Target(ObjectFlag, c.Flag) }
func (c SwitchSchedule) check() evaluator.Problems { return checkKey("/flag", c.Flag) }
func (c SwitchSchedule) in(s Scope) Command        { c.Scope = s; return c }
func (c SwitchSchedule) apply(d *draft) error      { return d.schedules().toggle(c) }

// Verb names the change for audit rows and rights.
func (c SwitchSchedule) Verb() string {
	return either(c.Running, verbResumeSchedule, verbPauseSchedule)
}

// MoveSchedule goes on if a time has come that was not reached yet. For a recurring schedule the leader says which
// instants its text means: At is the newest whose time has come (empty: none yet), Next the one after it (empty: never
// again), Skipped how many older ones were missed, and Due the Next that it saw, so that twice is once.
type MoveSchedule struct {
	Scope
	Flag    string `json:"flag"`
	Rule    string `json:"rule,omitempty"`
	ID      string `json:"id,omitempty"`
	Due     string `json:"due,omitempty"`
	At      string `json:"at,omitempty"`
	Next    string `json:"next,omitempty"`
	Skipped int    `json:"skipped,omitzero"`
}

var moveScheduleRow = row{number: 26, decode: decode[MoveSchedule], rights: rights{verbMoveSchedule: {Reach: ReachSystem}}}

// Verb names the change for audit rows and rights.
func (MoveSchedule) Verb() string { return verbMoveSchedule }

func (MoveSchedule) row() *row                   { return &moveScheduleRow }
func (c MoveSchedule) target() Target            { return c.Target(ObjectFlag, c.Flag) }
func (c MoveSchedule) check() evaluator.Problems { return checkKey("/flag", c.Flag) }
func (c MoveSchedule) apply(d *draft) error      { return d.schedules().move(c) }

// scheduleOwner is the owner of the override that a command about a schedule means.
func scheduleOwner(rule, id string) string {
	if id != "" {
		return OwnerSchedule + "/" + id
	}
	return (&Schedule{Rule: rule}).Owner()
}
