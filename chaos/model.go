package chaos

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// referenceModel is an independent implementation of the state machine, written from its specification, for the flag operations of this
// package's clients. It makes no prediction for other commands, such as rollouts and freezes, but checks fencing and request IDs for all of
// them.
type referenceModel struct {
	now      int64                         // log time, in Unix milliseconds
	envs     map[string]*modelEnv          // by key
	requests map[requestKey]*requestRecord // the idempotency records
	order    []requestKey                  // oldest first
	floor    int64                         // timestamp in the newest evicted request ID
}

// modelEnv is the model's state of one environment.
type modelEnv struct {
	revision uint64
	flags    map[string][]flagAt // by key, the versions in order
}

// flagAt is one version of a flag.
type flagAt struct {
	from     uint64 // index of the entry that created this version
	exists   bool
	revision uint64 // revision of the definition
	value    string
	enabled  bool
	killed   bool
}

// served returns the value that the flag serves to every user.
func (f flagAt) served() string {
	if !f.exists || !f.enabled || f.killed {
		return "off"
	}
	return f.value
}

// requestRecord is the idempotency record of a request.
type requestRecord struct {
	body     []byte // a different body under the same ID is rejected
	at       int64  // log time of its execution
	idTime   int64  // timestamp in its ID; 0 if there is none
	response prediction
}

// prediction is the model's expected response to a proposal.
type prediction struct {
	what        string // the verb, for messages
	request     requestKey
	known       bool   // false if the model makes no prediction
	code        string // error kind; empty on success
	revision    uint64 // of the receipt
	object      uint64 // of the receipt, or the revision that the error carries
	changed     bool
	replayed    bool
	auditEvents int    // audit events in the environment; valid only if known
	environment string // the environment of those events
}

const (
	day               = int64(24 * 60 * 60 * 1000) // retention of idempotency records, in milliseconds
	maxIDLead         = int64(5 * 60 * 1000)       // how far an ID's timestamp may be ahead of log time
	evictionsPerEntry = 16                         // most records evicted per entry
)

func newModel() *referenceModel {
	return &referenceModel{envs: map[string]*modelEnv{}, requests: map[requestKey]*requestRecord{}}
}

// apply applies one committed entry. The order matters: a fenced proposal is rejected before its request ID is looked up, and leaves no
// idempotency record.
func (m *referenceModel) apply(e fsm.Entry) prediction {
	if e.Data == nil {
		return prediction{what: "configuration"}
	}
	p, err := fsm.DecodeProposal(e.Data)
	if err != nil {
		return prediction{what: "unreadable", known: true, code: "LAW"}
	}
	c, err := fsm.DecodeCommand(p.Command)
	if err != nil {
		return prediction{what: "unreadable", known: true, code: "LAW"}
	}
	m.now = max(m.now, p.At)
	a := prediction{what: c.Verb(), request: requestKey{p.Actor.Kind + "/" + p.Actor.ID, p.RequestID}}
	if p.ControllerTerm != 0 && p.ControllerTerm != e.Term {
		a.known, a.code = true, string(model.KindFenced)
		return a
	}
	if p.RequestID == "" {
		a.request = requestKey{}
		return a
	}
	if again, ok := m.findRequest(p, a); ok {
		return again
	}
	a = m.execute(e.Index, p, c, a)
	if a.known {
		m.remember(p, a)
	}
	return a
}

// findRequest returns the stored response of an earlier entry, or the rejection of an ID that is too old or in the future.
func (m *referenceModel) findRequest(p *fsm.Proposal, a prediction) (prediction, bool) {
	a.known = true
	if r, ok := m.requests[a.request]; ok {
		if !bytes.Equal(r.body, body(p)) {
			a.code, a.object = string(model.KindRequestReused), r.response.revision
			return a, true
		}
		first := r.response
		first.request, first.auditEvents, first.replayed = a.request, 0, first.code == ""
		return first, true
	}
	made := timeOf(p.RequestID)
	if made != 0 && made <= m.floor {
		a.code = string(model.KindRequestExpired)
		return a, true
	}
	if made > m.now+maxIDLead {
		a.code = string(model.KindInvalid)
		return a, true
	}
	return a, false
}

// remember stores a response and evicts a few expired records.
func (m *referenceModel) remember(p *fsm.Proposal, a prediction) {
	for range evictionsPerEntry {
		if len(m.order) == 0 || m.now-m.requests[m.order[0]].at <= day {
			break
		}
		m.floor = max(m.floor, m.requests[m.order[0]].idTime)
		delete(m.requests, m.order[0])
		m.order = m.order[1:]
	}
	m.requests[a.request] = &requestRecord{body: body(p), at: m.now, idTime: timeOf(p.RequestID), response: a}
	m.order = append(m.order, a.request)
}

// adoptOutcome stores the state machine's response to a command for which the model makes no prediction.
func (m *referenceModel) adoptOutcome(e fsm.Entry, a prediction, o fsm.Outcome) {
	if a.known || a.request.id == "" {
		return
	}
	p, err := fsm.DecodeProposal(e.Data)
	if err != nil {
		return // apply has reported it
	}
	a.revision, a.object, a.changed = e.Index, o.Receipt.Object, o.Receipt.Changed
	if rejection := (*model.Error)(nil); errors.As(o.Err, &rejection) {
		if !storedCode(rejection.Kind) {
			return // this rejection is not stored
		}
		a.code, a.object = string(rejection.Kind), rejection.Revision
	}
	m.remember(p, a)
}

