// Package phrase holds the parts of messages that hoist itself recognizes, because only text crosses the API or is stored. Prefer an error
// type, a code or a structured field wherever one exists.
package phrase

// The prefixes of the warnings about a write. They are part of the API.
const (
	InUse         = "in use: "
	PossiblyInUse = "possibly in use: "
	// PartialData starts a warning that a check lacked some of its data.
	PartialData = "partial data: "
	// NotMeasured starts the warning that a guard has ended at once, because users cannot get its write yet.
	NotMeasured = "not measured: "
	// UsageUnknown starts the warning that a removed flag may be in use despite its counts.
	UsageUnknown = PartialData + "usage is unknown"
)

// Phrases that the producer and the consumer both take from here.
const (
	// UnknownEnvironment is part of the error for an environment that does not exist.
	UnknownEnvironment = "no such environment"
	// MemoryNeeded follows the size in the error for a request that exceeds the memory budget. Other limits use the same error codes.
	MemoryNeeded = "MiB of memory"
	// NothingWritten follows the cause in the error for a write that has reached no leader. A server that retries the write removes it.
	NothingWritten = ", so nothing was written"
	// UpgradeComplete starts a server's upgrade status if it knows of no newer cluster version.
	UpgradeComplete = "complete:"
)

// Phrases of the state machine's errors. Package fsm must spell its messages as literals (see "Message text" in fsm/DESIGN.md), so tests
// keep these constants and the literals equal.
const (
	// UnknownFlag starts the detail of the error for a command that refers to a flag that does not exist.
	UnknownFlag = "there is no flag"
	// CreateEnvironment ends the detail of the error for a command in an environment that does not exist.
	CreateEnvironment = "; create it or name another"
	// WorkloadLimit starts the detail of the error for an action that no role permits a workload.
	WorkloadLimit = "a workload cannot "
	// AuthorLacksPermission precedes the error that the author of a change request would get now.
	AuthorLacksPermission = "its author no longer has the permission: "
	// TemplateLookup is the operation of the error for a plan template that does not exist.
	TemplateLookup = "template.get"
	// ValidateAgain follows a semicolon, and ends the error for a stale promotion.
	ValidateAgain = "validate again"
	// EditRequest ends the error for a request that conflicts with a later write.
	EditRequest = "edit the request, which resets its approvals"
	// OwnerFirst follows the action that removes an override, as in "abort that first".
	OwnerFirst = " that first"
)
