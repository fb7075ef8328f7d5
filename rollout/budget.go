package rollout

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
)

// MeasureBudget says how the error budget of an environment does now.
func (s Sources) MeasureBudget(ctx context.Context, environment string, b *fsm.Budget) fsm.Burn {
	args := strings.NewReplacer("{{args.environment}}", environment, "{{ args.environment }}", environment)
	r := &rates{sources: s, args: args, known: map[string]float64{},
		gate: fsm.BurnRate{Address: b.Address, Objective: b.Objective, Bad: b.Bad, Total: b.Total, Timeout: b.Timeout}}
	// Over the whole period, how fast the budget burns is the share of it that is spent: 1 means nothing is left.
	spent, err := r.over(ctx, fmt.Sprintf("%ds", int64(b.Span().Of().Seconds())))
	if err != nil {
		return fsm.Burn{Failing: clip(err.Error())}
	}
	if !r.some { // a metric of another name, or a provider that lost its data, must not open a freeze
		return fsm.Burn{Failing: fmt.Sprintf("the total query finds no series in %s: nothing was counted, or the metric name is wrong", days(b.Span().Of()))}
	}
	if math.IsNaN(spent) {
		return fsm.Burn{Numbers: "no requests in " + days(b.Span().Of())}
	}
	tier, told, err := r.burning(ctx, burnTiers(b.Span().Of()))
	if err != nil {
		return fsm.Burn{Failing: clip(err.Error())}
	}
	if r.partial != "" && spent < 1 { // what is missing may be the errors
		return fsm.Burn{Failing: clip(partialAnswer + r.partial)}
	}
	out := fsm.Burn{Numbers: fmt.Sprintf("%.1f%% of the budget of %s for %g%% spent%s; burn rates %s", spent*100, days(b.Span().Of()), b.Objective*100,
		r.reach(ctx, b.Span().Of()), told)}
	switch {
	case spent >= 1:
		out.Tier = fsm.BurnExhausted
	case tier == nil:
	case tier.page:
		out.Tier = fsm.BurnPage
	default:
		out.Tier = fsm.BurnTicket
	}
	if tier != nil {
		out.Long = fsm.Duration(tier.span.Milliseconds())
	}
	return out
}

func days(d time.Duration) string {
	n := math.Round(d.Hours()/2.4) / 10
	if n == 1 {
		return "1 day"
	}
	return fmt.Sprintf("%g days", n)
}

// reach says over which part of a period the budget is counted where the provider keeps less, or the service is younger.
func (r *rates) reach(ctx context.Context, period time.Duration) string {
	total := r.args.Replace(r.gate.Total)
	if givesScalar(total) {
		return ""
	}
	step := period / 30
	// 0 * sum(…) + time() is the time of a point, where there is data. The least of those in the period is the oldest, and the query
	// gives its age.
	query := fmt.Sprintf("time() - min_over_time((0 * sum(%s\n) + time())[%ds:%ds])", total, int64(period.Seconds()), max(1, int64(step.Seconds())))
	window := fmt.Sprintf("%ds", max(1, int64(min(step, time.Hour).Seconds())))
	reply := r.ask(ctx, strings.ReplaceAll(query, "{{window}}", window))
	if reply.err != nil {
		return fmt.Sprintf(" (over how many days is not known: %v)", reply.err)
	}
	age, _ := sole(reply.Value) // none: it is younger than a step
	if have := time.Duration(age*float64(time.Second)) + step; have < period-step {
		return fmt.Sprintf(", counted over about %s: there are no older numbers", days(have))
	}
	return ""
}

// budgetKept remembers when a budget was last measured; it only saves work.
type budgetKept struct {
	of     uint64 // revision of the budget
	next   time.Time
	asking bool
	burn   *fsm.Burn // measured, not yet compared with the state
}

// budget measures the environment's budget when that is due, and proposes what changed. It returns when to look again.
func (s *session) budget(now time.Time, env *fsm.Environment) time.Time {
	b, burn, revision := env.Budget()
	if b == nil {
		return now.Add(idle)
	}
	at := place{tenant: env.Tenant(), environment: env.Key()}
	s.budgets.mu.Lock()
	defer s.budgets.mu.Unlock()
	kept := s.budgets.kept[at]
	if kept == nil || kept.of != revision {
		kept = &budgetKept{of: revision}
		s.budgets.kept[at] = kept
	}
	switch {
	case kept.burn != nil:
		// The state says so already: the same tier, or one more failure in a row. New numbers alone are not worth an entry.
		if burn.At > 0 && kept.burn.Tier == burn.Tier && kept.burn.Failing == burn.Failing || kept.burn.Failing != "" && burn.Failing != "" {
			kept.burn = nil
			break
		}
		err := s.controller.propose(s.ctx, s.term, nil, fsm.BudgetMeasured{Scope: fsm.Scope{Tenant: at.tenant, Environment: at.environment}, Of: revision, Burn: *kept.burn})
		if err != nil {
			return now.Add(retryAfter)
		}
		kept.burn = nil
	case kept.asking:
		return now.Add(idle) // the answer wakes
	case !now.Before(kept.next):
		kept.asking, kept.next = true, now.Add(b.Every().Of())
		s.working.Go(func() { s.askBudget(at, kept, b) })
	}
	return kept.next
}

// askBudget measures beside the loop of passes, and wakes it when the answer is there.
func (s *session) askBudget(at place, kept *budgetKept, b *fsm.Budget) {
	burn := s.controller.Sources.MeasureBudget(s.ctx, at.environment, b)
	s.budgets.mu.Lock()
	kept.asking = false
	if s.ctx.Err() == nil {
		kept.burn = &burn
	}
	s.budgets.mu.Unlock()
	s.outbox.wake()
}
