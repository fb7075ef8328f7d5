package requests

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// work lets the editors, the approver and the operator act in a random order, and then approves what is left.
func (e *episode) work() {
	if e.isPlan {
		e.workOnPlan()
		return
	}
	unedited := slices.Clone(users)
	e.random.Shuffle(len(unedited), func(i, j int) { unedited[i], unedited[j] = unedited[j], unedited[i] })
	for range 3 + e.random.IntN(4) {
		if e.disjoint {
			e.writeForUser(unedited[0].key())
			unedited = unedited[1:]
		} else {
			e.write()
		}
		e.observe()
		for e.random.IntN(2) == 0 {
			e.review()
		}
	}
	for _, r := range e.shuffleRequests((*request).awaitsApproval) {
		if r.shown == nil || !e.disjoint && e.random.IntN(2) == 0 {
			e.approve(r)
		}
	}
	for _, r := range e.shuffleRequests((*request).isApproved) {
		e.release(r)
	}
}

func (e *episode) shuffleRequests(matches func(*request) bool) []*request {
	found := e.findRequests(matches)
	e.random.Shuffle(len(found), func(i, j int) { found[i], found[j] = found[j], found[i] })
	return found
}

func (e *episode) pickStart() slot { return pick[slot](e, 0, 0, 0, 1, 1, 2, 3) }

func (e *episode) writeForUser(user string) {
	if e.random.IntN(6) == 0 {
		e.reorderMembers()
	}
	e.open(e.generateUserEdit(e.model, user), e.pickStart())
}

func (e *episode) write() {
	key := e.pickFlag()
	extensible := e.findRequests(func(r *request) bool { return r.isOpen() && !r.promotion && !r.writes("schedule") })
	switch choice := e.random.IntN(24); {
	case choice < 5 && len(extensible) > 0:
		e.extend(pick(e, extensible...))
	case choice >= 5 && choice < 8 && e.planOnce("schedule of "+key):
		e.open(e.generateSchedule(key), 0)
	case choice == 8 && e.planOnce("promotion of "+key):
		e.promote(key)
	case choice == 9:
		e.kill(key)
	case choice == 10:
		e.disableInEmergency(key)
	case choice == 11 && e.planOnce("guard"):
		e.failGuard(key)
	default:
		e.open(e.generateEdit(e.model), e.pickStart())
	}
}

// planOnce reports whether this is the first call with the name.
func (e *episode) planOnce(name string) bool {
	first := !e.planned[name]
	e.planned[name] = true
	return first
}

// review approves, releases or cancels one request.
func (e *episode) review() {
	open := e.findRequests((*request).isOpen)
	if len(open) == 0 {
		return
	}
	switch r := pick(e, open...); {
	case r.awaitsApproval() && (r.shown == nil || !e.disjoint):
		e.approve(r)
	case r.isApproved():
		e.release(r)
	case !e.disjoint && e.random.IntN(4) == 0:
		e.move(approver, r, "cancel", 0)
		e.observe()
	}
}

// open opens a change request. It returns nil if the command was rejected.
func (e *episode) open(d edit, start slot, options ...string) *request {
	return e.submit(&request{edits: []edit{d}, start: start}, slices.Concat(d.command, options, []string{"--change", e.nextName()}))
}

func (e *episode) nextName() string { return fmt.Sprint("R", len(e.requests)+1) }

func (e *episode) submit(r *request, command []string) *request {
	r.name, r.author = e.nextName(), pick(e, editors...)
	if r.writes("kill") {
		r.author = operator
	}
	if r.start > 0 {
		command = append(command, "--start-at", e.formatSlot(r.start))
	}
	opened, ok := e.runCommand(r.author, command...)
	if r.ID = opened.Receipt.ChangeID; opened.Promotion != nil {
		r.ID = opened.Promotion.ID
	}
	if !ok || r.ID == "" {
		return nil
	}
	e.requests = append(e.requests, r)
	return r
}

// extend adds one or two edits to an open request.
func (e *episode) extend(r *request) {
	for range 1 + e.random.IntN(2) {
		seen := e.model.clone()
		r.applyTo(seen, 0)
		d := e.generateEdit(seen)
		if r.writes(d.subject) || d.command[1] == "unkill" {
			continue
		}
		if _, ok := e.runCommand(r.author, append(d.command, "--edit-change", r.ID)...); ok {
			r.edits, r.shown = append(r.edits, d), nil
		}
	}
}

