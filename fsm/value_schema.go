package fsm

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file decides which values a write must have validated against a JSON Schema, and enforces that it did. The state machine never
// interprets a schema. See "Value schemas" in DESIGN.md.

// SchemaCompiler compiles a JSON Schema to a function that validates one value, or returns why the schema is invalid. The fields of all
// problems are JSON pointers into the schema or the value.
type SchemaCompiler func(schema evaluator.Value) (validate func(evaluator.Value) evaluator.Problems, invalid evaluator.Problems)

// valueVerdict is the result of validating the new values of a write. It travels in the proposal.
type valueVerdict struct {
	digest    []byte // of the schemas and values that were validated
	violation string // why they are invalid; empty if they are valid
}

// flagValues holds a flag's schema and the values that were not yet validated against it.
type flagValues struct {
	target model.Target
	schema evaluator.Value
	values []servedValue
}

// servedValue is a value that a flag serves, or will serve without a further write by an operator.
type servedValue struct {
	field  string // JSON pointer in the definition; empty for a value that a rollout or schedule already had
	source string // such as `variant "on"` or `rollout r-7`; empty for the value of a config
	value  evaluator.Value
}

// unvalidatedError is the cause of a rejection for a missing or outdated verdict.
type unvalidatedError struct{ flags []flagValues }

func (*unvalidatedError) Error() string { return "unvalidated" }

func unvalidatedValues(err error) ([]flagValues, bool) {
	if err == nil {
		return nil, false
	}
	cause, ok := errors.AsType[*unvalidatedError](err)
	if !ok {
		return nil, false
	}
	return cause.flags, true
}

// mayHaveSchema reports whether a flag's record may have a schema. A false result is conclusive.
func mayHaveSchema(record []byte) bool { return bytes.Contains(record, []byte(`"schema":{`)) }

// servedValues returns the values of a definition, and those of its rollouts and of the schedules that have not ended. previous holds
// the overrides before the write.
func servedValues(f *evaluator.Flag, overrides, previous []model.Override) (values []servedValue) {
	if f.Value != nil {
		values = append(values, servedValue{"/value", "", *f.Value})
	}
	for i, v := range f.Variants {
		if v.Value != nil {
			values = append(values, servedValue{fmt.Sprintf("/variants/%d/value", i), textf("variant %q", v.Key).Current, *v.Value})
		}
	}
	for _, x := range overrides {
		value := overrideValue(x)
		if value == nil {
			continue
		}
		kind, id, _ := strings.Cut(x.Owner, "/")
		v := servedValue{"/value", kind + " " + id, *value}
		if at := slices.IndexFunc(previous, ownedBy(x.Owner)); at < 0 {
			v.source = textf("requested %s", kind).Current // a rejected write never creates the ID
		} else if old := overrideValue(previous[at]); old != nil && old.Equal(*value) {
			v.field = ""
		}
		values = append(values, v)
	}
	return values
}

// overrideValue returns the value that a rollout or a schedule serves now or later, or nil.
func overrideValue(x model.Override) *evaluator.Value {
	switch {
	case x.Schedule != nil && x.Schedule.Value != nil && x.ScheduleStatus() != "ended":
		return x.Schedule.Value
	case x.Effect != nil:
		return x.Effect.Candidate
	}
	return nil
}

// newValues returns what the item edit requires to be validated: every value if the schema is new or changed, and otherwise the values that
// the flag did not have. A kill, a disable or a step of a rollout or schedule adds no value, so no schema can block it.
func (ie *itemEdit) newValues(e *Environment) (flagValues, bool) {
	if known := ie.precomputed.staged; known != nil && known.noSchema {
		return flagValues{}, false
	}
	if ie.kind != model.ObjectFlag || ie.after == nil || !mayHaveSchema(ie.after.Record) || ie.flagDefinition().Schema == nil {
		return flagValues{}, false
	}
	now := ie.flagDefinition()
	out := flagValues{target: model.Scope{Tenant: e.tenant, Environment: e.key}.Target(ie.kind, ie.key),
		schema: *now.Schema, values: servedValues(now, ie.overrides, ie.oldOverrides)}
	if ie.before == nil {
		return out, true
	}
	old := now
	if ie.before != ie.after {
		old = ie.before.Flag()
	}
	if old.Schema == nil || !old.Schema.Equal(out.schema) {
		return out, true
	}
	known := servedValues(old, ie.oldOverrides, nil)
	out.values = slices.DeleteFunc(out.values, func(v servedValue) bool {
		return slices.ContainsFunc(known, func(k servedValue) bool { return k.value.Equal(v.value) })
	})
	return out, len(out.values) > 0
}

// collectNewValues adds the new values of the changed flags to the draft. Call it after flush.
func (d *draft) collectNewValues() {
	for _, t := range d.changedEdits {
		if values, ok := t.newValues(d.env); ok {
			d.newValues = append(d.newValues, values)
		}
	}
}

// digestOfValues omits the sources, because the ID of a new rollout or schedule depends on the index of its entry.
func digestOfValues(flags []flagValues) []byte {
	h, b := sha256.New(), []byte(nil)
	for _, f := range flags {
		b = f.schema.AppendJSON(b[:0])
		for _, v := range f.values {
			b = v.value.AppendJSON(append(b, ','))
		}
		h.Write(append(b, '\n'))
	}
	return h.Sum(nil)
}

// matchingVerdict returns the proposal's verdict if it is about exactly the draft's new values, and otherwise nil.
func (d *draft) matchingVerdict() *valueVerdict {
	if v := d.proposal.valueVerdict; v != nil && len(d.newValues) > 0 && bytes.Equal(v.digest, digestOfValues(d.newValues)) {
		return v
	}
	return nil
}

// checkVerdict rejects a write with new values unless its proposal has found them valid.
func (d *draft) checkVerdict(c Command) error {
	if _, automatic := c.(EndGuard); automatic || len(d.newValues) == 0 { // a guard's revert restores values that were served before
		return nil
	}
	e := forCommand(c, &model.Error{Kind: model.KindConflict})
	switch v, move := d.matchingVerdict(), changeActionOf(c); {
	case v == nil:
		e.Err = &unvalidatedError{d.newValues}
		return withDetail(e, "a schema or a value changed while the write was validated; repeat the write")
	case v.violation == "" || move == ChangeActionValidate: // the validation of a promotion stores the violation as a finding
		return nil
	default:
		e.Kind, e.Problems = model.KindInvalid, problem("", codeSchemaViolation, textf("%s", v.violation))
		return withDetail(e, "a value does not match its schema")
	}
}

// Codes of the problems that a SchemaCompiler reports.
const (
	codeSchemaViolation = "schema.violation"
	codeSchemaTimeout   = "schema.timeout"
)

// changeActionOf returns the action of a TransitionChange, and "" for other commands.
func changeActionOf(c Command) ChangeAction {
	move, _ := c.(TransitionChange)
	return move.Action
}

// maxValidations limits how often a write is validated again because concurrent writes changed its schemas or values.
const maxValidations = 5

// maxInvalidFlags limits how many flags one rejection describes.
const maxInvalidFlags = 20
