package requesthealth

import (
	"encoding/csv"
	"errors"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type simulatedUser struct {
	position, luck float64 // uniform; position decides the variant
	group          int
}

func newUsers(random *rand.Rand, count int) []simulatedUser {
	users := make([]simulatedUser, count)
	for i := range users {
		users[i] = simulatedUser{random.Float64(), random.Float64(), random.IntN(Groups)}
	}
	return users
}

// simulatedRequest is a request before a scenario has changed it.
type simulatedRequest struct {
	simulatedUser
	ms                 float64
	failures, refusals float64 // the probabilities of a 5xx and of a 4xx status

	isCandidate bool
	weight      float64
	atWeight    time.Duration
}

// traffic starts the requests of one rollout. Each call of its result serves the requests of the next slotLength.
type traffic func(*rand.Rand) func(serve func(simulatedRequest))

func simulatedTraffic(perSecond, userCount int) traffic {
	return func(random *rand.Rand) func(func(simulatedRequest)) {
		users, medians := newUsers(random, userCount), make([]float64, userCount)
		var tickets []uint16 // the index of each user, repeated in proportion to the user's activity
		for i := range users {
			medians[i] = 50 * math.Exp(0.5*random.NormFloat64())
			for range int(10*math.Exp(1.5*random.NormFloat64()) + random.Float64()) {
				tickets = append(tickets, uint16(i))
			}
		}
		return func(serve func(simulatedRequest)) {
			for range int(slotLength.Seconds()) * perSecond {
				i := tickets[random.IntN(len(tickets))]
				serve(simulatedRequest{simulatedUser: users[i], ms: medians[i] * math.Exp(0.6*random.NormFloat64()), failures: 0.005})
			}
		}
	}
}

// loggedTraffic replays a production log of the Alibaba Cluster Trace Program from a random request, with durations divided by 100.
func loggedTraffic(t *testing.T, speed float64) traffic {
	file, err := os.Open("../../../../shared/data/traffic/images.csv")
	if errors.Is(err, fs.ErrNotExist) {
		t.Skip(`../shared/data/traffic is missing; see "Test data" in CONTRIBUTING.md`)
	}
	require.NoError(t, err)
	defer file.Close()
	rows, err := csv.NewReader(file).ReadAll()
	require.NoError(t, err)
	number := func(text string) float64 {
		n, err := strconv.ParseFloat(text, 64)
		require.NoError(t, err)
		return n
	}
	type entry struct {
		second, ms, failures float64
		user                 int
	}
	log, userIndex := make([]entry, len(rows)), map[string]int{}
	for i, row := range rows {
		if _, known := userIndex[row[1]]; !known {
			userIndex[row[1]] = len(userIndex)
		}
		log[i] = entry{number(row[0]) / speed, 10 * number(row[3]), math.Floor(number(row[2]) / 500), userIndex[row[1]]}
	}
	return func(random *rand.Rand) func(func(simulatedRequest)) {
		users, next := newUsers(random, len(userIndex)), random.IntN(len(log))
		now := log[next].second
		return func(serve func(simulatedRequest)) {
			for now += slotLength.Seconds(); log[next].second < now; next = (next + 1) % len(log) {
				e := log[next]
				serve(simulatedRequest{simulatedUser: users[e.user], ms: e.ms, failures: e.failures})
				if next == len(log)-1 {
					now -= e.second
				}
			}
		}
	}
}
