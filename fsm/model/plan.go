package model

import (
	"fmt"
	"iter"
	"regexp"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// Plan describes how a variant is rolled out: its steps, gates and analyses. A rollout keeps an immutable copy of the plan that it was
// started with.
//
//	kind: RolloutPlan
//	name: beta
//	flag: beta
//	target: {variant: "on"}
//	steps: [{setWeight: 10}, {hold: 1h}, {setWeight: 50}, {hold: 1h}]
//	analysis: none                  # or the metrics that must stay healthy
type Plan struct {
	Kind string `json:"kind,omitempty"` // Identifies the file as a rollout plan.
	// Name of the plan. The ID of the rollout begins with it.
	Name string `json:"name"`
	// Environment of the flag. Default: the environment of the request that starts the rollout.
	Environment string `json:"environment,omitempty"`
	Flag        string `json:"flag"` // Key of the flag or config.
	// Part of the flag that the rollout changes: `rule:ID` for the rule with that ID, or `default` for what the flag serves when no rule
	// matches. Default: `default`.
	Controls string     `json:"seat,omitempty"`
	Target   PlanTarget `json:"target"` // The variant or value to roll out.
	// How users get the new variant: in rising percentages (`canary`, the default), one group of segments after another (`rings`), or all
	// at once after a preview (`blueGreen`).
	Strategy string `json:"strategy,omitempty"`
	// Named groups of segments. A `setRing` step serves the new variant to one of these groups.
	Rings []PlanRing `json:"rings,omitempty"`
	// The steps of the rollout, which run in order. Each step has exactly one field.
	Steps []Step `json:"steps,omitempty"`
	// Generates the steps from a progression of percentages. Set either `generate` or `steps`, not both.
	Generate  *Generator `json:"generate,omitzero"`
	BlueGreen *BlueGreen `json:"blueGreen,omitzero"` // Stages of the strategy blueGreen.
	// The metrics that are measured while the steps run, and settings for all metrics of the plan. Write `none` for a plan without metrics.
	Analysis Analysis `json:"analysis,omitzero"`
	// How long the rollout may be unable to advance before hoist takes the action in `onDeadline`. Pauses and the planned duration of a
	// `hold` step are not counted. Default: 10m.
	ProgressDeadline Duration `json:"progressDeadline,omitzero"`
	// What happens to the rollout when one of its metrics fails. Default: rollback.
	OnFailure string `json:"onFailure,omitempty"`
	// What happens to the rollout when `progressDeadline` is exceeded. With `none`, the default, the rollout is only marked as stalled.
	OnDeadline string `json:"onDeadline,omitempty"`
	// If true, a timed `hold` step ends as soon as every metric has succeeded, even if its duration is not over.
	EarlyPromote bool `json:"earlyPromote,omitzero"`
	// Lets the rollout skip all its steps if it returns the flag to a variant that a recent rollout released.
	RollbackWindow *RollbackWindow `json:"rollbackWindow,omitzero"`
	// If true, each retry of the rollout uses a new hash salt, so that different users get the new variant first.
	Resalt bool `json:"resalt,omitzero"`
	// Webhooks that are notified about the rollout, each written as webhook:NAME.
	Notify []string `json:"notify,omitempty"`
}

// PlanKind is the value of Plan.Kind.
const PlanKind = "RolloutPlan"

// The strategies.
const (
	StrategyCanary    = "canary"
	StrategyRings     = "rings"
	StrategyBlueGreen = "blueGreen"
)

// The values of Plan.OnFailure and Plan.OnDeadline.
const (
	OnNone     = "none"
	OnPause    = "pause"
	OnRollback = "rollback"
)

// PlanTarget is the variant of a flag, or the value of a config, that all users get when the rollout completes.
type PlanTarget struct {
	// For a flag: key of the variant that all users get when the rollout completes.
	Variant string `json:"variant,omitempty"`
	// Context attribute whose value is hashed to assign a user to a variant. Default: targetingKey.
	By string `json:"by,omitempty"`
	// For a config: the value that all users get when the rollout completes.
	Value *evaluator.Value `json:"value,omitzero"`
}

// PlanRing is an audience that a setRing step adds: the members of the segments, of which Weight get the candidate.
type PlanRing struct {
	// Name by which a `setRing` step refers to the ring.
	Name string `json:"name"`
	// Keys of the segments whose members belong to the ring.
	Segments []string `json:"segments"`
	// Percentage of the segments' members who get the new variant. Default: 100.
	Weight *Percent `json:"weight,omitzero"`
}

// Step raises the audience or waits for something; exactly one of its fields is set.
type Step struct {
	// Serves the new variant to this percentage of users.
	SetWeight *Percent `json:"setWeight,omitzero"`
	// Serves the new variant to the users of this entry of the plan's `rings`, in addition to the users who already get it.
	SetRing string `json:"setRing,omitempty"`
	// Keeps the current percentage for a duration, such as 1h. `hold: {}` waits until an operator runs `hoist rollout promote`.
	Hold *Hold `json:"hold,omitzero"`
	// Waits for approvals. The operator who started the rollout cannot approve.
	Approval *Approval     `json:"approval,omitzero"`
	Analysis *StepAnalysis `json:"analysis,omitzero"` // Waits until these metrics succeed.
	// Waits until the conditions of all these gates are met at the same time.
	Gates *GateList `json:"gates,omitzero"`
}

// Approval waits for Count approvers other than the user who started the rollout.
type Approval struct {
	// Number of approvers who must approve. Default: 1.
	Count int `json:"count,omitzero"`
}

// Needed returns the required number of approvals.
func (a *Approval) Needed() int { return max(1, a.Count) }

// StepAnalysis is measured while the step lasts; success ends the step.
type StepAnalysis struct {
	// Metrics that must succeed before the rollout continues.
	Metrics []Metric `json:"metrics"`
}

// Generator generates setWeight steps, each followed by a wait. Exactly one of Linear, Exponential, Fibonacci and List is set.
//
//	generate: {linear: {step: 25}, hold: 1h}         # 25, 50, 75, 100
//	generate: {exponential: {start: 10}, hold: 1h}   # 10, 20, 40, 80, 100
type Generator struct {
	Linear *Linear `json:"linear,omitzero"` // Raises the percentage by a fixed step.
	// Multiplies the percentage by a fixed factor at each step, up to 100.
	Exponential *Exponential `json:"exponential,omitzero"`
	// If true, the percentages are 5, 8, 13, 21, 34, 55, 89 and 100.
	Fibonacci bool      `json:"fibonacci,omitzero"`
	List      []Percent `json:"list,omitempty"` // Raises the percentage to each of these values.
	// How long the rollout waits after each increase of the percentage. With `{}`, it waits until an operator runs `hoist rollout promote`.
	Hold Hold `json:"hold"`
	// Conditions that must be met before each increase of the percentage.
	Gates *GateList `json:"gates,omitzero"`
	// If true, the wait in `hold` begins only after the clients have confirmed that they serve the new percentage.
	Delivery bool `json:"delivery,omitzero"`
}

// Linear rises by Step up to Max.
type Linear struct {
	// Percentage points that each step adds. For example, 25 gives 25, 50, 75 and 100.
	Step Percent `json:"step"`
	// Percentage of the last generated step. Default: 100.
	Max Percent `json:"max,omitzero"`
}

// Exponential begins at Start and multiplies by Factor up to 100.
type Exponential struct {
	// Percentage of the first step.
	Start Percent `json:"start"`
	// Factor by which each step multiplies the percentage. Default: 2.
	Factor int `json:"factor,omitzero"`
}

// BlueGreen serves the candidate to a preview audience, and then switches all users at once.
type BlueGreen struct {
	// Users who get the new variant before all other users are switched to it.
	Preview Preview `json:"preview,omitzero"`
	// Metrics that must succeed before all users are switched to the new variant.
	PreAnalysis *StepAnalysis `json:"preAnalysis,omitzero"`
	// How long after `preAnalysis` has succeeded all users are switched to the new variant. By default, the rollout waits for one approval
	// instead.
	AutoPromote Duration `json:"autoPromote,omitzero"`
	// Metrics that are measured after all users were switched to the new variant. They must succeed for the rollout to complete.
	PostAnalysis *StepAnalysis `json:"postAnalysis,omitzero"`
	// How long you can still abort the rollout after all users were switched to the new variant.
	WayBack Duration `json:"wayBack,omitzero"`
	// Whether the users in `preview` keep the new variant after the rollout is aborted. With `remove`, the default, they return to the old
	// variant.
	PreviewOnAbort string `json:"previewOnAbort,omitempty"`
}

// Preview is the audience that gets the candidate before the switch.
type Preview struct {
	// Keys of the segments whose members get the new variant first.
	Segments []string `json:"segments,omitempty"`
}

// What happens to a preview when its rollout is aborted.
const (
	PreviewRemove = "remove"
	PreviewKeep   = "keep"
)

// RollbackWindow lets a rollout to a variant that completed recently skip its steps.
type RollbackWindow struct {
	// How many completed rollouts before the newest one count as recent. For example, if rollouts of the variants a, b and c completed in
	// this order, the value 1 lets a rollout of b skip its steps, but not a rollout of a.
	Completions int `json:"landings"`
}

// Analysis configures the background analysis, the dry-run metrics, and the arguments of all metric templates.
type Analysis struct {
	None       bool        `json:"-"`                   // the plan has `analysis: none`
	Background *Background `json:"background,omitzero"` // Metrics that are measured while the steps run.
	// RE2 patterns. A metric whose whole name matches a pattern is measured and reported, but does not affect the rollout.
	DryRun []string `json:"dryRun,omitempty"`
	// Values, by name, for the {{args.NAME}} placeholders in the queries and requests of metrics.
	Args map[string]string `json:"args,omitempty"`
}

// Background is an analysis that runs from StartingStep to the end of the rollout, one run at a time.
type Background struct {
	// Index of the step at which hoist starts to measure these metrics. The first step has the index 0.
	StartingStep int `json:"startingStep,omitzero"`
	// What happens after every metric has a final result. With `perWeight`, the default, the metrics are measured again at each new
	// percentage. With `once`, they are not.
	Repeat string `json:"repeat,omitempty"`
	// Metrics that are measured while the steps run.
	Metrics []Metric `json:"metrics"`
}

// The values of Background.Repeat.
const (
	RepeatPerWeight = "perWeight"
	RepeatOnce      = "once"
)

// Metric is a repeated query with the conditions that classify its results. This example queries the candidate cohort's error rate and
// fails at the third failed measurement:
//
//	name: errors
//	interval: 1m
//	failureLimit: 2
//	successCondition: result[0] < 0.01
//	prometheus:
//	  address: http://prometheus:9090
//	  query: sum(rate(errors_total{variant="{{args.cohort}}"}[1m]))
type Metric struct {
	// Name of the metric, which must be unique in its `metrics` list.
	Name string `json:"name"`
	// Time between measurements. Default: a single measurement, or 10s for `requests` in the background analysis.
	Interval     Duration `json:"interval,omitzero"`
	InitialDelay Duration `json:"initialDelay,omitzero"` // Delay before the first measurement.
	// Number of measurements to take. The default is 1 without `interval`, and unlimited with it.
	Count int `json:"count,omitzero"`
	// Expression that is true for a successful measurement, such as result[0] < 0.01. In it, `result` is the value measured for the new
	// variant, and `stable` is the value for the old variant.
	SuccessCondition string `json:"successCondition,omitempty"`
	// Expression that is true for a failed measurement, such as result[0] > 0.05. If `successCondition` is true as well, the measurement
	// fails.
	FailureCondition string `json:"failureCondition,omitempty"`
	// The metric fails when more than this many measurements have failed. The default is 0, and -1 means no limit.
	FailureLimit int `json:"failureLimit,omitzero"`
	// Number of inconclusive measurements that the metric tolerates, such as those that meet neither `successCondition` nor
	// `failureCondition`. The default is 0, and -1 means no limit.
	InconclusiveLimit int `json:"inconclusiveLimit,omitzero"`
	// Number of measurements in a row that may end in an error, such as a timeout of the query. One more error has the same result as a
	// failed metric. Default: 4.
	ConsecutiveErrorLimit   *int `json:"consecutiveErrorLimit,omitzero"`
	ConsecutiveSuccessLimit int  `json:"consecutiveSuccessLimit,omitzero"` // The metric succeeds after this many successes in a row.
	// What happens if a measurement returns no data. With `wait`, the default, the rollout waits for data. With `inconclusive`, `fail` or
	// `pass`, the measurement gets that result. With `evaluate`, the metric's conditions are applied anyway.
	NoData string `json:"noData,omitempty"`
	// How long the metric may return no data before the rollout needs an operator. Default: 1h.
	NoDataTimeout Duration `json:"noDataTimeout,omitzero"`
	// Number of successful measurements that are needed after each increase of the percentage before a `hold` step can end. Default: 1.
	MinMeasurements *int `json:"minMeasurements,omitzero"`
	// Set it to `global` if the query measures all users together. Otherwise the query must select one variant's users with {{args.cohort}}
	// or {{args.candidate}}.
	Scope string `json:"scope,omitempty"`
	// If true, the old variant is measured too. If both variants fail, the rollout waits for an operator instead of being rolled back.
	GuardStable bool `json:"guardStable,omitzero"`
	// Unit in which values are displayed, such as ms. With the unit `ratio`, 0.02 is displayed as 2 %.
	Unit string `json:"unit,omitempty"`
	// Measures the result of a Prometheus query. A metric has exactly one of `prometheus`, `web`, `burnRate`, `outcomes`, `traffic` and
	// `requests`.
	Prometheus *Prometheus `json:"prometheus,omitzero"`
	// Measures a value in the response to an HTTP request.
	Web *Web `json:"web,omitzero"`
	// Measures how fast failed requests use up the error budget of a service level objective.
	BurnRate *BurnRate `json:"burnRate,omitzero"`
	// Compares events that applications report, such as checkout errors, between the users of the new and of the old variant.
	Outcomes *Outcomes `json:"outcomes,omitzero"`
	// Measures the fraction of a variant's requests that failed, as counted by the proxies that split the traffic.
	Traffic *Traffic `json:"traffic,omitzero"`
	// Compares the statuses and durations of the requests of the new and of the old variant, as counted by the SDKs.
	Requests *Requests `json:"requests,omitzero"`
}

// The values of Metric.NoData.
const (
	NoDataWait         = "wait"
	NoDataInconclusive = "inconclusive"
	NoDataFail         = "fail"
	NoDataPass         = "pass"
	NoDataEvaluate     = "evaluate"
)

// ScopeGlobal declares that a metric deliberately covers all users.
const ScopeGlobal = "global"

// Prometheus is an instant query.
type Prometheus struct {
	// URL of the Prometheus server, without credentials.
	Address string `json:"address,omitempty"`
	// Name of a metric source, which is a URL with credentials in the servers' metrics_file. Set it instead of `address`.
	Source string `json:"source,omitempty"`
	// PromQL expression, which is sent as an instant query.
	Query string `json:"query"`
	// How long to wait for the response to a query. Default: 30s.
	Timeout Duration `json:"timeout,omitzero"`
}

// Web is a JSON endpoint.
type Web struct {
	// The http or https URL to request, without credentials.
	URL string `json:"url,omitempty"`
	// Name of a metric source, which is a URL with credentials in the servers' metrics_file. Set it instead of `url`.
	Source      string `json:"source,omitempty"`
	Path        string `json:"path,omitempty"`        // Path and query to append to the URL of the source.
	Method      string `json:"method,omitempty"`      // GET or POST. Default: POST if there is a body, otherwise GET.
	Body        string `json:"body,omitempty"`        // Body of a POST request.
	ContentType string `json:"contentType,omitempty"` // Media type of the body. Default: application/json.
	// Selects the value in the JSON response that conditions read as `result`, such as $.data.ok. Default: the whole response.
	JSONPath string `json:"jsonPath,omitempty"`
	// How long to wait for the response. Default: 10s.
	Timeout Duration `json:"timeout,omitzero"`
}

// BurnRate is the multi-window gate on an error budget: it fails when the budget of Objective burns faster than 14.4
// times over 1 h and 5 m, or 6 times over 6 h and 30 m; slower burns (3 over 1 d and 2 h, 1 over 3 d and 6 h) are
// inconclusive. Bad and Total are queries for counts; each must contain {{window}}.
type BurnRate struct {
	// URL of the Prometheus server, without credentials.
	Address string `json:"address,omitempty"`
	// Name of a metric source, which is a URL with credentials in the servers' metrics_file. Set it instead of `address`.
	Source string `json:"source,omitempty"`
	// Fraction of requests that should succeed, such as 0.999.
	Objective float64 `json:"objective"`
	// PromQL query for the failed requests. It must use {{window}} as its range, as in rate(errors_total[{{window}}]).
	Bad string `json:"bad"`
	// PromQL query for all requests. It must use {{window}} as its range.
	Total string `json:"total"`
	// How long to wait for the response to a query. Default: 30s.
	Timeout Duration `json:"timeout,omitzero"`
}

// Outcomes compares an experiment metric between the users of the candidate and those of the stable variant.
type Outcomes struct {
	// Key of a metric that was defined in the environment with `hoist metric put`, or the built-in `hoist:page-errors`.
	Metric string `json:"metric"`
}

// Metrics lists every metric of the plan in order.
func (p *Plan) Metrics() []*Metric {
	var out []*Metric
	for _, m := range p.MetricsAt() {
		out = append(out, m)
	}
	return out
}

// MetricsAt yields every metric of the plan in order, with its JSON pointer.
func (p *Plan) MetricsAt() iter.Seq2[string, *Metric] {
	return func(yield func(string, *Metric) bool) {
		list := func(at string, metrics []Metric) bool {
			for i := range metrics {
				if !yield(fmt.Sprintf("%s/%d", at, i), &metrics[i]) {
					return false
				}
			}
			return true
		}
		for i := range p.Steps {
			if a := p.Steps[i].Analysis; a != nil && !list(fmt.Sprintf("/steps/%d/analysis/metrics", i), a.Metrics) {
				return
			}
		}
		if b := p.BlueGreen; b != nil && b.PreAnalysis != nil && !list("/blueGreen/preAnalysis/metrics", b.PreAnalysis.Metrics) {
			return
		}
		if b := p.BlueGreen; b != nil && b.PostAnalysis != nil && !list("/blueGreen/postAnalysis/metrics", b.PostAnalysis.Metrics) {
			return
		}
		if b := p.Analysis.Background; b != nil {
			list("/analysis/background/metrics", b.Metrics)
		}
	}
}

// DryRun reports whether the named metric is only reported and does not affect the rollout.
func (p *Plan) DryRun(metric string) bool {
	for _, pattern := range p.Analysis.DryRun {
		if ok, err := regexp.MatchString("^(?:"+pattern+")$", metric); err == nil && ok {
			return true
		}
	}
	return false
}

// Repeats reports whether a finished background analysis restarts at each raise.
func (p *Plan) Repeats() bool {
	return p.Analysis.Background != nil && p.Analysis.Background.Repeat != RepeatOnce
}

// KeepsPreview reports whether the preview audience keeps the candidate after an abort.
func (p *Plan) KeepsPreview() bool {
	return p.BlueGreen != nil && p.BlueGreen.PreviewOnAbort == PreviewKeep
}

// Ring returns the ring with the given name. The preview of a blue-green plan is named RingPreview.
func (p *Plan) Ring(name string) (PlanRing, bool) {
	if p.BlueGreen != nil && name == RingPreview {
		return PlanRing{Name: RingPreview, Segments: p.BlueGreen.Preview.Segments}, true
	}
	for _, r := range p.Rings {
		if r.Name == name {
			return r, true
		}
	}
	return PlanRing{}, false
}

// RingPreview is the ring of a blue-green preview.
const RingPreview = "preview"

// Share returns the percentage of the ring's members that get the candidate.
func (r PlanRing) Share() Percent {
	if r.Weight == nil {
		return All
	}
	return *r.Weight
}

// The parts of a flag that an override can control. TargetRule is followed by a rule ID.
const (
	TargetDefault = "default"
	TargetRule    = "rule:"
)

// NotifyWebhook is the prefix of each receiver in Plan.Notify.
const NotifyWebhook = "webhook:"

// Receivers returns the names of the plan's notification receivers, without the prefix.
func (p *Plan) Receivers() []string {
	var out []string
	for _, text := range p.Notify {
		out = append(out, strings.TrimPrefix(text, NotifyWebhook))
	}
	return out
}
