package phrase

import "strings"

// PromoteAgain replaces ValidateAgain once a promotion has failed.
const PromoteAgain = "create a new promotion"

// AfterFailure returns the cause of a failed request or promotion, with other advice for the actions that are no longer possible.
func AfterFailure(cause string) string {
	return strings.NewReplacer(EditRequest, "open a new request", "; "+ValidateAgain, "; "+PromoteAgain).Replace(cause)
}
