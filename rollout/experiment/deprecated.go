package experiment

import "github.com/hoistflags/hoist/fsm/model"

// Deprecated: use NoUsers.
const Nobody = NoUsers

// Deprecated: use DecimalPlaces.
func Places(numbers ...float64) int { return DecimalPlaces(numbers...) }

// Deprecated: use SampleSizeInput.
type Question = SampleSizeInput

// Deprecated: use UsersPerVariant.
func (i SampleSizeInput) PeoplePerVariant() (int64, error) { return i.UsersPerVariant() }

// Deprecated: use RolloutResult.
type Watched = RolloutResult

// Deprecated: use RolloutResultOf.
func Watch(r *model.Rollout, metric string) RolloutResult { return RolloutResultOf(r, metric) }
