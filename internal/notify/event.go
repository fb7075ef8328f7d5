package notify

import (
	"cmp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/fieldchange"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/experiment"
	"github.com/hoistflags/hoist/internal/format/safetext"
	"github.com/hoistflags/hoist/internal/schedules/origin"
)

// Event is a change that webhook receivers can subscribe to. Its type has the form OBJECT.ACTION, such as flag.killed.
type Event struct {
	Type        string
	Subject     string // for example flag/checkout
	Tenant      string
	Environment string // empty if the event concerns several environments or none
	Reason      string
	Tags        func() []string // returns the tags of the event's flag, if any; lazy because it decodes the flag
}

// Severity is the urgency of an event.
type Severity int

// The severities.
const (
	Info     Severity = iota // normal progress
	Warning                  // something is paused, stalled, frozen, failed or deleted
	Critical                 // a kill, a rollback, a failed guardrail, or an emergency change that bypassed the policy
)

// Severities lists the names of the severities in ascending order.
var Severities = []string{"info", "warning", "critical"}

// String returns the severity's name.
func (s Severity) String() string { return Severities[s] }

const (
	eventGuardrailFailed = "experiment.guardrail_failed"
	eventKilled          = "flag.killed"
	eventSkipped         = "schedule.skipped"
)

var severities = map[string]Severity{
	"flag.killed":               Critical,
	"rollout.aborted":           Critical,
	"rollout.rolled_back":       Critical,
	"rollout.alarm":             Critical,
	"promotion.rolled_back":     Critical,
	"change.rolled_back":        Critical,
	"review.opened":             Critical,
	"change.overridden":         Critical,
	eventGuardrailFailed:        Critical,
	"guard.failed":              Critical,
	"guard.conflict":            Critical,
	"guard.worsened":            Critical,
	"guard.relapsed":            Critical,
	"guard.data-stopped":        Critical,
	"guard.revert-unverified":   Critical,
	"guard.reverted":            Warning,
	"guard.already-failing":     Warning,
	"guard.no-data":             Warning,
	"guard.inconclusive":        Warning,
	"flag.deleted":              Warning,
	"segment.deleted":           Warning,
	"environment.deleted":       Warning,
	"tenant.deleted":            Warning,
	"rollout.paused":            Warning,
	"rollout.inconclusive":      Warning,
	"rollout.no-data":           Warning,
	"rollout.stalled":           Warning,
	"rollout.frozen":            Warning,
	"rollout.warning":           Warning,
	"token.recovered":           Warning,
	"rollout.overridden":        Warning,
	"environment.reverted":      Warning,
	"change.failed":             Warning,
	"promotion.failed":          Warning,
	"change.approvals_reset":    Warning,
	"promotion.approvals_reset": Warning,
	"change.blocked":            Warning,
	"promotion.blocked":         Warning,
	"change.weakened":           Warning,
	"promotion.weakened":        Warning,
	eventSkipped:                Warning,
	"schedule.weakened":         Warning,
	"change.held":               Warning,
	"promotion.held":            Warning,
	"schedule.held":             Warning,
	"change.still_held":         Warning,
	"promotion.still_held":      Warning,
	"schedule.still_held":       Warning,
	"change.not_ready":          Warning,
	"promotion.not_ready":       Warning,
	"schedule.not_ready":        Warning,
	"environment.frozen":        Warning,
	"flag.frozen":               Warning,
	"tenant.frozen":             Warning,
	"cluster.frozen":            Warning,
	"cluster.restored":          Warning,
	"cluster.recovered":         Warning,

	"environment.budget_unmeasured": Warning,
	"experiment.metric_unmeasured":  Warning,
}

// SeverityOf returns the severity of an event type.
func SeverityOf(eventType string) Severity { return severities[eventType] }

// partialApproval takes the place of the action "approve" if the request needs further approvals.
const partialApproval = "approve-partially"

