package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// canary runs one rollout with simulated users. They evaluate the flag, and their requests fail at a rate that depends on the variant.
type canary struct {
	flag     string
	template string
	hold     time.Duration // duration of each step
	shop     *installation
	servers  []*remote.Node // one for each server, with an SDK key of production
	metrics  *shopMetrics
	logf     func(string, ...any)

	mu       sync.Mutex   // guards exposed and lastSeen
	exposed  map[int]bool // users who have received the candidate
	lastSeen time.Time    // when the candidate was last served

	// Written by run. Read only after it has returned.
	id      string
	rollout *hoistv1.Rollout // last observed state
}

const (
	canaryUsers   = 10_000
	canaryRate    = 500 // evaluations per second and flag
	canaryWorkers = 10
	canaryGrace   = 60 * time.Second // extra time for failovers, in addition to the holds
	shortestHold  = 2 * time.Second
	longestHold   = 20 * time.Second
)

// canaryHold returns the step duration for a demo of the given duration, where 0 means unlimited. A long demo leaves time to watch in the
// web UI, and a short one serves as a quick check.
func canaryHold(duration time.Duration) time.Duration {
	if duration == 0 {
		return longestHold
	}
	return min(max((duration/9).Truncate(time.Second), shortestHold), longestHold)
}

// run starts the rollout and the simulated users, and watches the rollout until it ends.
func (c *canary) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 3*c.hold+canaryGrace)
	defer cancel()
	c.exposed = map[int]bool{}
	using, stop := context.WithCancel(ctx)
	var users sync.WaitGroup
	defer users.Wait()
	defer stop()
	var err error
	c.id, err = c.shop.startRollout(ctx, c.flag, c.template)
	if err != nil {
		c.logf("%v", err)
		return
	}
	client := &http.Client{Timeout: slowEvaluation, Transport: &http.Transport{MaxIdleConnsPerHost: canaryWorkers}}
	defer client.CloseIdleConnections()
	for w := range canaryWorkers {
		users.Go(func() { c.simulateUsers(using, client, w) })
	}
	quiet := newQuietApp() // suppress reconnect messages: servers are killed on purpose
	for ctx.Err() == nil {
		err := quiet.FollowRollout(ctx, c.shop.admin, c.id, false, func(r *hoistv1.Rollout) bool {
			c.rollout = r
			return true
		})
		if err == nil {
			break
		}
		timing.SleepUntil(ctx, time.Now().Add(command.FirstPause))
	}
	timing.SleepUntil(ctx, time.Now().Add(time.Second)) // let the last clients see the final state
}

// disturbedByVisitor reports whether the visitor has written since the given time to the canary's flag or rollout, or to something else
// that can stop it, such as its environment or a token. The rollout then need not end as planned.
func (c *canary) disturbedByVisitor(ctx context.Context, since time.Time) (bool, error) {
	request := &hoistv1.ListAuditRequest{Filter: &hoistv1.AuditFilter{User: visitor, Since: timestamppb.New(since)}, Read: linearizable()}
	for {
		page, err := c.shop.admin.Audit.List(ctx, request)
		if err != nil {
			return false, fmt.Errorf("reading the audit log: %w", err)
		}
		if slices.ContainsFunc(page.GetRows(), c.isAffectedBy) {
			return true, nil
		}
		request.After = page.GetScanned()
		if len(page.GetRows()) == 0 || request.GetAfter() >= page.GetHeadSeq() {
			return false, nil
		}
	}
}

// isAffectedBy reports whether an audited write can change the course of the canary's rollout.
func (c *canary) isAffectedBy(event *hoistv1.AuditRow) bool {
	switch event.GetVerb() {
	case "tenant.freeze", "cluster.freeze", "token.revoke", "member.offboard":
		return true
	case "environment.freeze", "environment.delete", "rollout.kill-all":
		return event.GetEnvironment() == production
	}
	_, key, _ := strings.Cut(event.GetTarget(), "/")
	return event.GetEnvironment() == production && (key == c.flag || key == c.id)
}

