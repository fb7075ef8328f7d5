package phrase

import "strings"

// The codes of problems that the CLI acts on. docs/reference/warnings.md lists them.
const (
	CodeInUse         = "in-use"
	CodePossiblyInUse = "possibly-in-use"
	CodeUsageUnknown  = "usage-unknown"
	CodeNotMeasured   = "not-measured"
	CodeRemoved       = "removed"
	CodeNoDifference  = "no-difference"
	CodeServesNobody  = "serves-nobody"
	CodeAbortedBefore = "aborted-before"
	CodeSeveralKills  = "several-kills"
	CodeWeakenedKill  = "weakened-kill"
	CodeEndsStop      = "ends-stop"
	CodeUnusedSegment = "segment.unused"
	CodeHoldsPlans    = "holds-plans" // also the code of an error
	CodeKeepsPlans    = "keeps-plans"
	CodeResumed       = "resumed"

	CodeUnknownEnvironment    = "unknown-environment"
	CodeUnknownFlag           = "unknown-flag"
	CodeUnknownTemplate       = "unknown-template"
	CodeWorkloadLimit         = "workload-limit"
	CodeAuthorLacksPermission = "author-lacks-permission"
	CodeMemoryNeeded          = "memory-needed"
	CodeUnconfirmed           = "unconfirmed"
)

// ErrorCode returns the code that refines the kind of an error, or "". A server calls it because the state machine stores its errors as
// text.
func ErrorCode(kind, text string) string {
	switch kind {
	case "NOT_FOUND":
		return findCode(text, [][2]string{
			{UnknownEnvironment, CodeUnknownEnvironment}, {UnknownFlag, CodeUnknownFlag}, {TemplateLookup, CodeUnknownTemplate},
			{CreateEnvironment, CodeUnknownEnvironment},
		})
	case "TOO_LARGE", "OVERLOADED":
		return findCode(text, [][2]string{{MemoryNeeded, CodeMemoryNeeded}})
	case "PERM_DENIED":
		return findCode(text, [][2]string{
			{WorkloadLimit, CodeWorkloadLimit}, {AuthorLacksPermission, CodeAuthorLacksPermission},
		})
	}
	return ""
}

// findCode returns the code of the first pair of a phrase and a code whose phrase is part of a text.
func findCode(text string, pairs [][2]string) string {
	for _, pair := range pairs {
		if strings.Contains(text, pair[0]) {
			return pair[1]
		}
	}
	return ""
}

// IsInformationalFinding reports whether a lint finding describes a normal state, so that only "hoist validate" shows it. A variant is
// unserved before its launch, and flags outside the files can use a segment. An unserved variant with a remedy is a likely mistake.
func IsInformationalFinding(code, message string) bool {
	return code == CodeUnusedSegment || code == "lint.unserved" && strings.HasSuffix(message, "is never served")
}