// eventActions maps the action of an audit verb to the action of its event type. An unlisted action is used unchanged.
var eventActions = map[string]string{
	"create": "created", "put": "changed", "delete": "deleted", "restore": "restored",
	"enable": "enabled", "disable": "disabled", "archive": "archived",
	"unarchive": "unarchived", "kill": "killed", "unkill": "unkilled", "freeze": "frozen",
	"unfreeze": "unfrozen", "policy": "policy_changed",
	"order": "reordered", "budget": "budget_changed", "break-glass": "changed_in_emergency",
	"open": "opened", "edit": "edited", "validate": "validated",
	"approve": "approved", "request-changes": "sent_back", "reject": "rejected",
	"schedule": "scheduled", "cancel": "cancelled", "apply": "applied",
	"commit": "changed", "execute": "executed", "fail": "failed", "rollback": "rolled_back", "rollback-requested": "rollback_requested",
	"override": "overridden", "start": "started", "pause": "paused", "resume": "resumed",
	"ship": "shipped", "keep": "kept", "drop": "dropped",
	"move": "moved", "revoke": "revoked", "bootstrap": "created", "members": "changed", "guardrail-failed": "guardrail_failed",
	"revert": "reverted", "offboard": "offboarded", "update": "changed", "request-review": "review_requested",
	"recover": "recovered", "comment": "commented", "configure": "configured", "expire": "changed", "migrate": "changed",
	"reset-approvals": "approvals_reset", "block": "blocked", "weaken": "weakened", partialApproval: "approval_added",
	"hold": "held", "remind": "still_held", "not-ready": "not_ready",
	"budget-unmeasured": "budget_unmeasured", "metric-unmeasured": "metric_unmeasured",
}

// silentVerbs are audit verbs that cause no notification: sign-ins, periodic measurements, the firing of a trigger, whose effects
// have their own events, and the tests and re-encryption of notification targets.
var silentVerbs = []string{
	"session.open", "session.close", "person.sign-in", "experiment.outcomes", "environment.budget-measured", "trigger.fire",
	"notification.test", "notification.reencrypt", "workload.sign-in",
}

// KnownEvent reports whether a pattern such as flag.killed, flag.* or *.frozen matches at least one event type.
func KnownEvent(pattern string) bool {
	return pattern != "" && slices.ContainsFunc(eventTypes(), func(t string) bool { return model.MatchKey(pattern, t) })
}

// rolloutEventTypes lists the event types of a rollout's history, and the type for aborting all rollouts of an environment.
var rolloutEventTypes = []string{
	fsm.NotificationStarted, fsm.NotificationInconclusive, fsm.NotificationNoData, fsm.NotificationFrozen, fsm.NotificationOverridden,
	"rollout.step", "rollout.holding", "rollout.paused", "rollout.resumed", "rollout.approved", "rollout.aborted", "rollout.rolled_back",
	"rollout.completed", "rollout.superseded", "rollout.stalled", "rollout.caught_up", "rollout.dismissed", "rollout.kill-all",
	"rollout.warning", "rollout.alarm",
}

// eventTypes returns all event types. Most are derived from audit verbs.
func eventTypes() []string {
	types := slices.Concat(rolloutEventTypes, fsm.GuardNotificationKinds(), []string{"cluster.restored", "cluster.recovered", eventSkipped})
	for _, verb := range append(fsm.Verbs(), "change.fail", "change.execute", "change.rollback-requested", "experiment.guardrail-failed",
		"change.reset-approvals", "change.block", "change.weaken", "schedule.weaken", "change."+partialApproval,
		"change.hold", "change.remind", "schedule.hold", "schedule.remind", "change.not-ready", "schedule.not-ready",
		"environment.budget-unmeasured", "experiment.metric-unmeasured") {
		noun, does, _ := strings.Cut(verb, ".")
		what, ok := eventActions[does]
		if !ok || noun == "rollout" || noun == "batch" || slices.Contains(silentVerbs, verb) {
			continue
		}
		types = append(types, noun+"."+what)
		if does == "put" {
			types = append(types, noun+".created")
		}
		if noun == "change" { // promotions and reviews are change requests with their own audit verbs
			types = append(types, "promotion."+what, "review."+what)
		}
	}
	return types
}

// eventTypeOf returns the event type of an audit event. A promotion, rollout or experiment that writes a flag or segment also records an
// audit event for that object, which is reported as an ordinary change of the object.
func eventTypeOf(row *model.Audit) string {
	noun, verb, _ := strings.Cut(row.Verb, ".")
	if kind, _, _ := strings.Cut(row.Target, "/"); kind != noun &&
		(kind == string(model.ObjectFlag) || kind == string(model.ObjectSegment)) {
		noun, verb = kind, "put"
		if row.After == "" {
			verb = "delete"
		}
	}
	if verb == "put" && row.Before == "" {
		verb = "create"
	}
	return noun + "." + cmp.Or(eventActions[verb], verb)
}

