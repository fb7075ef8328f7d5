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
	Kind        string `json:"kind,omitempty"`        // Identifies the file as a rollout plan.
	Name        string `json:"name"`                  // Prefix of the rollout's id.
	Environment string `json:"environment,omitempty"` // Default: the environment of the request.
	Flag        string `json:"flag"`                  // Key of the flag or config.
	// Part of the flag that the rollout controls: default (the default) or rule:ID.
	Seat             string          `json:"seat,omitempty"`
	Target           PlanTarget      `json:"target"`                    // The variant or value to roll out.
	Strategy         string          `json:"strategy,omitempty"`        // Default: canary.
	Rings            []PlanRing      `json:"rings,omitempty"`           // Audiences that setRing steps add.
	Steps            []Step          `json:"steps,omitempty"`           // Run in order. Each step has exactly one field.
	Generate         *Generator      `json:"generate,omitzero"`         // Generates the steps. Excludes steps.
	BlueGreen        *BlueGreen      `json:"blueGreen,omitzero"`        // Stages of the strategy blueGreen.
	Analysis         Analysis        `json:"analysis,omitzero"`         // Background analysis, or none.
	ProgressDeadline Duration        `json:"progressDeadline,omitzero"` // Time without progress before onDeadline applies. Default: 10m.
	OnFailure        string          `json:"onFailure,omitempty"`       // Action when an analysis fails. Default: rollback.
	OnDeadline       string          `json:"onDeadline,omitempty"`      // Action when the progress deadline passes. Default: none.
	EarlyPromote     bool            `json:"earlyPromote,omitzero"`     // Ends a hold as soon as its evidence is complete.
	RollbackWindow   *RollbackWindow `json:"rollbackWindow,omitzero"`   // Skips the steps for a variant that was rolled out recently.
	Resalt           bool            `json:"resalt,omitzero"`           // A retry starts with different users.
	Notify           []string        `json:"notify,omitempty"`          // Receivers of notifications, as webhook:NAME.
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
	Variant string           `json:"variant,omitempty"` // For a flag: key of the variant that all users get at the end.
	By      string           `json:"by,omitempty"`      // Attribute to bucket by. Default: targetingKey.
	Value   *evaluator.Value `json:"value,omitzero"`    // For a config: the value that all users get at the end.
}

// PlanRing is an audience that a setRing step adds: the members of the segments, of which Weight get the candidate.
type PlanRing struct {
	Name     string   `json:"name"`
	Segments []string `json:"segments"`
	Weight   *Percent `json:"weight,omitzero"` // Percentage of the segments' members. Default: 100.
}

// Step raises the audience or waits for something; exactly one of its fields is set.
type Step struct {
	SetWeight *Percent      `json:"setWeight,omitzero"` // Serves the target variant to this percentage of users.
	SetRing   string        `json:"setRing,omitempty"`  // Adds the named ring to the audience.
	Hold      *Hold         `json:"hold,omitzero"`      // Waits for a duration, or with {} until an operator promotes.
	Approval  *Approval     `json:"approval,omitzero"`  // Waits for approvals.
	Analysis  *StepAnalysis `json:"analysis,omitzero"`  // Waits until these metrics succeed.
	Gates     *GateList     `json:"gates,omitzero"`     // Waits until all gates are open.
}

// Approval waits for Count approvers other than the user who started the rollout.
type Approval struct {
	Count int `json:"count,omitzero"` // Number of approvers. Default: 1.
}

// Needed returns the required number of approvals.
func (a *Approval) Needed() int { return max(1, a.Count) }

// StepAnalysis is measured while the step lasts; success ends the step.
type StepAnalysis struct {
	Metrics []Metric `json:"metrics"`
}

// Generator generates setWeight steps, each followed by a hold. Exactly one of Linear, Exponential, Fibonacci and List is set.
//
//	generate: {linear: {step: 25}, hold: 1h}         # 25, 50, 75, 100
//	generate: {exponential: {start: 10}, hold: 1h}   # 10, 20, 40, 80, 100
type Generator struct {
	Linear      *Linear      `json:"linear,omitzero"`      // Raises the percentage by a fixed step.
	Exponential *Exponential `json:"exponential,omitzero"` // Multiplies the percentage by a factor.
	Fibonacci   bool         `json:"fibonacci,omitzero"`   // Raises the percentage to 5, 8, 13 and so on, up to 100.
	List        []Percent    `json:"list,omitempty"`       // Raises the percentage to each of these values.
	Hold        Hold         `json:"hold"`                 // Hold after each raise.
	Gates       *GateList    `json:"gates,omitzero"`       // Gates before each raise.
	Delivery    bool         `json:"delivery,omitzero"`    // Starts each hold only after the clients have confirmed the raise.
}

// Linear rises by Step up to Max.
type Linear struct {
	Step Percent `json:"step"`
	Max  Percent `json:"max,omitzero"` // Default: 100.
}

// Exponential begins at Start and multiplies by Factor up to 100.
type Exponential struct {
	Start  Percent `json:"start"`
	Factor int     `json:"factor,omitzero"` // Default: 2.
}

// BlueGreen serves the candidate to a preview audience, and then switches all users at once.
type BlueGreen struct {
	Preview     Preview       `json:"preview,omitzero"`     // Users who get the target variant before the switch.
	PreAnalysis *StepAnalysis `json:"preAnalysis,omitzero"` // Must succeed before the switch.
	// Delay from the success of preAnalysis to the switch. Default: an operator promotes.
	AutoPromote    Duration      `json:"autoPromote,omitzero"`
	PostAnalysis   *StepAnalysis `json:"postAnalysis,omitzero"`    // Runs after the switch.
	WayBack        Duration      `json:"wayBack,omitzero"`         // How long the rollout can be aborted after the switch.
	PreviewOnAbort string        `json:"previewOnAbort,omitempty"` // Default: remove.
}