// simulateUsers is one worker that evaluates the flag for random users until ctx ends.
func (c *canary) simulateUsers(ctx context.Context, client *http.Client, worker int) {
	next := time.Now()
	for turn := worker; timing.SleepUntil(ctx, next); turn += canaryWorkers {
		next = next.Add(canaryWorkers * time.Second / canaryRate)
		user := rand.IntN(canaryUsers)
		variant, err := variantOf(ctx, client, c.servers[turn%len(c.servers)], c.flag, fmt.Sprintf("customer-%d", user))
		if err != nil {
			continue // the next request goes to the next server
		}
		if variant == "on" {
			c.mu.Lock()
			c.exposed[user], c.lastSeen = true, time.Now()
			c.mu.Unlock()
		}
		c.metrics.serveRequest(c.flag, variant)
	}
}

// variantOf evaluates the flag for a user on one server, without failover.
func variantOf(ctx context.Context, client *http.Client, node *remote.Node, flag, user string) (string, error) {
	data, err := post(ctx, client, node, "/ofrep/v1/evaluate/flags/"+flag, fmt.Sprintf(`{"context":{"targetingKey":%q}}`, user))
	if err != nil {
		return "", err
	}
	var evaluation struct {
		Variant string `json:"variant"`
	}
	if err := json.Unmarshal(data, &evaluation); err != nil || evaluation.Variant == "" {
		return "", errors.Join(err, fmt.Errorf("%s returned no variant", node.Base))
	}
	return evaluation.Variant, nil
}

// post sends a JSON request to one server with its token.
func post(ctx context.Context, client *http.Client, node *remote.Node, path, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, node.Base+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Authorization", "Bearer "+node.Token)
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // read-only body
	return io.ReadAll(response.Body)
}

// canaryResult is the outcome of a canary.
type canaryResult struct {
	Rollout     string  `json:"rollout"`
	Phase       string  `json:"phase"`
	Cause       string  `json:"cause,omitempty"`
	SharePct    float64 `json:"sharePercent"`         // percentage of users who received the candidate
	StepPct     float64 `json:"stepPercent"`          // highest weight reached
	WithdrawnMs float64 `json:"withdrawnMs,omitzero"` // from the first failed request until the candidate was last served

	disturbed bool // the visitor intervened, so any phase is acceptable
}

// result summarizes the canary. The withdrawal time starts at the candidate's first failed request, not at the rollback decision.
func (c *canary) result() canaryResult {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := canaryResult{Rollout: c.id, Phase: c.rollout.GetPhase(), Cause: c.rollout.GetCause(),
		SharePct: 100 * float64(len(c.exposed)) / canaryUsers}
	for _, e := range c.rollout.GetEvents() {
		out.StepPct = max(out.StepPct, e.GetWeight())
	}
	c.metrics.mu.Lock()
	defer c.metrics.mu.Unlock()
	if bad, ok := c.metrics.firstBad[c.flag]; ok && out.Phase == "rolled_back" {
		out.WithdrawnMs = float64(max(0, c.lastSeen.Sub(bad)).Microseconds()) / 1000
	}
	return out
}

// canaryTolerance is how many percentage points the measured exposure may exceed the step's weight.
const canaryTolerance = 0.5

// canaryViolations describes how the canaries deviated from the expected outcome, or returns "".
func (r *result) canaryViolations() string {
	var problems []string
	if r.Healthy.Phase != "completed" && !r.Healthy.disturbed {
		problems = append(problems, "the healthy canary is "+phaseOrNotStarted(r.Healthy.Phase)+" instead of completed "+r.Healthy.Cause)
	}
	if r.Poisoned.Phase != "rolled_back" && !r.Poisoned.disturbed {
		problems = append(problems, "the broken canary is "+phaseOrNotStarted(r.Poisoned.Phase)+" instead of rolled back")
	}
	if r.Poisoned.SharePct > r.Poisoned.StepPct+canaryTolerance && !r.Poisoned.disturbed {
		problems = append(problems,
			fmt.Sprintf("%.2f %% of users received the broken variant, whose weight was %g %%", r.Poisoned.SharePct, r.Poisoned.StepPct))
	}
	return strings.Join(problems, "; ")
}

func phaseOrNotStarted(phase string) string {
	if phase == "" {
		return "not started"
	}
	return phase
}
