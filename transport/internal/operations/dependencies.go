package operations

import (
	"context"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/secrets"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/source"
)

// Ledger is the on-disk audit log. It stores each audit event with the record that the change wrote, including events that the state has
// dropped.
type Ledger interface {
	// Head returns the sequence number and hash of the newest stored event. The ledger can lag slightly behind the state.
	Head() (seq uint64, hash string)
	// Find returns matching events older than before, newest first. A before of 0 starts at the newest event.
	Find(filter model.AuditFilter, before uint64, limit int) ([]model.Written, error)
	// Select returns events that follow after and match any filter, in order, up to approximately bytes. It may stop early, and never
	// passes a missing event. scanned is the last event that the result covers.
	Select(filters []model.AuditFilter, after uint64, bytes int) (events []model.Written, scanned uint64, err error)
	// AuditEvents returns the events that follow after, in order, up to limit events or approximately bytes.
	AuditEvents(after uint64, limit, bytes int) ([]model.Written, error)
	// Verify reads all events and checks the hash chain.
	Verify() (model.AuditReport, error)
}

// Plans parses and validates rollout plans and error budgets.
type Plans interface {
	// Parse decodes YAML or JSON and rejects unknown fields. Errors are model.Problems with field paths.
	Parse(document []byte) (plan *model.Plan, warnings []string, err error)
	// ParseBudget is like Parse, for an error budget.
	ParseBudget(document []byte) (*model.Budget, error)
}

// tenantPlans is an optional interface of Plans that restricts plans by tenant.
type tenantPlans interface {
	// Allows returns model.Problems if the tenant may not use what the plan names.
	Allows(tenant string, plan *model.Plan) error
	// AllowsBudget is Allows for an error budget.
	AllowsBudget(tenant string, budget *model.Budget) error
	// CheckStart returns an error if a write would start a guard or a stored rollout that may not query its metrics.
	CheckStart(ctx context.Context, state *fsm.State, p fsm.Proposal, cmd fsm.Command) error
}

// planProber is an optional interface of Plans that runs the queries of a dry run.
type planProber interface {
	// Probe measures each metric once with the arguments of r, and returns the results in order.
	Probe(ctx context.Context, environment string, r *model.Rollout, metrics []*model.Metric) []model.MetricMeasured
}

// seriesChecker is an optional interface of Plans that tests the queries of a start.
type seriesChecker interface {
	// CheckSeries returns a problem for each metric of r that could never count an error.
	CheckSeries(ctx context.Context, environment string, r *model.Rollout) model.Problems
}

// guardProber is an optional interface of Plans. Without it, a server rejects writes that request a guard.
type guardProber interface {
	// ProbeGuard measures each metric of a guard once. It returns model.Problems for those that cannot be measured.
	ProbeGuard(ctx context.Context, environment string, g *model.Guard) (warnings []string, err error)
}

// baselineProber is an optional interface of a guardProber. Without it, a requested guard has a baseline only if the leader has sampled
// one.
type baselineProber interface {
	// ProbeBaselines is ProbeGuard, and also returns the measurements for fsm.Proposal.Baselines.
	ProbeBaselines(
		ctx context.Context,
		state *fsm.State,
		env *fsm.Environment,
		g *model.Guard,
	) (map[string]model.Measurement, []string, error)
}

// sourcePlans is an optional interface of Plans for servers that have named metric sources.
type sourcePlans interface {
	// MetricSources returns the sorted names that a plan can use as a source.
	MetricSources() []string
}

// Analyzer provides the statistical analysis of experiments and validates their metric sources.
type Analyzer interface {
	// Results analyzes an experiment at now, in Unix milliseconds. If history is set, it includes earlier data points.
	Results(x *model.Experiment, now int64, history bool) *hoistv1.ExperimentResults
	// Reaches returns an error if this server may not query the Prometheus server at address for a tenant.
	Reaches(tenant, address string) error
}

// planner is the optional part of a Analyzer that computes sample sizes.
type planner interface {
	Plan(context.Context, *hoistv1.PlanExperimentRequest) (*hoistv1.PlanExperimentResponse, error)
}

// Calendars resolves cron expressions and local times. The state machine handles only absolute times.
type Calendars interface {
	// Next returns the first time after t that matches the cron expression in the time zone.
	Next(cron, zone string, t time.Time) (time.Time, error)
	// Local interprets the wall-clock time of shown in the time zone.
	Local(shown time.Time, zone string) (time.Time, error)
}

// Notifications provides the server's current configuration for notification targets.
type Notifications interface {
	// SecretsKeys returns the keys of secrets_key_file, or nil if it is not set.
	SecretsKeys() *secrets.Keyring
	// CheckTarget validates the arguments that are not nil. The problems must not quote the URL or the secret.
	CheckTarget(settings *fsm.NotificationSettings, url, secret *string) evaluator.Problems
}

// Events records exposures and outcomes, or forwards them upstream.
type Events interface {
	source.Exposures
	// Record never blocks on a full buffer. It returns an OVERLOADED error, after which the caller should retry.
	Record(ctx context.Context, scope model.Scope, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error)
}