// reorderMembers uploads the present members of the segment in another order, which changes nothing.
func (e *episode) reorderMembers() {
	members := slices.Sorted(maps.Keys(e.model.members))
	if len(members) < 2 || len(e.findRequests(func(r *request) bool { return r.isScheduled() && r.edits[0].flag == "" })) > 0 {
		return // an unchanged definition would set back the scheduled requests
	}
	slices.Reverse(members)
	e.record("%s: hoist segment set %s --keys-from - <<< %s, approved and applied", admin, e.segment, members)
	e.server.mustApply(e.t, strings.Join(members, "\n"), "segment", "set", e.segment, "--keys-from", "-")
}

// promote edits a copy of a flag in staging, and requests its promotion.
func (e *episode) promote(key string) {
	staging := e.model.clone()
	f := staging.flags[key]
	f.rules = slices.DeleteFunc(f.rules, func(r rule) bool { return r.id == "" })
	pick(e, enable(key), setDefault(key, on), addTarget(key, "hooli", on)).apply(staging, 0)
	file := staging.encodeFile(e.segment)
	e.record("%s: hoist apply -e staging - <<< %s", admin, file)
	e.server.mustRun(e.t, file, "apply", "-", "-e", "staging")
	replace := editFlag(key, "definition", func(target *flag) { target.definition = f.clone() })
	e.submit(&request{edits: []edit{replace}, promotion: true, start: e.pickStart()},
		[]string{"promotion", "create", "staging", "production", "--flag", key, "--keep-segments", "--validate"})
}

func (e *episode) kill(key string) {
	if killed, ok := e.runCommand(operator, "flag", "kill", key); ok && killed.Receipt.Changed {
		e.model.flags[key].killed, e.model.flags[key].schedule = true, schedule{}
	}
}

func (e *episode) disableInEmergency(key string) {
	d := disable(key)
	if disabled, ok := e.runCommand(operator, append(d.command, "--comment", "incident")...); ok && disabled.Receipt.Changed {
		d.apply(e.model, e.now)
		e.recordMitigation(key)
	}
}

// failGuard applies a guarded request, and waits for the guard to revert it. The metric always fails, so the guard does that at its end.
func (e *episode) failGuard(key string) {
	r := e.open(pick(e, enable(key), setDefault(key, on)), 0, "--guard", "1s")
	if r == nil {
		return
	}
	e.observe()
	e.approve(r)
	before := e.model.clone()
	applied, _ := e.move(r.author, r, "apply", 0)
	e.refresh()
	if applied.Receipt.GuardID == "" {
		return
	}
	var status string
	e.awaitCondition("the guard", func() bool {
		status = e.server.mustCall(e.t, admin, "GuardService/Get", object{"id": applied.Receipt.GuardID}).Guard.Status
		return status != "RUNNING"
	})
	e.record("    the guard is %s", status)
	if status == "REVERTED" {
		e.model = before
		e.recordMitigation(key)
	}
}

func (e *episode) recordMitigation(key string) {
	for _, r := range e.findRequests(func(r *request) bool {
		return r.shown != nil && slices.ContainsFunc(r.edits, func(d edit) bool { return d.flag == key })
	}) {
		r.mitigated[key] = true
	}
}

func (e *episode) approve(r *request) {
	e.refresh()
	if !r.awaitsApproval() {
		return
	}
	if _, ok := e.move(cmp.Or(r.approver, approver), r, "approve", 0); ok {
		e.record("    shown: %s", cmp.Or(r.Effect.Summary, "no effect"))
		r.shown, r.mitigated, r.joinedBy = e.predictResults(r), map[string]bool{}, nil
	}
	e.observe()
}

// release applies an approved request, or schedules it.
func (e *episode) release(r *request) {
	if at := pick[slot](e, 0, 0, 0, 1, 2, 3); at == 0 || e.now > 0 || r.writes("schedule") {
		e.move(r.author, r, "apply", 0)
	} else if _, ok := e.move(r.author, r, "schedule", at); ok {
		r.start = at
	}
	e.observe()
}
