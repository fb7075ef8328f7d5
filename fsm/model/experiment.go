package model

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
)

// OwnerExperiment is the prefix of the owner of an experiment's override. The experiment's key follows.
const OwnerExperiment = "experiment/"

// ExperimentPlan is the definition of an experiment.
type ExperimentPlan struct {
	Key        string `json:"key"`
	Name       string `json:"name,omitempty"`
	Hypothesis string `json:"hypothesis,omitempty"` // The expected result, and why.
	// Key of the flag whose variants are compared.
	Flag string `json:"flag"`
	// Part of the flag whose users take part: `rule:ID` for the rule with that ID, or `default` for the users who match no rule. Default:
	// `default`.
	Controls string `json:"controls,omitempty"`
	// Context attribute that identifies the unit, such as a user or an account, that is assigned to a variant. Default: targetingKey.
	SplitBy string `json:"splitBy,omitempty"`
	// The variants to compare, with percentages that add up to 100. The first entry is the control, which is the variant that the flag
	// serves without the experiment.
	Arms       []ExperimentArm `json:"arms"`
	Metric     string          `json:"metric"`               // Key of the primary metric.
	Guardrails []string        `json:"guardrails,omitempty"` // Keys of metrics that must not get worse.
	// Name of a group of mutually exclusive experiments. A user takes part in at most one running experiment of the group.
	Group string `json:"group,omitempty"`
	// Percentage of users that this experiment reserves within its `group`. The other experiments of the group cannot use these users.
	GroupShare Percent `json:"groupShare,omitzero"`

	// PlannedUsers is the expected sample size of all variants together, for which the test is tuned. 0 means none. Since VersionTotals.
	PlannedUsers int64 `json:"plannedUsers,omitzero"` // Expected sample size of all variants together.

	// Also since VersionTotals.

	// If true, the primary metric also gets one fixed-horizon significance test, once the experiment has counted `plannedUsers` users.
	PlannedEnd bool     `json:"plannedEnd,omitzero"`
	Covariate  string   `json:"covariate,omitempty"` // Numeric context attribute for variance reduction (CUPED).
	Breakdown  []string `json:"breakdown,omitempty"` // Context attributes by which the results are broken down.

	// If true, the experiment pauses when a metric in `guardrails` is significantly worse than in the control.
	PauseOnGuardrail bool `json:"pauseOnGuardrail,omitzero"`

	// MinDuration needs state version 5.

	// Minimum running time, such as 7d. No variant is declared better until all users who entered during that time have been counted.
	MinDuration Duration `json:"minDuration,omitzero"`
}

// ExperimentArm is a variant with its percentage of the experiment's users.
type ExperimentArm struct {
	Variant string `json:"variant"`
	// Percentage of the experiment's users who get the variant.
	Weight Percent `json:"weight"`
}

// Limits of an experiment.
const (
	maxArms       = 10
	maxGuardrails = 20

	minPlannedUsers = 100
	maxPlannedUsers = 1_000_000_000
)

// Check validates the plan in isolation.
func (p *ExperimentPlan) Check() evaluator.Problems {
	problems := slices.Concat(CheckKey("/key", p.Key), CheckText("/name", p.Name, MaxName),
		CheckText("/hypothesis", p.Hypothesis, MaxReason),
		CheckKey("/flag", p.Flag), CheckText("/controls", p.Controls, MaxName), CheckText("/splitBy", p.SplitBy, MaxName),
		p.checkArms(), CheckKey("/metric", p.Metric))
	if len(p.Guardrails) > maxGuardrails {
		problems = append(problems, problem("/guardrails", "experiment.guardrails", textf("at most %d", maxGuardrails))...)
	}
	for i, key := range p.Guardrails {
		at := fmt.Sprintf("/guardrails/%d", i)
		problems = append(problems, CheckKey(at, key)...)
		if key == p.Metric || slices.Contains(p.Guardrails[:i], key) {
			problems = append(problems, problem(at, "experiment.twice", textf("metric %q is named twice", key))...)
		}
	}
	if p.PauseOnGuardrail && len(p.Guardrails) == 0 {
		problems = append(problems, problem("/pauseOnGuardrail", "experiment.pause-on-guardrail",
			"the experiment has no guardrail; add one, or remove this setting")...)
	}
	if n := p.PlannedUsers; n != 0 && (n < minPlannedUsers || n > maxPlannedUsers) {
		problems = append(problems, problem("/plannedUsers", "experiment.planned-users",
			textf("invalid sample size %d: expected %d to %d users; `hoist experiment plan` computes it",
				n, minPlannedUsers, maxPlannedUsers))...)
	}
	return slices.Concat(problems, p.checkGroup(), p.checkAnalysis(), p.checkMinDuration())
}

func (p *ExperimentPlan) checkGroup() evaluator.Problems {
	switch {
	case p.Group == "" && p.GroupShare != 0:
		return ProblemAt("/group", "experiment.group", "groupShare requires a group")
	case p.Group == "":
		return nil
	case p.GroupShare <= 0 || p.GroupShare > All:
		return append(CheckKey("/group", p.Group), problem("/groupShare", "experiment.group-share",
			textf("specify the percentage of the users of group %q that take part", p.Group))...)
	}
	return CheckKey("/group", p.Group)
}

