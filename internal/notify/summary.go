package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
)

// The state machine queues the notifications of rollouts and guards itself, and must not depend on wording or on a server's settings.
// Their sentence, and the link of any notification, are therefore added on delivery.

// withSummaryAndLink returns a copy of a notification whose Data begins with the fields summary, url and followUp, where they apply.
func (o *outbox) withSummaryAndLink(n *fsm.Notification) (*fsm.Notification, error) {
	state := o.Store.State()
	summary := o.summaryOf(state, n)
	if replaced, ok := replacedResults[n.Kind]; ok && summary != "" {
		summary += o.deliveryWarning(o.ctx, n, replaced)
	}
	if summary != "" {
		summary += o.undeliveredWarnings(n)
	}
	added, err := json.Marshal(struct {
		Summary  string `json:"summary,omitempty"`
		URL      string `json:"url,omitempty"`
		FollowUp bool   `json:"followUp,omitempty"`
	}{summary, linkTo(state, n, o.PublicURL), o.isFollowUp(n)})
	if err != nil || len(added) == len("{}") {
		return n, err
	}
	out := *n
	out.Data = added
	if len(n.Data) > len("{}") {
		out.Data = slices.Concat(added[:len(added)-1], []byte(","), n.Data[1:])
	}
	return &out, nil
}

// replacedResults has what users get until they have the write of a notification, by its type.
var replacedResults = map[string]string{
	"rollout.completed": "an earlier step", "guard.reverted": "the change", "guard.revert-unverified": "the change",
}

// deliveryWarning returns a sentence, after a space, if the write of a notification has not reached its users, and otherwise "".
func (o *outbox) deliveryWarning(ctx context.Context, n *fsm.Notification, replaced string) string {
	clients, ok := o.Clients.(LagDescriber)
	if !ok {
		return ""
	}
	lag, err := clients.DescribeLag(ctx, model.Scope{Tenant: n.Tenant, Environment: n.Environment}, n.Revision, 0)
	switch {
	case err != nil:
		return " Its delivery could not be checked: " + err.Error() + "."
	case lag != "":
		return " Some users may still get " + replaced + ": " + lag + "."
	}
	return ""
}

// eventData has the fields of a notification's data that its summary needs.
type eventData struct {
	Event  uint64            // the sequence number of a rollout's event
	Status model.GuardStatus // at the time of the event
	Why    string
}

// summaryOf returns the sentence for the event of a rollout or a guard. It returns "" if that is no longer stored.
func (o *outbox) summaryOf(state *fsm.State, n *fsm.Notification) string {
	env, ok := state.Environment(n.Tenant, n.Environment)
	if !ok {
		return ""
	}
	var data eventData
	kind, id, _ := strings.Cut(n.Subject, "/")
	if kind != string(model.ObjectRollout) && kind != string(model.ObjectGuard) || json.Unmarshal(n.Data, &data) != nil {
		return ""
	}
	if g, ok := env.Guard(id); ok && kind == string(model.ObjectGuard) {
		return o.summarizeGuardEvent(state, env, g, n, data)
	}
	if r, ok := env.Rollout(id); ok && kind == string(model.ObjectRollout) {
		if at := slices.IndexFunc(r.History(), func(e model.Event) bool { return e.Seq == data.Event }); at >= 0 {
			return sentence.Notification(r, &r.History()[at], describeRemaining(env, r, o.isChat(state, n.To)))
		}
	}
	return ""
}

// summarizeGuardEvent describes the events that have a sentence of their own. All others report a status of the guard.
func (o *outbox) summarizeGuardEvent(state *fsm.State, env *fsm.Environment, g *model.Guard, n *fsm.Notification, data eventData) string {
	switch n.Kind {
	case "guard.started", "guard.restarted":
		return sentence.GuardStarted(guardrule.Extended(g))
	case "guard.worsened":
		return sentence.GuardExcused(g) + nextStepOf(state, env, g)
	case "guard.already-failing":
		return sentence.GuardExcused(g)
	case "guard.relapsed", "guard.data-stopped":
		return describeAlarm(state, env, g, data.Why)
	}
	if data.Status == model.GuardRunning && n.Revision != g.EndRevision {
		return describeRunningFailure(state, env, g, data.Why)
	}
	return o.describeOutcome(state, env, g, data.Status, n.To)
}

// describeRunningFailure returns the summary of a failure that did not end its guard.
func describeRunningFailure(state *fsm.State, env *fsm.Environment, g *model.Guard, why string) string {
	if guardrule.HasStages(g) && !g.Blocked { // it keeps the write so far
		return describeAlarm(state, env, g, why)
	}
	return sentence.GuardFailed(g) + nextStepOf(state, env, g)
}

// describeOutcome returns the summary of the event that ended a guard. reported is the status in that event, which is GuardRunning if the
// guard has ended as failing and still live.
func (o *outbox) describeOutcome(state *fsm.State, env *fsm.Environment, g *model.Guard, reported model.GuardStatus, to string) string {
	switch {
	case reported == model.GuardRunning:
	case reported == model.GuardAccepted:
		return sentence.GuardAccepted(g)
	case g.Resumed && g.Status == model.GuardRunning:
		return "The guard had no result. " + sentence.GuardStarted(guardrule.Extended(g))
	case reported != g.Status: // it was measured again or accepted since; the field why still has the reason
		return ""
	}
	return sentence.Guard(g) + describeRestoredKills(env, g) + o.describeRevert(state, env, g, to) + nextStepOf(state, env, g)
}

