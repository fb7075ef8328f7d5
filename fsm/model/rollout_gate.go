package model

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator/message"
)

// GateState is the state of a gate.
type GateState string

// The states of a gate.
const (
	GatePending GateState = "pending" // the leader has not evaluated it yet
	GateOpen    GateState = "open"
	GateClosed  GateState = "closed"
)

// GateVerdict is the status of one gate of the current step.
type GateVerdict struct {
	Name string `json:"name"` // as in the plan
	// the field of the plan: window, approval, policy, rollout, delivery, web or prometheus
	Kind          string    `json:"kind"`
	State         GateState `json:"state"`                  // the rollout advances only if it is open
	Why           string    `json:"why"`                    // human-readable reason
	NeedsApproval bool      `json:"needsApproval,omitzero"` // it stays closed until it gets an approval
}

// GateVerdicts are those of one step, in the order of the plan.
type GateVerdicts []GateVerdict

// Open reports whether every gate is open.
func (g GateVerdicts) Open() bool {
	return !slices.ContainsFunc(g, func(v GateVerdict) bool { return v.State != GateOpen })
}

// String names the gates that are not open.
func (g GateVerdicts) String() string {
	var parts []string
	for _, v := range g {
		switch v.State {
		case GateClosed:
			parts = append(parts, v.Name)
		case GatePending:
			parts = append(parts, recordf("%s (not evaluated yet)", v.Name))
		}
	}
	if len(parts) == 0 {
		return recordf("every gate is open")
	}
	return recordf("gates not open: %s", strings.Join(parts, ", "))
}

// pauseReason returns the reason for which the gates pause a rollout, or "". A pending gate does not pause it, because its result is
// expected shortly.
func (g GateVerdicts) pauseReason() (reason Reason) {
	for _, v := range g {
		if v.NeedsApproval {
			return ReasonApproval
		}
		if v.State == GateClosed {
			reason = ReasonGate
		}
	}
	return reason
}

// GateObservation is the leader's result for a gate that needs a clock or the network.
type GateObservation struct {
	Name string `json:"name"`          // of the gate
	Open bool   `json:"open,omitzero"` // also false if the request failed
	Why  string `json:"why"`           // human-readable reason
}

// GateFacts gives gates access to the state, relative to the rollout's environment.
type GateFacts interface {
	// Approves reports whether the actor currently has permission to approve and, if groups is not empty, belongs to one of them.
	Approves(by Actor, groups []string) bool
	// Governance is the policy in force.
	Governance() Governance
	// Halted returns why the flag's rollouts may not advance, such as a freeze, or "" if they may.
	Halted(flag string) string
	// Dependency returns the newest rollout of the flag that a gate names, or the reason why there is no applicable one.
	Dependency(g *RolloutGate) (r *Rollout, missing string)
}

// EvaluateGates evaluates all gates of the current step, without stopping at a closed one. It returns nil for other kinds of step. An
// Observed gate keeps its previous verdict unless observed has a result for it.
func EvaluateGates(r *Rollout, facts GateFacts, observed []GateObservation) (out GateVerdicts) {
	s := r.Current()
	if s == nil || s.Gates == nil {
		return nil
	}
	j := gateEvaluator{r, facts}
	for i, g := range *s.Gates {
		v := GateVerdict{State: GatePending, Why: recordf("not evaluated yet")}
		switch seen := slices.IndexFunc(observed, func(o GateObservation) bool { return o.Name == g.Name }); {
		case g.Approval != nil:
			v = j.evaluateApproval(g.Approval)
		case g.Policy != nil:
			v = j.evaluatePolicy()
		case g.Rollout != nil:
			v = j.evaluateDependency(g.Rollout)
		case seen >= 0:
			v = openIf(observed[seen].Open, "%s", observed[seen].Why)
		case i < len(r.Gates):
			v = r.Gates[i]
		}
		v.Name, v.Kind = g.Name, g.setKinds()[0]
		out = append(out, v)
	}
	return out
}

func openIf(open bool, format string, args ...any) GateVerdict {
	v := GateVerdict{State: GateClosed, Why: recordf(format, args...)}
	if open {
		v.State = GateOpen
	}
	return v
}

// gateEvaluator evaluates the gates that depend only on the state.
type gateEvaluator struct {
	rollout *Rollout
	facts   GateFacts
}

// acceptsApprover reports whether a gate accepts the actor's approval. It checks the permission every time, because it may have been
// revoked.
func (e gateEvaluator) acceptsApprover(a *ApprovalGate, by Actor) bool {
	if containsName(a.Of, by.ID) {
		return e.facts.Approves(by, nil)
	}
	return (len(a.Of) == 0 || len(a.Groups) > 0) && e.facts.Approves(by, a.Groups)
}

// anyGateAccepts reports whether any gate of the step accepts the actor's approval.
func (e gateEvaluator) anyGateAccepts(by Actor) bool {
	return slices.ContainsFunc(*e.rollout.Current().Gates, func(g Gate) bool {
		a := g.Approval
		if g.Policy != nil {
			a = e.requiredApprovals()
		}
		return a != nil && e.acceptsApprover(a, by)
	})
}

