// Package pageerrors holds what the controller, the start and the status share about the built-in metric of page errors.
package pageerrors

import (
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// Patience is how long a weight waits for proof that the candidate is within the margin. A site with regular users never gets it, so an
// estimate within the margin then suffices.
const Patience = 24 * time.Hour

// Is reports whether a metric of a plan is that of page errors.
func Is(m *model.Metric) bool {
	return m.Outcomes != nil && m.Outcomes.Metric == rolloutrule.PageErrorsKey
}

// usersForProof, divided by both variants' fractions of the users, approximates the users that prove the margin if 3 % have errors.
const usersForProof = 43

// EstimateDuration returns roughly how long a healthy candidate stays at a weight between 0 and 100 %, at a positive rate of new users.
// isSmall reports that even the minimum of users takes longer than Patience.
func EstimateDuration(weight model.Percent, usersPerSecond float64) (d time.Duration, isSmall bool) {
	const longest = 999 * 24 * time.Hour
	timeFor := func(users float64) time.Duration {
		return time.Duration(min(users/usersPerSecond, longest.Seconds())) * time.Second
	}
	w := float64(weight) / float64(model.All)
	minimum := timeFor(model.MinRateUsers / min(w, 1-w))
	return max(minimum, min(timeFor(usersForProof/(w*(1-w))), Patience)), minimum > Patience
}
