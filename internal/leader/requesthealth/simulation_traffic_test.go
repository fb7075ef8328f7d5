package requesthealth

import (
	"cmp"
	"encoding/csv"
	"errors"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"slices"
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
	status, route      int     // from a log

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

// loggedRequest is a row of a log. Users and routes are numbered from 0.
type loggedRequest struct {
	second, ms          float64
	user, status, route int
}

// requestLog holds real requests in the order of their arrival.
type requestLog struct {
	requests []loggedRequest
	users    int
}

// readLog reads a file with the columns second, user, status, duration and route. msPerUnit converts its durations.
func readLog(t *testing.T, name string, msPerUnit float64) requestLog {
	file, err := os.Open("../../../../shared/data/traffic/" + name + ".csv")
	if errors.Is(err, fs.ErrNotExist) {
		t.Skip(`../shared/data/traffic is missing; see "Test data" in CONTRIBUTING.md`)
	}
	require.NoError(t, err)
	defer file.Close()
	rows, err := csv.NewReader(file).ReadAll()
	require.NoError(t, err)
	number := func(text string) float64 {
		n, err := strconv.ParseFloat(cmp.Or(text, "0"), 64)
		require.NoError(t, err)
		return n
	}
	indexIn := func(known map[string]int, name string) int {
		if _, ok := known[name]; !ok {
			known[name] = len(known)
		}
		return known[name]
	}
	requests, users, routes := make([]loggedRequest, len(rows)), map[string]int{}, map[string]int{}
	for i, row := range rows {
		requests[i] = loggedRequest{
			second: number(row[0]), ms: msPerUnit * number(row[3]),
			user: indexIn(users, row[1]), status: int(number(row[2])), route: indexIn(routes, row[4]),
		}
	}
	return requestLog{requests, len(users)}
}

// replayAtRate replays the log with a mean number of requests a second. It spreads the requests of each second, because a slowed log
// would otherwise arrive in bursts.
func (l requestLog) replayAtRate(perSecond float64) traffic {
	random := rand.New(rand.NewPCG(0, 0))
	l.requests = slices.Clone(l.requests)
	for i := range l.requests {
		l.requests[i].second += random.Float64()
	}
	slices.SortStableFunc(l.requests, func(a, b loggedRequest) int { return cmp.Compare(a.second, b.second) })
	return l.replay(perSecond * l.requests[len(l.requests)-1].second / float64(len(l.requests)))
}

// replay replays the log from a random request, and starts again at its end.
func (l requestLog) replay(speed float64) traffic {
	log := l.requests
	return func(random *rand.Rand) func(func(simulatedRequest)) {
		users, next := newUsers(random, l.users), random.IntN(len(log))
		now := log[next].second / speed
		return func(serve func(simulatedRequest)) {
			for now += slotLength.Seconds(); log[next].second/speed < now; next = (next + 1) % len(log) {
				r := log[next]
				serve(simulatedRequest{
					simulatedUser: users[r.user], ms: r.ms, failures: float64(r.status / 500), status: r.status, route: r.route,
				})
				if next == len(log)-1 {
					now -= r.second / speed
				}
			}
		}
	}
}