// eventsOfWrite returns the events for each audit event of one write. A receiver gets the first one that it subscribes to. They include
// what happened to each flag, however it was written: a switch precedes the events of the audit verb, and any other change follows them.
func eventsOfWrite(state *fsm.State, rows []model.Audit) [][]*Event {
	type typeAndSubject struct{ eventType, subject string }
	events, known := make([][]*Event, len(rows)), map[typeAndSubject]bool{}
	for i := range rows {
		if !slices.Contains(silentVerbs, rows[i].Verb) {
			events[i] = eventsOfVerb(state, &rows[i])
		}
		for _, e := range events[i] {
			known[typeAndSubject{e.Type, e.Subject}] = true
		}
	}
	env, ok := state.Environment(rows[0].Tenant, rows[0].Environment)
	if !ok {
		return events
	}
	write := env.EffectAt(rows[0].Index)
	for i, own := range events {
		key, isFlag := itemnode.CutFlag(rows[i].Target)
		if !isFlag || len(own) == 0 || own[0].Type == eventKilled {
			continue
		}
		var switches []*Event
		for _, action := range write.Events(key) {
			e := *own[0]
			e.Type = "flag." + action
			if known[typeAndSubject{e.Type, e.Subject}] {
				continue
			}
			if known[typeAndSubject{e.Type, e.Subject}] = true; action == "changed" || action == "created" {
				own = append(own, &e)
			} else {
				switches = append(switches, &e)
			}
		}
		events[i] = append(switches, own...)
	}
	return events
}

// eventsOfVerb returns the events that follow from the verb of an audit event. A change of a schedule is an event of its own, and also a
// change of its flag for receivers that subscribe to flags only.
func eventsOfVerb(state *fsm.State, row *model.Audit) []*Event {
	e := eventOf(state, row)
	if noun, ok := strings.CutSuffix(row.Verb, ".approve"); ok && leftPending(state, row) {
		e.Type = noun + "." + eventActions[partialApproval]
	}
	action, ofSchedule := strings.CutPrefix(row.Verb, "schedule.")
	if !ofSchedule || row.Before != row.After { // a permanent schedule's write changes the flag's definition
		return []*Event{e}
	}
	own := *e
	own.Type = "schedule." + eventActions[action]
	if isSideEffect(row) { // the flag is unchanged
		return []*Event{&own}
	}
	if reason := skipReason(state, row); reason != "" {
		own.Reason, e.Reason = reason, reason
		skipped := own
		skipped.Type = eventSkipped
		return []*Event{&skipped, &own, e}
	}
	return []*Event{&own, e}
}

// skipReason returns why the write of an audit event has skipped a planned step, or "" if it has not.
func skipReason(state *fsm.State, row *model.Audit) string {
	env, ok := state.Environment(row.Tenant, row.Environment)
	key, isFlag := itemnode.CutFlag(row.Target)
	if !ok || !isFlag {
		return ""
	}
	for _, x := range env.Overrides(key) {
		if x.Schedule == nil {
			continue
		}
		if x.Schedule.Cron != "" && !x.Progress.IsRaise && x.Progress.Direction == "" { // its next run makes up for it
			continue
		}
		for _, run := range x.Progress.Runs {
			if run.Revision == row.Index && run.Skipped > 0 {
				return safetext.Clip("schedule "+x.Schedule.ID+" was skipped: "+fsm.Reword(run.Why)) + plannedBy(origin.Author(env, x))
			}
		}
	}
	return ""
}

// changeOf returns the change request or promotion that is the target of an audit event, if it is still stored.
func changeOf(state *fsm.State, row *model.Audit) (*fsm.Environment, *fsm.Change, bool) {
	env, exists := state.Environment(row.Tenant, row.Environment)
	id, isChange := strings.CutPrefix(row.Target, string(model.ObjectChange)+"/")
	if !exists || !isChange {
		return nil, nil, false
	}
	c, ok := env.Change(id)
	return env, c, ok
}

// leftPending reports whether the request of an audit event still lacked approvals after it.
func leftPending(state *fsm.State, row *model.Audit) bool {
	_, c, ok := changeOf(state, row)
	return ok && slices.ContainsFunc(c.Events, func(e fsm.ChangeEvent) bool {
		return e.Revision == row.Index && (e.To == fsm.ChangePending || e.To == fsm.ChangeValidated)
	})
}

