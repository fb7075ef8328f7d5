package warnings

import (
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// OfReviewedRequest explains why the apply of a reviewed binding has opened a request. rejection is the error of the same apply without a
// request.
func OfReviewedRequest(rejection *model.Error) problem.List {
	cause, _, _ := strings.Cut(rejection.Detail, "; ") // the rest advises to open the request
	return problem.List{problem.New(problem.NeedsApproval, "%s", cause)}
}
