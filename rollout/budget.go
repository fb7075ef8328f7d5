package rollout

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/reasons"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/proposal"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// MeasureBudget queries the current state of an environment's error budget. A failed measurement is reported in Burn.Failing.
func (s Sources) MeasureBudget(ctx context.Context, environment string, b *model.Budget) model.Burn {
	args := strings.NewReplacer("{{args.environment}}", environment, "{{ args.environment }}", environment)
	r := &burnQuerier{sources: s, args: args, cache: map[string]float64{},
		gate: model.BurnRate{Address: b.Address, Source: b.Source, Objective: b.Objective, Bad: b.Bad, Total: b.Total, Timeout: b.Timeout}}
	// The burn rate over the whole period equals the fraction of the budget that is spent: 1 means that it is exhausted.
	spent, err := r.rateOver(ctx, fmt.Sprintf("%ds", int64(b.Span().Of().Seconds())))
	if err != nil {
		return model.Burn{Failing: safetext.Clip(err.Error())}
	}
	if !r.hasSeries { // a renamed metric or a provider that lost its data must not lift a freeze
		return model.Burn{
			Failing: fmt.Sprintf("the total query finds no series in %s: nothing was counted, or the metric name is wrong",
				formatDays(b.Span().Of())),
			MissingSeries: true,
		}
	}
	if math.IsNaN(spent) {
		return model.Burn{Numbers: "no requests in " + formatDays(b.Span().Of())}
	}
	tier, summary, err := r.firstBurningTier(ctx, burnTiers(b.Span().Of()))
	if err != nil {
		return model.Burn{Failing: safetext.Clip(err.Error())}
	}
	if r.partial != "" && spent < 1 { // the missing data may contain the errors
		return model.Burn{Failing: safetext.Clip(reasons.PartialResponse + r.partial)}
	}
	if spent == 0 { // a renamed counter must not lift a freeze either
		switch missing, err := s.findMissingSeries(ctx, args, &model.Metric{BurnRate: &r.gate}); {
		case err != nil:
			return model.Burn{Failing: errorDetail(uncheckedNames, err)}
		case missing != "":
			return model.Burn{Failing: safetext.Sanitize("it "+missing, maxOutcomesDetail), MissingSeries: true}
		}
	}
	out := model.Burn{
		Numbers: fmt.Sprintf("%.1f%% of the budget of %s for %g%% spent%s",
			spent*100, formatDays(b.Span().Of()), b.Objective*100,
			r.coverageNote(ctx, b.Span().Of())),
	}
	if spent < 1 { // the rates do not explain why an exhausted budget rejects a write
		out.Numbers += "; burn rates " + summary
	}
	switch {
	case spent >= 1:
		out.Tier = model.BurnExhausted
	case tier == nil:
	case tier.page:
		out.Tier = model.BurnPage
	default:
		out.Tier = model.BurnTicket
	}
	if tier != nil {
		out.Long = model.Duration(tier.span.Milliseconds())
	}
	return out
}

func formatDays(d time.Duration) string {
	n := math.Round(d.Hours()/2.4) / 10
	if n == 1 {
		return "1 day"
	}
	return fmt.Sprintf("%g days", n)
}

// coverageNote returns a suffix that states how much of the period has data, or "" if all of it has. The provider's retention or the age of
// the service may be shorter than the period.
func (q *burnQuerier) coverageNote(ctx context.Context, period time.Duration) string {
	total := q.args.Replace(q.gate.Total)
	if condition.ReturnsScalar(total) {
		return ""
	}
	step := period / 30
	// 0 * sum(…) + time() is the timestamp of each point that has data. The minimum over the period is the oldest point, and the query
	// returns its age.
	query := fmt.Sprintf("time() - min_over_time((0 * sum(%s\n) + time())[%ds:%ds])", total,
		int64(period.Seconds()), max(1, int64(step.Seconds())))
	window := fmt.Sprintf("%ds", max(1, int64(min(step, time.Hour).Seconds())))
	reply := q.runQuery(ctx, strings.ReplaceAll(query, "{{window}}", window))
	if reply.err != nil {
		return fmt.Sprintf(" (the period with data is unknown: %v)", reply.err)
	}
	age, _ := firstNumber(reply.Value) // 0 if the data is younger than one step
	if have := time.Duration(age*float64(time.Second)) + step; have < period-step {
		return fmt.Sprintf(", counted over about %s: there is no older data", formatDays(have))
	}
	return ""
}

// budgetProbe tracks the periodic measurement of one error budget. Losing it only causes an earlier measurement.
type budgetProbe struct {
	revision uint64 // revision of the budget's definition
	next     time.Time
	inFlight bool
	burn     *model.Burn // result that is not compared with the state yet
}

// checkBudget measures the environment's error budget when due, and proposes any change. It returns the time of the next check.
func (s *session) checkBudget(now time.Time, env *fsm.Environment) time.Time {
	b, burn, revision := env.Budget()
	if b == nil {
		return now.Add(proposal.IdleInterval)
	}
	at := objectKey{tenant: env.Tenant(), environment: env.Key()}
	s.budgets.mu.Lock()
	defer s.budgets.mu.Unlock()
	probe := s.budgets.probes[at]
	if probe == nil || probe.revision != revision {
		probe = &budgetProbe{revision: revision}
		s.budgets.probes[at] = probe
	}
	switch {
	case probe.burn != nil:
		if !changesBurn(burn, *probe.burn) {
			probe.burn = nil
			break
		}
		err := s.controller.propose(s.ctx, s.term, nil, fsm.BudgetMeasured{
			Scope: model.Scope{Tenant: at.tenant, Environment: at.environment},
			Of:    revision,
			Burn:  *probe.burn,
		})
		if err != nil {
			return now.Add(proposal.RetryDelay)
		}
		if why := probe.burn.Failing; why != "" {
			s.controller.Logger.Warn("cannot measure an error budget", "tenant", at.tenant, "environment", at.environment, "why", why)
		}
		probe.burn = nil
	case probe.inFlight:
		return now.Add(proposal.IdleInterval) // the result wakes the loop
	case !now.Before(probe.next):
		probe.inFlight, probe.next = true, now.Add(b.Every().Of())
		s.working.Go(func() { s.runBudgetProbe(at, probe, b) })
	}
	return probe.next
}

// changesBurn reports whether a measurement justifies a log entry. New numbers alone do not, nor does a repeated failure.
func changesBurn(stored, measured model.Burn) bool {
	switch {
	case measured.MissingSeries && !stored.MissingSeries: // its notification is due, even if an outage came first
		return true
	case measured.Failing != "":
		return stored.Failing == ""
	}
	return stored.At == 0 || stored.Failing != "" || measured.Tier != stored.Tier
}

// runBudgetProbe measures a budget outside the controller loop, stores the result in the probe and wakes the loop.
func (s *session) runBudgetProbe(at objectKey, probe *budgetProbe, b *model.Budget) {
	burn := s.controller.Sources.MeasureBudget(s.ctx, at.environment, b)
	s.budgets.mu.Lock()
	probe.inFlight = false
	if s.ctx.Err() == nil {
		probe.burn = &burn
	}
	s.budgets.mu.Unlock()
	s.wake()
}