// eventOf converts an audit event that is not about a rollout.
func eventOf(state *fsm.State, row *model.Audit) *Event {
	return &Event{
		Type:        eventTypeOf(row),
		Subject:     row.Target,
		Tenant:      row.Tenant,
		Environment: row.Environment,
		Reason:      reasonOf(state, row),
		Tags: func() []string {
			env, ok := state.Environment(row.Tenant, row.Environment)
			if kind, key, _ := strings.Cut(row.Target, "/"); ok && kind == string(model.ObjectFlag) {
				return tagsOf(env, key)
			}
			return nil
		},
	}
}

// maxSettingsBytes limits the changed settings in the reason of an event.
const maxSettingsBytes = 2000

// reasonOf returns the reason of an audit event. The cluster announces a request that misses its time, so the reason names its author. For
// a failed request the audit event has only error codes, so the message comes from the request.
func reasonOf(state *fsm.State, row *model.Audit) string {
	if _, c, ok := changeOf(state, row); ok {
		switch _, action, _ := strings.Cut(row.Verb, "."); action {
		case "fail":
			return safetext.Clip(fsm.Reword(c.Cause)) + plannedBy(c.Author)
		case "remind", "not-ready":
			return safetext.Clip(fsm.Reword(row.Reason)) + plannedBy(c.Author)
		}
	}
	changes, comment := fieldchange.Split(withScheduleAuthors(state, row, state.ReasonWithChanges(row)))
	reason := fieldchange.Join(safetext.Sanitize(changes, maxSettingsBytes), safetext.Clip(comment))
	reasons := slices.DeleteFunc(append([]string{reason}, shipWarnings(state, row)...),
		func(text string) bool { return text == "" })
	return strings.Join(reasons, "; ")
}

func plannedBy(author model.Actor) string { return "; planned by " + safetext.Clip(nameOf(author)) }

func nameOf(actor model.Actor) string { return cmp.Or(actor.ID, actor.Email, actor.Kind) }

// withScheduleAuthors names the author of each schedule in the reason of an audit event. The stored reason names the actor who wrote the
// schedule, which can be an approver.
func withScheduleAuthors(state *fsm.State, row *model.Audit, reason string) string {
	env, ok := state.Environment(row.Tenant, row.Environment)
	key, isFlag := itemnode.CutFlag(row.Target)
	if !ok || !isFlag || !isSideEffect(row) {
		return reason
	}
	for _, x := range env.Overrides(key) {
		if x.Schedule != nil {
			prefix := "schedule " + x.Schedule.PublicID() + " by "
			reason = strings.ReplaceAll(reason, prefix+nameOf(x.By)+":", prefix+nameOf(origin.Author(env, x))+":")
		}
	}
	return reason
}

// shipWarnings returns why the variants that an audit event shipped, or that its change request ships, are not safe to ship. Results do
// not change after an experiment has ended.
func shipWarnings(state *fsm.State, row *model.Audit) (warnings []string) {
	env, ok := state.Environment(row.Tenant, row.Environment)
	if !ok {
		return nil
	}
	if key, ok := strings.CutPrefix(row.Target, model.OwnerExperiment); ok &&
		row.Verb == (fsm.TransitionExperiment{Action: model.ExperimentShip}).Verb() {
		if x, found := env.Experiment(key); found {
			results := experiment.Of(x, row.At)
			return []string{results.ShipWarning(x.Winner)}
		}
	}
	id, isChange := strings.CutPrefix(row.Target, string(model.ObjectChange)+"/")
	c, found := env.Change(id)
	if !isChange || !found || !c.Open() && row.Index > c.Executed {
		return nil
	}
	for _, command := range c.Commands() {
		ship, ok := command.(fsm.TransitionExperiment)
		if x, found := env.Experiment(ship.Key); ok && found && ship.Action == model.ExperimentShip {
			if results := experiment.Of(x, row.At); results.ShipWarning(ship.Variant) != "" {
				warnings = append(warnings, "experiment "+x.Key+": "+ship.Variant+" is "+results.ShipWarning(ship.Variant))
			}
		}
	}
	return warnings
}

// tagsOf returns a flag's tags, or its last tags if it was deleted.
func tagsOf(env *fsm.Environment, flag string) []string {
	if f, ok := env.Flag(flag); ok {
		return f.Flag().Tags
	}
	for _, v := range env.History(model.ObjectFlag, flag) {
		if v.Record != nil {
			return (&fsm.FlagRecord{Record: v.Record}).Flag().Tags
		}
	}
	return nil
}
