package rolloutrule

// The names of the built-in outcome metric that compares the users whose page had an uncaught error.
const (
	PageErrorsKey       = "hoist:page-errors" // not a valid key, so no other metric can have it
	PageErrorsEvent     = "hoist.error"
	PageErrorsAttribute = "hoist.errors" // "true" in the exposures of pages that report the event
)

// The values of an outcome metric's setting "from".
const (
	FromAny     = "any"
	FromServers = "servers" // not the events of client tokens, which are public
)
