// Package problem holds warnings, blockers and errors as data, so that no client has to take a sentence apart. The strings of the API are
// rendered from that data.
package problem

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Code identifies a kind of problem. The codes are part of the API, and docs/reference/warnings.md lists them. Errors and blockers have the
// codes of model.Kind, and lint findings those of package evaluator.
type Code string

// The codes of warnings whose string starts with a label.
const (
	InUse            Code = phrase.CodeInUse
	PossiblyInUse    Code = phrase.CodePossiblyInUse
	PartialData      Code = "partial-data"
	EndDatePassed    Code = "end-date-passed"
	EndDateRemoved   Code = "end-date-removed"
	UsageUnknown     Code = phrase.CodeUsageUnknown
	UnknownAttribute Code = "unknown-attribute"
	AttributeType    Code = "attribute-type"
	Unreadable       Code = "unreadable"
	Trigger          Code = "trigger"
	Removed          Code = phrase.CodeRemoved
	OtherTeams       Code = "other-teams"
	Killed           Code = "killed"
	Scheduled        Code = "scheduled"
	Replaced         Code = "replaced"
	OrderChanged     Code = "order-changed"
	ApprovalsCleared Code = "approvals-cleared"
	Duplicate        Code = "duplicate"
	OpenRequest      Code = "open-request"
	Weakened         Code = "weakened"
	TooFewApprovers  Code = "too-few-approvers"
	TextChanged      Code = "text-changed"
	NotMeasured      Code = phrase.CodeNotMeasured
	PolicyChanged    Code = "policy-changed"
)

// The codes of warnings without a label.
const (
	Blocked       Code = "blocked"               // a scheduled change cannot run
	Released      Code = "released"              // a change that a freeze held is applied
	Guard         Code = "guard"                 // a guard is ignored, doubtful or still running
	FailedBefore  Code = "failed-before"         // the write serves again what has failed a guard or a rollout
	WeakenedKill  Code = phrase.CodeWeakenedKill // an object may serve what a kill has turned off
	EndsStop      Code = phrase.CodeEndsStop     // the end of a stop releases a later raise, or reverts another user's stop
	Held          Code = "held"                  // a stop holds a plan
	KeptOff       Code = "kept-off"              // an emergency stop left a rollout or an experiment in effect
	UnknownLogin  Code = "unknown-login"         // a request needs a second approver
	UnsafeToShip  Code = "unsafe-to-ship"
	NoMatch       Code = "no-match"       // a name in the write refers to nothing
	Ignored       Code = "ignored"        // an option of the write has no effect
	Reassigned    Code = "reassigned"     // a renamed flag or a superseding rollout selects other users
	ReusedKey     Code = "reused-key"     // a new flag has the key of a recently deleted flag
	CreatedTokens Code = "created-tokens" // the tokens that a revoked token has created stay valid
	LastAdmin     Code = "last-admin"     // the revoked token is the last one of an admin
	MoreFindings  Code = "more-findings"
	NoDifference  Code = phrase.CodeNoDifference // a flag's targets and rules serve what its default serves
	ServesNobody  Code = phrase.CodeServesNobody // an enabled flag serves its off variant to all users
	OtherControl  Code = "other-control"         // users do not get the control of a draft experiment
	NoTarget      Code = "no-target"             // a route has no target for a variant
	StopsLaunch   Code = "stops-launch"          // an edit aborts a rollout or pauses an experiment
	StopsMatching Code = "stops-matching"        // a clause expects the off variant of another flag, but fails while that flag is killed
	NotDelivered  Code = "not-delivered"         // a stop may not reach a server, an edge or a proxy
	ClusterTime   Code = "cluster-time"          // scheduled work runs early or late, because the cluster's time is wrong
	Emergency     Code = "emergency"             // the write skipped approval, and is reviewed afterwards
	NeedsApproval Code = "needs-approval"        // a write that usually needs no approval has opened a request

	AnonymousTarget  Code = "anonymous-target"        // a route's requests without a user move, or stay at a target with 0 %
	AbortedBefore    Code = phrase.CodeAbortedBefore  // the last rollout of the same candidate was aborted
	AlreadyKilled    Code = "already-killed"          // a bulk kill selects flags that another write has killed
	SeveralKills     Code = phrase.CodeSeveralKills   // an unkill ends the kills of several writes
	DuringFreeze     Code = "during-freeze"           // the write can give a frozen flag to more users
	RejectedBefore   Code = "rejected-before"         // a request repeats an edit that a reviewer has rejected
	DiffersFromFiles Code = "differs-from-files"      // a FlagSet that does not keep drift will overwrite the write
	OverwritesDrift  Code = drift.CodeOverwritesDrift // a request from flag files undoes a write

	HoldsPlans Code = phrase.CodeHoldsPlans // a removed or narrowed rule holds plans that could be kept
	KeepsPlans Code = phrase.CodeKeepsPlans // the author or an approver has kept such plans
	Resumed    Code = phrase.CodeResumed    // an unkill or an enable resumes plans
)

