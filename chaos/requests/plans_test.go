package requests

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A plan episode is a B2B team's week: a ramp, three edits for single customers, and edits of different fields of one config. Each request
// is approved once, in a random order. If every approver is entitled, each result is shown to one, so any stop is needless.

// segmentApprover may approve the edits of segments, but no edit of a flag.
const segmentApprover = "segment-approver"

var configFields = []string{"maxRows", "seats", "burst"}

func (e *episode) configKey() string { return "quota-" + e.segment }

func encodeConfig(fields map[string]int) string {
	text, _ := json.Marshal(object{"limits": fields})
	return string(text)
}

// setField sends today's whole value with one field changed, as a client does.
func (e *episode) setField(name string, value int) edit {
	sent := maps.Clone(e.model.fields)
	sent[name] = value
	return edit{command: []string{"flag", "set", e.configKey(), "--value", encodeConfig(sent)}, flag: e.configKey(), subject: name,
		apply: func(m model, _ slot) { m.fields[name] = value }}
}

// setFieldBack names a field with today's value. Until the edit that it ends is approved, it has no effect, and so no subject.
func (e *episode) setFieldBack(name string) edit {
	option, apply := "--remove-field=limits."+name, func(m model, _ slot) { delete(m.fields, name) }
	if value, exists := e.model.fields[name]; exists {
		option, apply = fmt.Sprintf("--field=limits.%s=%d", name, value), func(m model, _ slot) { m.fields[name] = value }
	}
	return edit{command: []string{"flag", "set", e.configKey(), option}, flag: e.configKey(), apply: apply}
}

func (e *episode) workOnPlan() {
	e.model.fields = map[string]int{"maxRows": 1, "seats": 1}
	value := encodeConfig(e.model.fields)
	e.server.mustApply(e.t, "", "flag", "create", e.configKey(), "--kind", "config", "--type", "object", "--value", value)
	leaving := pick(e, "globex", "wonka")
	others := slices.DeleteFunc(slices.Clone(users), func(u user) bool { return u.key() == leaving })
	writes := []func(){
		func() {
			e.open(setDefault(e.flags[0], split), pick[slot](e, 0, 1))
			e.open(setDefault(e.flags[0], on), pick[slot](e, 2, 3))
		},
		func() { e.open(removeMember(e.segment, leaving), e.pickStart()) },
	}
	for _, i := range e.random.Perm(len(others))[:2] {
		writes = append(writes, func() { e.open(e.generateUserEdit(e.model, others[i].key()), e.pickStart()) })
	}
	fields := e.random.Perm(len(configFields))
	writes = append(writes, func() { e.open(e.setField(configFields[fields[0]], 2), e.pickStart()) }, func() {
		temporary := configFields[fields[1]]
		e.open(e.setField(temporary, 3), pick[slot](e, 0, 1))
		e.open(e.setFieldBack(temporary), pick[slot](e, 2, 3))
	})
	for n, i := range e.random.Perm(len(writes)) {
		writes[i]()
		e.observe()
		for _, r := range e.shuffleRequests(func(r *request) bool { return r.awaitsApproval() && r.shown == nil }) {
			if n == len(writes)-1 || e.random.IntN(2) == 0 {
				e.approveForPlan(r)
			}
		}
	}
}

func (e *episode) approveForPlan(r *request) {
	d := r.edits[0]
	if d.flag == e.configKey() && d.subject != "" && !strings.Contains(r.Effect.Summary, fmt.Sprintf("`limits.%s`", d.subject)) {
		e.failf("not shown: the effect of %s does not name its field: %s", r.ID, r.Effect.Summary)
	}
	if d.flag == "" && e.hasScopes {
		r.approver = segmentApprover
	}
	if e.approve(r); r.start == 0 {
		e.move(r.author, r, "apply", 0)
		e.observe()
	}
}

// checkConfig checks that the config has the fields of all applied edits.
func (e *episode) checkConfig() {
	if e.model.fields == nil {
		return
	}
	served, _ := json.Marshal(e.server.evaluate(e.t, probe{flag: e.configKey()}).Value)
	if want := encodeConfig(e.model.fields); string(served) != want {
		e.failf("lost edit: the config is %s, but the applied edits give %s", served, want)
	}
}

// wasShown reports whether a result of a request was shown to its own approver, or to an entitled approver of a request that joined the
// plan while it was scheduled, and that is still scheduled or has been applied.
func (r *request) wasShown(o outcome) bool {
	return r.shown[o] || slices.ContainsFunc(r.joinedBy, func(other *request) bool {
		isEntitled := other.approver != segmentApprover || r.edits[0].flag == ""
		return isEntitled && (other.isScheduled() || other.ExecutedRevision > 0) && other.shown[o]
	})
}

// recordJoin notes that a request has been scheduled or applied.
func (e *episode) recordJoin(r *request) {
	for _, other := range e.findRequests((*request).isScheduled) {
		other.joinedBy = append(other.joinedBy, r)
	}
}

// countStops counts the requests of a plan episode that were not applied. Only an approver's scope can justify that.
func (e *episode) countStops() {
	stopped := int64(len(e.findRequests(func(r *request) bool { return !r.applied })))
	if e.hasScopes {
		e.counts.scopedPlans.Add(1)
		e.counts.scopedStops.Add(stopped)
		return
	}
	e.counts.plans.Add(1)
	e.counts.needlessStops.Add(stopped)
	e.checkAllApplied()
}