// describeRemaining returns who still gets the candidate of a stopped rollout, and how to end that. It returns "" if no user does.
func describeRemaining(env *fsm.Environment, r *model.Rollout, countKeys bool) string {
	remaining := effect.RemainingUsers(env, r, countKeys)
	command := cmp.Or(remaining.KillCommand, remaining.EditCommand)
	if command == "" {
		return remaining.Text
	}
	return remaining.Text + " To take it from them too, run `" + command + "`."
}

// describeAlarm returns the summary of an event that leaves a guard running, and asks an operator to decide.
func describeAlarm(state *fsm.State, env *fsm.Environment, g *model.Guard, why string) string {
	return "The change is still live: " + why + "." + nextStepOf(state, env, g)
}

// nextStepOf returns the sentences with an operator's next step for a guard, after a space, or "".
func nextStepOf(state *fsm.State, env *fsm.Environment, g *model.Guard) (text string) {
	if g.Status == model.GuardReverted {
		return " " + guardrule.AdviceAfterRevert(state, env, g)
	}
	if advice := guardrule.Alternative(state, env, g); advice != "" {
		text = " " + advice + "."
	}
	if purpose, command := guardrule.NextCommand(state, env, g); command != "" {
		text += " Next, " + purpose + ": `" + command + "`"
	}
	return text
}

// describeRestoredKills names the flags that the revert of an unkill has killed again, after a space, or returns "".
func describeRestoredKills(env *fsm.Environment, g *model.Guard) (text string) {
	for _, object := range g.Objects {
		key, isFlag := itemnode.CutFlag(object)
		if kill, _ := env.KillOf(key); isFlag && kill != nil && g.Status == model.GuardReverted && kill.Revision == g.EndRevision {
			text += " Flag " + key + " is killed again."
		}
	}
	return text
}

// describeRevert returns what users get after a guard has reverted a single flag, after a space, or "". A larger write may include flags
// that the receiver does not follow.
func (o *outbox) describeRevert(state *fsm.State, env *fsm.Environment, g *model.Guard, to string) string {
	if g.Status != model.GuardReverted || g.Count != 1 {
		return ""
	}
	limited := &changeNotifier{outbox: o, effectDeadline: time.Now().Add(effectBudget)}
	return strings.TrimSuffix(" "+limited.withinBudget(func() writeSummary {
		e := effect.Describe(state, env.EffectAt(g.EndRevision), effect.Options{
			Limit:     maxExaminedFlags,
			CountKeys: o.isChat(state, to),
			Now:       time.UnixMilli(g.Ended),
			Visible:   func(f fsm.AffectedFlag) bool { return itemnode.Flag(f.Key) == g.Objects[0] },
		})
		if len(e.Flags) == 0 {
			return writeSummary{}
		}
		return writeSummary{text: safetext.Sanitize(e.Flags[0].Sentence, maxSummaryBytes)}
	}).text, " ")
}

// rememberOutcome records that a receiver has accepted a notification, if that may report the outcome of a guard.
func (o *outbox) rememberOutcome(n *fsm.Notification) {
	if n.Kind != "guard.failed" && n.Kind != "guard.reverted" && n.Kind != "guard.revert-unverified" {
		return
	}
	const remembered = 100
	o.mu.Lock()
	defer o.mu.Unlock()
	known := o.outcomes[n.To]
	o.outcomes[n.To] = append(known[max(0, len(known)-remembered):], n.Revision)
}

// isFollowUp reports whether a notification only repeats the outcome of a guard that its receiver has already got: the status after a
// critical event, or the changes of a revert. That depends on the receiver's filters, so it is decided on delivery. A new leader does not
// know the earlier deliveries, which at worst costs a second message.
func (o *outbox) isFollowUp(n *fsm.Notification) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.Contains(o.outcomes[n.To], n.Revision) {
		return false
	}
	var change ChangeNotification
	return n.Kind == "guard.inconclusive" || n.Kind == "guard.reverted" || json.Unmarshal(n.Data, &change) == nil && change.Count > 0
}

// screenParameters maps the kind of an object to the query parameter that selects its screen in the web UI.
var screenParameters = map[model.ObjectKind]string{model.ObjectFlag: "flag", model.ObjectSegment: "segment", model.ObjectChange: "review",
	model.ObjectRollout: "rollout", model.ObjectGuard: "guard", model.ObjectExperiment: "experiment", model.ObjectTemplate: "template"}

// linkTo returns the URL of a notification's subject in the web UI, or of the audit log if the subject has no screen or was deleted. It
// returns "" without a public URL.
func linkTo(state *fsm.State, n *fsm.Notification, publicURL string) string {
	if publicURL == "" {
		return ""
	}
	query := url.Values{}
	if n.Tenant != "" {
		query.Set("tenant", n.Tenant)
	}
	if _, ok := state.Environment(n.Tenant, n.Environment); ok {
		query.Set("env", n.Environment)
	}
	kind, key, _ := strings.Cut(n.Subject, "/")
	switch parameter, ok := screenParameters[model.ObjectKind(kind)]; {
	case n.Kind == EventStale:
		query.Set("only", "stale")
		if owner, ok := strings.CutPrefix(n.Subject, ownerSubject); ok {
			query.Set("owner", owner)
		}
	case ok && !strings.HasSuffix(n.Kind, ".deleted"):
		query.Set(parameter, key)
	default:
		query.Set("at", "audit")
	}
	return publicURL + "/ui/?" + query.Encode()
}