func (p *ExperimentPlan) checkArms() (problems evaluator.Problems) {
	if n := len(p.Arms); n < 2 || n > maxArms {
		problems = append(problems,
			problem("/arms", "experiment.arms", textf("an experiment compares 2 to %d variants; the first is the control", maxArms))...)
	}
	var sum Percent
	for i, arm := range p.Arms {
		at := fmt.Sprintf("/arms/%d", i)
		problems = append(problems, CheckKey(at+"/variant", arm.Variant)...)
		if slices.ContainsFunc(p.Arms[:i], func(a ExperimentArm) bool { return a.Variant == arm.Variant }) {
			problems = append(problems, problem(at+"/variant", "experiment.twice", textf("variant %q is named twice", arm.Variant))...)
		}
		if arm.Weight <= 0 || arm.Weight > All {
			problems = append(problems, problem(at+"/weight", "experiment.weight", textf("%q needs a weight above 0 %%", arm.Variant))...)
			continue
		}
		sum += arm.Weight
	}
	// Report the sum only if the individual weights are valid.
	if sum != All && len(problems) == 0 {
		problems = problem("/arms", "experiment.sum", textf("the weights add up to %s, not 100%%", sum))
	}
	return problems
}

// ExperimentState is the lifecycle state of an experiment. After implements these transitions:
//
//	DRAFT      start -> RUNNING
//	RUNNING    pause -> PAUSED,     ship or keep -> COMPLETED
//	PAUSED     resume -> RUNNING,   ship or keep -> COMPLETED
//	COMPLETED  archive -> ARCHIVED
type ExperimentState string

// The experiment states. Only a running or paused experiment overrides its rule or default.
const (
	ExperimentDraft     ExperimentState = "DRAFT"
	ExperimentRunning   ExperimentState = "RUNNING"
	ExperimentPaused    ExperimentState = "PAUSED"    // all users get the control
	ExperimentCompleted ExperimentState = "COMPLETED" // all users get the winner
	ExperimentArchived  ExperimentState = "ARCHIVED"
)

// Live reports whether the experiment overrides its part of the flag.
func (s ExperimentState) Live() bool { return s == ExperimentRunning || s == ExperimentPaused }

// ExperimentAction is an action on an experiment.
type ExperimentAction string

// The experiment actions.
const (
	ExperimentStart   ExperimentAction = "start"
	ExperimentPause   ExperimentAction = "pause"
	ExperimentResume  ExperimentAction = "resume"
	ExperimentShip    ExperimentAction = "ship" // permanently serves one of the variants to all users
	ExperimentKeep    ExperimentAction = "keep" // permanently serves the control to all users
	ExperimentArchive ExperimentAction = "archive"
)

// ExperimentActions lists the actions in lifecycle order.
func ExperimentActions() []ExperimentAction {
	return []ExperimentAction{ExperimentStart, ExperimentPause, ExperimentResume, ExperimentShip, ExperimentKeep, ExperimentArchive}
}

// Raises reports whether the action can give a treatment to more users. A freeze blocks such actions.
func (a ExperimentAction) Raises() bool {
	return a == ExperimentStart || a == ExperimentResume || a == ExperimentShip
}

// Ends reports whether the action completes the experiment.
func (a ExperimentAction) Ends() bool { return a == ExperimentShip || a == ExperimentKeep }

// After returns the state that an action leads to, or false if the action is not allowed in s.
func (s ExperimentState) After(m ExperimentAction) (ExperimentState, bool) {
	switch {
	case m == ExperimentStart && s == ExperimentDraft, m == ExperimentResume && s == ExperimentPaused:
		return ExperimentRunning, true
	case m == ExperimentPause && s == ExperimentRunning:
		return ExperimentPaused, true
	case m.Ends() && s.Live():
		return ExperimentCompleted, true
	case m == ExperimentArchive && s == ExperimentCompleted:
		return ExperimentArchived, true
	}
	return s, false
}

// Allowed lists the actions that are allowed in a state.
func (s ExperimentState) Allowed() (moves []string) {
	for _, m := range ExperimentActions() {
		if _, ok := s.After(m); ok {
			moves = append(moves, string(m))
		}
	}
	return moves
}