func (e gateEvaluator) evaluateApproval(a *ApprovalGate) GateVerdict {
	var given []string
	for _, by := range e.rollout.Approvals {
		if e.acceptsApprover(a, by) {
			given = append(given, by.ID)
		}
	}
	needed := max(1, a.Count)
	if len(given) >= needed {
		return openIf(true, "approved by %s", strings.Join(given, ", "))
	}
	v := openIf(false, "%d of %d approvals", len(given), needed)
	v.NeedsApproval = true
	left := slices.DeleteFunc(slices.Clone(a.Of), func(name string) bool {
		return containsName(append(given, e.rollout.By.ID, e.rollout.RetriedBy.ID), name)
	})
	for _, group := range a.Groups {
		left = append(left, "group "+group)
	}
	if len(left) > 0 {
		v.Why = recordf("%s; ask %s", v.Why, strings.Join(left, ", "))
	}
	return v
}

// requiredApprovals returns the approvals that the policy requires, or nil.
func (e gateEvaluator) requiredApprovals() *ApprovalGate {
	if g := e.facts.Governance(); g.RequiredApprovals > 0 {
		return &ApprovalGate{Count: g.RequiredApprovals, Groups: g.Approvers}
	}
	return nil
}

// evaluatePolicy evaluates a policy gate against the current policy, which may be stricter than at the start.
func (e gateEvaluator) evaluatePolicy() GateVerdict {
	v := openIf(true, "the environment requires no approval")
	if a := e.requiredApprovals(); a != nil {
		v = e.evaluateApproval(a)
	}
	if to, limit := e.nextWeight(), Percent(e.facts.Governance().MaxStep); to-e.rollout.Weight > limit {
		v.State, v.Why =
			GateClosed, recordf("the raise from %s to %s is larger than the %s that are allowed; %s", e.rollout.Weight, to, limit, v.Why)
	}
	if why := e.facts.Halted(e.rollout.Flag); why != "" {
		v.State, v.Why = GateClosed, why+"; "+v.Why
	}
	return v
}

// nextWeight returns the first weight that is set after the gates, or All if only the completion follows.
func (e gateEvaluator) nextWeight() Percent {
	for _, s := range e.rollout.Steps()[e.rollout.Step:] {
		if s.SetWeight != nil {
			return *s.SetWeight
		}
	}
	return All
}

func (e gateEvaluator) evaluateDependency(g *RolloutGate) GateVerdict {
	other, missing := e.facts.Dependency(g)
	switch {
	case other == nil:
		return openIf(false, "%s", missing)
	case g.Variant != "" && other.Candidate != g.Variant:
		return openIf(false, "rollout %s targets variant %q, not %q", other.ID, other.Candidate, g.Variant)
	case !other.Phase.Live():
		return openIf(other.Phase == PhaseCompleted, "rollout %s is %s", other.ID, strings.ReplaceAll(string(other.Phase), "_", " "))
	case len(other.waits()) > 0: // paused for a reason other than its current step
		return openIf(false, "rollout %s is paused: %s", other.ID, other.waits()[0].Reason)
	case other.Stalled || slices.ContainsFunc([]RunKind{RunInline, RunBackground}, func(kind RunKind) bool {
		run := other.LastRun(kind) // the controller may not have acted on it yet
		return run != nil && run.Phase.severity() >= RunInconclusive.severity()
	}):
		return openIf(false, "the analysis of rollout %s does not succeed", other.ID)
	case g.Weight == nil:
		return openIf(false, "rollout %s is at %s and has not completed", other.ID, other.Weight)
	}
	return openIf(other.Weight >= *g.Weight, "rollout %s is at %s; the gate requires %s", other.ID, other.Weight, *g.Weight)
}

// updateGates re-evaluates the gates and updates the phase. It reports whether the step's pause reason changed.
func (t *Transition) updateGates(observed []GateObservation) bool {
	before := t.Rollout.Gates.pauseReason()
	t.Rollout.Gates = EvaluateGates(t.Rollout, t.context.Facts, observed)
	t.syncPhase()
	return t.Rollout.Gates.pauseReason() != before
}

// ObserveGates re-evaluates the gates with the leader's observations. It reports whether the pause reason changed, which warrants an event.
// Other changes, such as new wording or a different closed gate, are stored without a notification.
func (t *Transition) ObserveGates(observed []GateObservation) bool {
	changed := t.updateGates(observed)
	t.setEventKind()
	t.Event.Why = t.Rollout.Gates.String()
	return changed
}

// approveGates applies the newest approval to every gate that accepts it. It does not end the step; the controller does, because only it
// knows whether the other gates are still open.
func (t *Transition) approveGates() error {
	if !(gateEvaluator{t.Rollout, t.context.Facts}).anyGateAccepts(t.context.Actor) {
		lacks := t.Rollout.Gates[slices.IndexFunc(t.Rollout.Gates, func(v GateVerdict) bool { return v.NeedsApproval })]
		return withDetail(&Error{Kind: KindDenied},
			textf("no gate of this step accepts your approval; gate %s: %s", lacks.Name, message.Recorded(lacks.Why)))
	}
	t.updateGates(nil)
	return nil
}