// Preview is the audience that gets the candidate before the switch.
type Preview struct {
	Segments []string `json:"segments,omitempty"`
}

// What happens to a preview when its rollout is aborted.
const (
	PreviewRemove = "remove"
	PreviewKeep   = "keep"
)

// RollbackWindow lets a rollout to a variant that completed recently skip its steps.
type RollbackWindow struct {
	Landings int `json:"landings"` // The variant must be from one of this many completed rollouts before the newest.
}

// Analysis configures the background analysis, the dry-run metrics, and the arguments of all metric templates.
type Analysis struct {
	None       bool              `json:"-"`                   // the plan has `analysis: none`
	Background *Background       `json:"background,omitzero"` // Metrics that are measured while the steps run.
	DryRun     []string          `json:"dryRun,omitempty"`    // RE2 patterns for the whole names of metrics that only report.
	Args       map[string]string `json:"args,omitempty"`      // Values for {{args.NAME}} placeholders.
}

// Background is an analysis that runs from StartingStep to the end of the rollout, one run at a time.
type Background struct {
	StartingStep int      `json:"startingStep,omitzero"` // Index of the step at which the analysis starts, from 0.
	Repeat       string   `json:"repeat,omitempty"`      // Whether a finished run restarts at each weight. Default: perWeight.
	Metrics      []Metric `json:"metrics"`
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
	Name string `json:"name"` // Unique in the plan.
	// Time between measurements. Default: a single measurement.
	Interval     Duration `json:"interval,omitzero"`
	InitialDelay Duration `json:"initialDelay,omitzero"` // Delay before the first measurement.
	// Number of measurements. Default: 1, or unlimited with an interval.
	Count int `json:"count,omitzero"`
	// Expression over result and stable, such as result[0] < 0.01.
	SuccessCondition        string   `json:"successCondition,omitempty"`
	FailureCondition        string   `json:"failureCondition,omitempty"`       // Like successCondition, and takes precedence over it.
	FailureLimit            int      `json:"failureLimit,omitzero"`            // Tolerated failed measurements; -1 for unlimited.
	InconclusiveLimit       int      `json:"inconclusiveLimit,omitzero"`       // Tolerated inconclusive measurements; -1 for unlimited.
	ConsecutiveErrorLimit   *int     `json:"consecutiveErrorLimit,omitzero"`   // Tolerated provider errors in a row. Default: 4.
	ConsecutiveSuccessLimit int      `json:"consecutiveSuccessLimit,omitzero"` // The metric succeeds after this many successes in a row.
	NoData                  string   `json:"noData,omitempty"`                 // How a measurement without data counts. Default: wait.
	NoDataTimeout           Duration `json:"noDataTimeout,omitzero"`           // Longest wait for data. Default: 1h.
	// Successes that a hold needs after each raise. Default: 1.
	MinMeasurements *int `json:"minMeasurements,omitzero"`
	// Declares that the query deliberately covers all cohorts.
	Scope       string `json:"scope,omitempty"`
	GuardStable bool   `json:"guardStable,omitzero"` // Measures the stable cohort too.
	// For display, such as ms. With ratio, 0.02 is shown as 2 %.
	Unit       string      `json:"unit,omitempty"`
	Prometheus *Prometheus `json:"prometheus,omitzero"`
	Web        *Web        `json:"web,omitzero"`
	BurnRate   *BurnRate   `json:"burnRate,omitzero"`
	Outcomes   *Outcomes   `json:"outcomes,omitzero"`
	Traffic    *Traffic    `json:"traffic,omitzero"`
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
	Address string   `json:"address,omitempty"`
	Source  string   `json:"source,omitempty"` // Name of an entry of the servers' metrics_file. Replaces address.
	Query   string   `json:"query"`
	Timeout Duration `json:"timeout,omitzero"` // Default: 30s.
}

// Web is a JSON endpoint.
type Web struct {
	URL         string   `json:"url,omitempty"`
	Source      string   `json:"source,omitempty"`      // Name of an entry of the servers' metrics_file. Replaces url.
	Path        string   `json:"path,omitempty"`        // Path and query to append to the URL of the source.
	Method      string   `json:"method,omitempty"`      // GET or POST. Default: POST if there is a body, otherwise GET.
	Body        string   `json:"body,omitempty"`        // Body of a POST request.
	ContentType string   `json:"contentType,omitempty"` // Media type of the body. Default: application/json.
	JSONPath    string   `json:"jsonPath,omitempty"`    // Such as $.data.ok. Default: the whole response.
	Timeout     Duration `json:"timeout,omitzero"`      // Default: 10s.
}

// BurnRate is the multi-window gate on an error budget: it fails when the budget of Objective burns faster than 14.4
// times over 1 h and 5 m, or 6 times over 6 h and 30 m; slower burns (3 over 1 d and 2 h, 1 over 3 d and 6 h) are
// inconclusive. Bad and Total are queries for counts; each must hold {{window}}.
type BurnRate struct {
	Address   string   `json:"address,omitempty"`
	Source    string   `json:"source,omitempty"` // Name of an entry of the servers' metrics_file. Replaces address.
	Objective float64  `json:"objective"`        // Such as 0.999.
	Bad       string   `json:"bad"`
	Total     string   `json:"total"`
	Timeout   Duration `json:"timeout,omitzero"` // Default: 30s.
}

// Outcomes compares an experiment metric between the users of the candidate and those of the stable variant.
type Outcomes struct {
	Metric string `json:"metric"` // Key of a metric of the environment.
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