// Experiment is an A/B test of a flag's variants. It is immutable once it is stored.
type Experiment struct {
	ExperimentPlan
	State     ExperimentState   `json:"state"`
	Winner    string            `json:"winner,omitempty"` // the variant that all users got at the end
	Why       string            `json:"why,omitempty"`    // reason given for the last action
	By        Actor             `json:"by"`
	CreatedAt int64             `json:"createdAt"` // leader time, unix ms, as all times here
	StartedAt int64             `json:"startedAt,omitzero"`
	Since     int64             `json:"since"`             // when the current state began
	Ran       int64             `json:"ran,omitzero"`      // ms in RUNNING, until Since
	Created   uint64            `json:"created"`           // revision of the creation
	Revision  uint64            `json:"revision"`          // of the last change by an operator; new outcomes do not change it
	Metrics   []MetricOutcomes  `json:"metrics,omitempty"` // the primary metric first; definitions as of the start
	Rounds    []ExperimentRound `json:"rounds,omitempty"`
	Ranges    []BucketRange     `json:"places,omitempty"` // its bucket ranges in the group, assigned at the start
	Intake    *Intake           `json:"intake,omitzero"`

	// number of approvals that a change request for it needed and had; 0: it was started directly
	ApprovedBy int `json:"approvedBy,omitzero"`

	AudienceEdits AudienceEdits `json:"audienceEdits,omitzero"` // since VersionTotals

	MinDurationEndsAt int64 `json:"minDurationEndsAt,omitzero"` // as of the latest start or resumption; see MinDurationEnd
}

// AudienceEdits summarises the writes that may have changed who enters a live experiment.
type AudienceEdits struct {
	Count  int    `json:"count"`
	At     int64  `json:"at"`     // of the latest, unix ms
	Object string `json:"object"` // that the latest edited, such as segment/beta
}

// ExperimentRound is a period with constant weights. Each start or resumption begins a round.
type ExperimentRound struct {
	At     int64     `json:"at"`
	Shares []Percent `json:"shares"` // weight of each arm
	Users  []int64   `json:"people"` // users in each arm, as counted by the first per-user metric
}

// Owner is the owner of the experiment's override.
func (e *Experiment) Owner() string { return OwnerExperiment + e.Key }

// Control is the variant that the treatments are compared with.
func (e *Experiment) Control() string { return e.Arms[0].Variant }

// Weight returns the planned weight of a variant, or 0 if it is not an arm.
func (e *Experiment) Weight(variant string) Percent {
	for _, arm := range e.Arms {
		if arm.Variant == variant {
			return arm.Weight
		}
	}
	return 0
}

// Share returns the percentage of the controlled rule's or default's users that get a variant in the current state.
func (e *Experiment) Share(variant string) Percent {
	only := e.Control()
	switch {
	case e.State == ExperimentRunning && e.Group != "" && variant != only:
		return e.Weight(variant) * e.GroupShare / All
	case e.State == ExperimentRunning && e.Group != "":
		return All - (All-e.Weight(only))*e.GroupShare/All
	case e.State == ExperimentRunning:
		return e.Weight(variant)
	case e.Winner != "":
		only = e.Winner
	}
	if variant == only {
		return All
	}
	return 0
}

// Variants lists the variants of the arms, the control first.
func (e *Experiment) Variants() []string {
	keys := make([]string, len(e.Arms))
	for i, arm := range e.Arms {
		keys[i] = arm.Variant
	}
	return keys
}

// BeginRound appends a round with the arms' weights. The rest of the minimum duration starts with it.
func (e *Experiment) BeginRound(now int64) {
	if left := int64(e.MinDuration) - e.Ran; left > 0 {
		e.MinDurationEndsAt = now + left
	}
	r := ExperimentRound{At: now, Users: make([]int64, len(e.Arms))}
	for _, arm := range e.Arms {
		r.Shares = append(r.Shares, arm.Weight)
	}
	e.Rounds = append(slices.Clip(e.Rounds), r)
}

// With returns the round with the users of a block added.
func (r ExperimentRound) With(arms []OutcomeCount) ExperimentRound {
	r.Users = slices.Clone(r.Users)
	for i, arm := range arms {
		r.Users[i] += arm.Users
	}
	return r
}

// RanFor is how long the experiment has been running at a time, in ms, without its pauses.
func (e *Experiment) RanFor(now int64) int64 {
	if e.State == ExperimentRunning {
		return e.Ran + now - e.Since
	}
	return e.Ran
}

// Effect returns what the experiment serves: the split while it runs, and the control while it is paused. Each experiment has its own salt,
// so assignments are independent between experiments and stable across a pause.
func (e *Experiment) Effect() *Effect {
	if e.State != ExperimentRunning {
		return &Effect{Serve: evaluator.Serve{Variant: e.Control(), Label: e.Owner()}}
	}
	weights := make([]evaluator.Weight, len(e.Arms))
	for i, arm := range e.Arms {
		weights[i] = evaluator.Weight{Variant: arm.Variant, Weight: int(arm.Weight)}
	}
	// Users without the bucketing attribute get the control.
	split := evaluator.Serve{Label: e.Owner(), Split: &evaluator.Split{By: e.SplitBy, Salt: fmt.Sprintf("%s.%d", e.Key, e.Created),
		Missing: e.Control(), Weights: weights, Ranges: evaluator.Reallocate(nil, weights)}}
	if e.Group == "" {
		return &Effect{Serve: split}
	}
	// Users outside the experiment's part of the group get the control without the label, so they are not counted.
	return &Effect{Serve: evaluator.Serve{Variant: e.Control()}, Rings: []Ring{{Name: e.Key, If: e.audienceClause(), Serve: split}}}
}
