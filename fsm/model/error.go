package model

import (
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Kind classifies an Error; callers have one table from Kind to status and exit code.
type Kind string

// The kinds of an Error. Apply and Check return those of the first group.
const (
	KindInvalid      Kind = "INVALID"   // well-formed, but fails validation; Problems names the fields
	KindMalformed    Kind = "MALFORMED" // does not decode
	KindNotFound     Kind = "NOT_FOUND"
	KindConflict     Kind = "CONFLICT" // the expected revision is outdated, or the object is still referenced
	KindExists       Kind = "EXISTS"
	KindIllegal      Kind = "ILLEGAL" // not allowed in the current phase
	KindFrozen       Kind = "FROZEN"  // a freeze blocks the operation
	KindDenied       Kind = "PERM_DENIED"
	KindUnknownToken Kind = "AUTH_TOKEN" // the actor's token is unknown, revoked or expired
	KindFenced       Kind = "FENCED"     // the controller's term has ended, or the check of a late stop is outdated

	// Errors of change requests and promotions.

	KindState        Kind = "RES_STATE"          // not allowed in the current state; see Error.State and Error.Allowed
	KindStale        Kind = "PROM_STALE"         // the source or target changed after validation
	KindDrift        Kind = "PROM_DRIFT"         // the promoted items were edited afterwards
	KindPipeline     Kind = "PROM_PIPELINE"      // the target does not accept promotions from that source
	KindSelfApproval Kind = "PERM_SELF_APPROVAL" // authors cannot approve their own requests
	KindProtected    Kind = "ENV_PROTECTED"      // edits require a change request

	KindRequestReused  Kind = "VAL_REQUEST_REUSED"  // the request ID was already used for a different request
	KindRequestExpired Kind = "VAL_REQUEST_EXPIRED" // the request ID is too old to determine whether it was applied

	// The remaining kinds come from the code that submits a proposal, never from Apply.

	KindNotLeader      Kind = "NOT_LEADER"      // the leader is required and was not reached; nothing was applied
	KindNoQuorum       Kind = "NO_QUORUM"       // there is no leader, because too few servers are connected
	KindUnknownOutcome Kind = "UNKNOWN_OUTCOME" // sent without a response; retry with the same request ID to learn the outcome
	KindOverloaded     Kind = "OVERLOADED"      // too many writes are in flight; nothing was applied
	KindRestored       Kind = "RESTORED"        // a restore started a new epoch
	KindReadOnlyDisk   Kind = "READ_ONLY_DISK"  // the disk is nearly full, so nothing is written
	KindBehind         Kind = "BEHIND"          // min_revision not reached in time; Revision is the current one
	KindInternal       Kind = "INTERNAL"
)

// CodeLaunchNeedsApproval refines KindProtected: only the policy setting "rollouts" rejects the write.
const CodeLaunchNeedsApproval = "launch-needs-approval"

// Problems is an alias, so that code that handles an Error need not import the evaluator.
type Problems = evaluator.Problems

// Error describes a failed operation: its target, the cause and the remedy.
type Error struct {
	Kind     Kind
	Op       string   // verb, e.g. "flag.put"
	Target   string   // e.g. `flag "checkout" in default/dev`
	Detail   string   // one sentence: what is wrong and what to do
	Problems Problems // per field, for KindInvalid and KindMalformed
	Revision uint64   // the current revision of the target where that helps
	State    string   // for KindState: the target's current state
	Allowed  []string // for KindState: the actions that are allowed instead
	Hint     string   // the remedy, usually a hoist command; empty if Detail has it. Not stored in the log
	Replayed bool     // the stored result of an earlier entry with the same request ID
	Err      error    // the cause, for errors.Is

	// Like Hint, the following fields are forwarded between servers but not stored, so a replayed error lacks them.

	Object  Target   // Target as data; the zero value if Target names no object
	Code    string   // refines Kind, e.g. "unknown-flag"; empty if Kind is specific enough
	Advice  []string // the clauses and parentheses of Detail that name a remedy; a client with its own controls omits them
	Command string   // a hoist command that lets the caller continue, without the option for the environment
	Purpose string   // what Command achieves, e.g. "to end the kill"

	Boilerplate []string // the parts of Detail that only a direct caller of the API needs; the CLI omits them

	origin `json:"-"` // the wording of Detail that state versions 1 to 3 hash
}

// Annotate makes t the object that e is about, and returns e.
func (t Target) Annotate(e *Error) *Error {
	e.Target, e.Object = t.String(), t
	return e
}

// Error formats the error on one line.
func (e *Error) Error() string {
	var b strings.Builder
	b.WriteString(string(e.Kind))
	for _, part := range []string{e.Op, e.Target, e.Detail} {
		if part != "" {
			b.WriteString(": ")
			b.WriteString(part)
		}
	}
	if len(e.Problems) > 0 {
		b.WriteString(": ")
		b.WriteString(e.Problems.Error())
	}
	return b.String()
}

// Unwrap returns the cause, if there is one.
func (e *Error) Unwrap() error { return e.Err }

// UnsupportedEntryError means that the process must stop: either the log has an entry that this release cannot apply (ExitCode 73), or the
// state has diverged from the leader's (ExitCode 71).
//
// "Law version" is an older name for the state version. It also appears in the fields of LeaderEstablished.
type UnsupportedEntryError struct {
	ExitCode int
	Detail   string
}

// Error returns the detail.
func (e *UnsupportedEntryError) Error() string { return e.Detail }

const (
	ExitDiverged       = 71 // the state differs from the leader's
	ExitUnknownVersion = 73 // the log holds something that this release cannot apply
)