// storedCode reports whether a retry receives the same rejection from the idempotency record.
func storedCode(k model.Kind) bool {
	return slices.Contains([]model.Kind{
		model.KindInvalid, model.KindNotFound, model.KindConflict, model.KindExists, model.KindIllegal, model.KindFrozen,
		model.KindDenied, model.KindState, model.KindStale, model.KindDrift, model.KindPipeline,
		model.KindSelfApproval, model.KindProtected,
	}, k)
}

// body returns the bytes that two attempts of one request must share.
func body(p *fsm.Proposal) []byte {
	if p.Fingerprint != nil {
		return p.Fingerprint
	}
	expected := "-"
	if p.ExpectedRevision != nil {
		expected = fmt.Sprint(*p.ExpectedRevision)
	}
	return append([]byte(expected+"/"), p.Command...)
}

// timeOf returns the millisecond timestamp of a UUIDv7, or 0 for any other ID.
func timeOf(id string) (ms int64) {
	hex := strings.ReplaceAll(id, "-", "")
	if len(id) != 36 || len(hex) != 32 || hex[12] != '7' {
		return 0
	}
	if _, err := fmt.Sscanf(hex[:12], "%012x", &ms); err != nil {
		return 0
	}
	return ms
}

// environment returns the named environment, creating it on first use.
func (m *referenceModel) environment(env string) *modelEnv {
	if m.envs[env] == nil {
		m.envs[env] = &modelEnv{flags: map[string][]flagAt{}}
	}
	return m.envs[env]
}

// execute applies a command that the model implements. For any other command, the prediction stays unknown.
func (m *referenceModel) execute(index uint64, p *fsm.Proposal, c fsm.Command, a prediction) prediction {
	env, key, ok := modelled(c)
	if !ok || env != Registers {
		return a
	}
	a.known, a.revision, a.environment = true, index, env
	w := &transaction{env: m.environment(env), index: index, flags: map[string]flagAt{}}
	if p.ExpectedRevision != nil {
		if code, current := w.expect(c, *p.ExpectedRevision); code != "" {
			a.code, a.object = code, current
			return a
		}
	}
	if code := w.do(c); code != "" {
		a.code = code
		return a
	}
	a.auditEvents = w.commit()
	a.changed = a.auditEvents > 0
	// A receipt carries the flag's revision; for a batch, the environment's revision; for a deletion, the entry's index.
	a.object = w.env.newest(key).revision
	if key == "" {
		a.object = w.env.revision
	} else if !w.env.newest(key).exists {
		a.object = index
	}
	return a
}

// modelled reports whether the model implements a command, and returns its environment and flag key. A batch has no key.
func modelled(c fsm.Command) (env, key string, ok bool) {
	switch c := c.(type) {
	case fsm.PutFlag:
		return c.Environment, c.Flag.Key, isRegister(c.Flag)
	case fsm.DeleteFlag:
		return c.Environment, c.Key, true
	case fsm.SetEnabled:
		return c.Environment, c.Key, true
	case fsm.Kill:
		return c.Environment, c.Key, true
	case fsm.Unkill:
		return c.Environment, c.Key, true
	case fsm.Batch:
		for _, inner := range c.Commands {
			if _, _, ok := modelled(inner); !ok {
				return "", "", false
			}
		}
		return c.Environment, "", c.Since == 0
	}
	return "", "", false
}

// isRegister reports whether clients use the flag as a register.
func isRegister(f *evaluator.Flag) bool {
	return f.Type == evaluator.TypeString && len(f.Rules) == 0 && f.Default != nil && f.Default.Split == nil
}

// mismatch describes how the state machine's outcome differs from the prediction. It returns "" if they agree.
func (p prediction) mismatch(o fsm.Outcome) string {
	if !p.known {
		return ""
	}
	code, object := "", o.Receipt.Object
	var rejection *model.Error
	if errors.As(o.Err, &rejection) {
		code, object = string(rejection.Kind), rejection.Revision
	} else if o.Err != nil {
		code = "LAW"
	}
	switch {
	case code != p.code:
		return fmt.Sprintf("the state machine returned %q, but the model expects %q (%v)", code, p.code, o.Err)
	// These errors carry no revision.
	case code == string(model.KindFenced) || code == string(model.KindInvalid) || code == string(model.KindRequestExpired) || code == "LAW":
		return ""
	case object != p.object:
		return fmt.Sprintf("object at revision %d, but the model expects %d", object, p.object)
	case code != "":
		return ""
	case o.Receipt.Revision != p.revision:
		return fmt.Sprintf("revision %d, but the model expects %d", o.Receipt.Revision, p.revision)
	case o.Receipt.Changed != p.changed || o.Receipt.Replayed != p.replayed:
		return fmt.Sprintf("changed %v and replayed %v, but the model expects %v and %v",
			o.Receipt.Changed, o.Receipt.Replayed, p.changed, p.replayed)
	}
	return ""
}

// invariant returns the invariant that a mismatch violates.
func (p prediction) invariant() int {
	switch {
	case p.code == string(model.KindFenced):
		return OneController
	case p.replayed || p.code == string(model.KindRequestExpired) || p.code == string(model.KindRequestReused):
		return Idempotent
	}
	return ResponsesMatchLog
}

// valueOf returns the value of a register, which is that of its variant "on".
func valueOf(f *evaluator.Flag) string {
	for _, v := range f.Variants {
		if v.Key == "on" {
			return v.Value.AsString()
		}
	}
	return ""
}
