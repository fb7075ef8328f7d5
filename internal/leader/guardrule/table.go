// Package guardrule decides how a guard ends. It runs on the leader, which logs the result, so a correction here needs no state version.
// docs/guides/guards.md has the same table for users.
package guardrule

// Health is the state of a metric before a write.
type Health int

// The states of a metric before a write.
const (
	Unknown Health = iota // there is no baseline, or its incident may have ended before the write
	Healthy
	Failing
	Recovered // it was failing, and has had three healthy measurements in a row since the write
)

// Facts are what the table needs to know about one metric and the write.
type Facts struct {
	Before Health
	Rising bool // it was failing, and may have been getting worse

	Fails        bool // since the write or its recovery, it has failed more often than its failureLimit allows
	FailsAtEnd   bool // so has its final measurement
	ClearlyWorse bool // its newest measurement is twice as bad as the baseline
	Improved     bool // it is at least a fifth better, or was healthy just after the write

	Mitigation bool // the write only reduces exposure, or is an undo or an emergency change that repeats no failure
	Repeats    bool // the write repeats a failed write, or serves the definition that a kill stopped
	// HiddenRepair is set if the write may have repaired definitions whose failure an override has hidden from the baseline.
	HiddenRepair bool
	// Strict is set if the write has to improve a failing metric. That is so if its guard was requested, if it repeats a part of a failed
	// write or has replaced one, if the failure may be left from before a kill or a revert, and if the baseline was healthy at first.
	Strict bool
}

// Row is a row of the table.
type Row int

// The rows of the table. With NoFailure the guard continues, and ends as passed or unverified.
const (
	NoFailure Row = iota
	MitigationStays
	RepairStays
	HiddenRepairStays
	NewFailure
	RepeatedFailure
	WorseFailure
	UnimprovedFailure
	EarlierFailureStays
)

// Reverts reports whether a row reverts the write. The other rows with a failure leave it failing and still live.
func (r Row) Reverts() bool { return r >= NewFailure && r <= UnimprovedFailure }

// Decide returns the first row that matches.
func Decide(f Facts) Row {
	switch excused := f.Mitigation && f.Before != Healthy; {
	case !f.Fails, excused && !f.FailsAtEnd:
		return NoFailure
	case excused:
		return MitigationStays
	case f.HiddenRepair && (f.FailsAtEnd || f.Before == Unknown || f.Before == Healthy):
		return HiddenRepairStays
	case f.Before == Unknown, f.Before == Healthy:
		return NewFailure
	case f.Repeats:
		return RepeatedFailure
	case f.Before == Recovered && f.FailsAtEnd:
		return RepairStays
	case f.Before == Recovered:
		return NoFailure // Alarms reports it
	case f.ClearlyWorse && !f.Rising:
		return WorseFailure
	case !f.FailsAtEnd:
		return NoFailure
	case f.Strict && !f.Improved:
		return UnimprovedFailure
	}
	return EarlierFailureStays
}