// The codes of errors that are more specific than their model.Kind.
const (
	BeforeCreation Code = "before-creation" // the time of a read precedes the creation of its environment
	BeforeHistory  Code = "before-history"  // the time of a read precedes the retained history
)

// label returns the prefix of a warning's string. The prefixes are part of the API.
func (c Code) label() string {
	switch c {
	case UsageUnknown:
		return PartialData.label()
	case InUse, PossiblyInUse, PartialData, UnknownAttribute, AttributeType, Unreadable, Trigger, Removed, OtherTeams, Killed, Scheduled,
		Replaced, OrderChanged, ApprovalsCleared, Duplicate, OpenRequest, Weakened, TooFewApprovers, TextChanged, NotMeasured, PolicyChanged:
		return strings.ReplaceAll(string(c), "-", " ") + ": "
	}
	return ""
}

// Problem is a warning, a blocker or an error. See hoistv1.Problem for its fields.
type Problem struct {
	Code    Code
	Object  string
	Field   string
	Message string
	Remedy  string
	Command string
	At      int64 // unix ms

	IsInformational bool                  // a warning that describes a normal state
	Group           *hoistv1.WarningGroup // set for a warning about an overwritten write
}

// New returns a problem with a formatted message.
func New(code Code, format string, args ...any) Problem {
	return Problem{Code: code, Message: fmt.Sprintf(format, args...)}
}

// About returns p with its object.
func (p Problem) About(kind model.ObjectKind, key string) Problem {
	p.Object = string(kind) + "/" + key
	return p
}

// WithRemedy returns p with advice that applies to every client.
func (p Problem) WithRemedy(remedy string) Problem {
	p.Remedy = remedy
	return p
}

// WithCommand returns p with a command and its purpose, such as "to end the kill".
func (p Problem) WithCommand(purpose, command string) Problem {
	p.Remedy, p.Command = purpose, command
	return p
}

// WithTime returns p with the time, in unix ms, that its message names as TimeText does.
func (p Problem) WithTime(at int64) Problem {
	p.At = at
	return p
}

// TimeText spells a time in unix ms for a message.
func TimeText(at int64) string { return time.UnixMilli(at).UTC().Format(time.RFC3339) }

// Error returns the problem as one string: its label or field, its message and its remedy.
func (p Problem) Error() string {
	text := p.Code.label() + p.Message
	if p.Field != "" {
		text = p.Field + ": " + text
	}
	if p.Remedy != "" {
		text += "; " + p.Remedy
	}
	if p.Command != "" {
		text += ": " + p.Command
	}
	return text
}

// Encode returns the message of the API.
func (p Problem) Encode() *hoistv1.Problem {
	m := &hoistv1.Problem{Code: string(p.Code), Object: p.Object, Field: p.Field, Message: p.Message, Remedy: p.Remedy, Command: p.Command}
	m.Times, m.Informational, m.Group = NamedTimes(p.Message, p.Remedy), p.IsInformational, p.Group
	if p.At != 0 {
		m.At = timestamppb.New(time.UnixMilli(p.At))
	}
	return m
}

// List is the warnings of one write or review.
type List []Problem

// Limit returns the first warnings, and one that counts the others, because REST returns each warning in a header. format has a verb for
// that count.
func (l List) Limit(limit int, format string) List {
	if len(l) <= limit {
		return l
	}
	rest := New(l[limit].Code, format, len(l)-limit)
	rest.IsInformational = !slices.ContainsFunc(l[limit:], func(p Problem) bool { return !p.IsInformational })
	return append(l[:limit:limit], rest)
}

// Strings returns the warnings as the API's strings.
func (l List) Strings() (texts []string) {
	for _, p := range l {
		texts = append(texts, p.Error())
	}
	return texts
}

// Encode returns the warnings as the API's messages.
func (l List) Encode() (details []*hoistv1.Problem) {
	for _, p := range l {
		details = append(details, p.Encode())
	}
	return details
}

// AddWarnings appends warnings to a receipt, as strings and as data.
func AddWarnings(receipt *hoistv1.Receipt, warnings ...Problem) {
	receipt.Warnings = append(receipt.Warnings, List(warnings).Strings()...)
	receipt.WarningDetails = append(receipt.WarningDetails, List(warnings).Encode()...)
}
