package impact

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/canonical"
	"github.com/hoistflags/hoist/internal/format/spelling"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// attributeUse is a place in a definition that reads a context attribute.
type attributeUse struct {
	object, part string           // such as "flag checkout" and "rule beta"
	clause       evaluator.Clause // for a split or a segment's lists, the operator share on their attribute, which accepts the same types
}

// newAttributeUses returns the uses that the write added or changed.
func newAttributeUses(state *fsm.State, w Write, written []*fsm.FlagRecord, c *changes) (added []attributeUse) {
	add := func(before, after []attributeUse) {
		for _, u := range after {
			if !slices.ContainsFunc(before, func(old attributeUse) bool { return old.clause.Equal(u.clause) }) {
				added = append(added, u)
			}
		}
	}
	declared := func(key string) []attributeUse {
		if old, ok := w.Before.Flag(key); ok {
			return flagUses(state, old.Record)
		}
		return nil
	}
	// Definitions are compared as declared, because a kill hides their rules and an unkill does not touch them.
	for _, record := range written {
		if old, ok := w.Before.Flag(record.Key); ok && !mayAddUses(old.Record, record.Record) {
			continue
		}
		if uses := flagUses(state, record.Record); len(uses) > 0 {
			add(declared(record.Key), uses)
		}
	}
	// Rollouts, experiments and schedules add splits and rules that are not declared.
	for _, f := range c.flags {
		record, ok := w.After.Flag(f.Key())
		old, _, existed := c.before.Flag(f.Key())
		if ok && existed && f.Constant() == nil && len(w.After.Overrides(f.Key())) > 0 {
			add(slices.Concat(flagUses(state, record.Record), flagUses(state, old.Record())), flagUses(state, f.Record()))
		}
	}
	for _, s := range c.segments {
		var before []attributeUse
		if old, _, ok := c.before.Segment(s.Key()); ok {
			before = segmentUses(old.Record())
		}
		add(before, segmentUses(s.Record()))
	}
	slices.SortStableFunc(added, func(a, b attributeUse) int { return cmp.Compare(a.object, b.object) })
	return added
}

// mayAddUses reports whether a flag's new record may read attributes in a way that its old record did not. It decodes neither.
func mayAddUses(old, now []byte) bool {
	return !canonical.SameField(old, now, "rules") || bytes.Contains(old, []byte(`"archived":true`)) ||
		bytes.Contains(now, []byte(`"split"`)) && !canonical.SameField(old, now, "default")
}

func flagUses(state *fsm.State, record []byte) (uses []attributeUse) {
	if !bytes.Contains(record, []byte(`"attribute"`)) && !bytes.Contains(record, []byte(`"split"`)) {
		return nil // most flags need no decoding
	}
	f := state.Decode(&fsm.FlagRecord{Record: record})
	if f.Archived {
		return nil
	}
	add := func(part string, clauses []evaluator.Clause, serve *evaluator.Serve) {
		uses = appendClauseUses(uses, "flag "+f.Key, part, clauses)
		if serve != nil && serve.Split != nil {
			uses = append(uses, keyUse("flag "+f.Key, "the split of "+part, serve.Split.By))
		}
	}
	for _, r := range f.WithoutDisabledRules().Rules {
		add("rule "+r.ID, r.If, &r.Then)
	}
	add("the default", nil, f.Default)
	return uses
}

func segmentUses(record []byte) (uses []attributeUse) {
	s, err := evaluator.SegmentOf(record)
	if err != nil { // stored records always decode
		return nil
	}
	if s.By != "" {
		uses = append(uses, keyUse("segment "+s.Key, "the key list", s.By))
	}
	for i, r := range s.Rules {
		uses = appendClauseUses(uses, "segment "+s.Key, fmt.Sprintf("rule %d", i+1), r.If)
	}
	return uses
}

func keyUse(object, part, by string) attributeUse {
	return attributeUse{object, part, evaluator.Clause{Attribute: cmp.Or(by, "targetingKey"), Operator: evaluator.OpShare, Scalar: true}}
}

// appendClauseUses does not descend into the operator some, whose clauses read list elements instead of the context.
func appendClauseUses(uses []attributeUse, object, part string, clauses []evaluator.Clause) []attributeUse {
	for _, c := range clauses {
		switch c.Operator {
		case evaluator.OpSegment, evaluator.OpPrerequisite:
		case evaluator.OpAny, evaluator.OpAll:
			uses = appendClauseUses(uses, object, part, c.Clauses)
		default:
			uses = append(uses, attributeUse{object, part, c})
		}
	}
	return uses
}

// topLevel returns the top-level attribute that a clause reads, and whether it reads a field inside it.
func topLevel(reference string) (name string, nested bool) {
	pointer, ok := strings.CutPrefix(reference, "/")
	if !ok {
		return reference, false
	}
	name, _, nested = strings.Cut(pointer, "/")
	return strings.NewReplacer("~1", "/", "~0", "~").Replace(name), nested
}

var typeNames = map[evaluator.ValueKind]string{
	evaluator.KindBool:   "boolean",
	evaluator.KindNumber: "number",
	evaluator.KindString: "string",
}

// readableTypes returns the types of its top-level attribute for which a clause can match, or nil for all types. It omits that most clauses
// also try the elements of a list.
func readableTypes(c *evaluator.Clause) (types []string) {
	switch _, nested := topLevel(c.Attribute); {
	case nested:
		return []string{"object"}
	case c.Operator == evaluator.OpSome, c.As == evaluator.AsSize:
		return []string{"list"}
	case c.Coerce, c.As != "", c.Operator == evaluator.OpShare:
		return []string{"string", "number", "boolean"}
	}
	switch c.Operator {
	case evaluator.OpExists, evaluator.OpType:
		return nil
	case evaluator.OpBefore, evaluator.OpAfter:
		return []string{"string", "number"}
	}
	// The other operators compare the attribute with values of its own type.
	for _, v := range c.Values {
		if name := typeNames[v.Kind()]; !slices.Contains(types, name) {
			types = append(types, name)
		}
	}
	return types
}

// checkAttributes compares uses with the attributes that applications send. It is silent until an application has reported any.
func checkAttributes(uses func() []attributeUse, response *hoistv1.ListUsageResponse, connected func() audience) (out findings) {
	sent, seen := map[string]*hoistv1.AttributeUsage{}, map[string]bool{}
	for _, a := range response.GetAttributes() {
		sent[a.GetName()] = a
	}
	if len(sent) == 0 {
		return findings{gaps: gapsOf(response, "started", "lost", "limit")}
	}
	for _, u := range uses() {
		var warning string
		code := problem.AttributeType
		name, _ := topLevel(u.clause.Attribute)
		if sent[name] != nil {
			warning = u.describeMismatch(sent[name])
		} else {
			code = problem.UnknownAttribute
			warning = fmt.Sprintf("%s of %s reads %q, which no application reported in 24h%s", u.part, u.object, name,
				connected().describeUnreporting())
		}
		if warning == "" || seen[warning] {
			continue
		}
		if seen[warning] = true; sent[name] == nil && len(out.warnings) < maxPerCheck { // later warnings are only counted
			warning += suggestAttribute(name, response.GetAttributes())
		}
		out.warnings = append(out.warnings, problem.Problem{Code: code, Object: strings.Replace(u.object, " ", "/", 1), Message: warning})
	}
	if len(out.warnings) > 0 {
		out.gaps = gapsOf(response)
	}
	return out
}

// describeMismatch names the applications that send the attribute only with types that the clause cannot read, or returns "".
func (u *attributeUse) describeMismatch(a *hoistv1.AttributeUsage) string {
	expected := readableTypes(&u.clause)
	_, nested := topLevel(u.clause.Attribute)
	readable := func(name string) bool {
		return expected == nil || slices.Contains(expected, name) || name == "list" && !nested && !u.clause.Scalar
	}
	var senders []string
	for _, s := range a.GetApplications() {
		if len(s.GetTypes()) > 0 && !slices.ContainsFunc(s.GetTypes(), readable) {
			senders = append(senders, applicationName(s.GetApplication())+" sends it as "+strings.Join(s.GetTypes(), " or "))
		}
	}
	if len(senders) == 0 {
		return ""
	}
	return fmt.Sprintf("%s of %s reads %q as %s, but %s", u.part, u.object, a.GetName(),
		strings.Join(expected, " or "), summarize(senders, ", "))
}

// suggestAttribute returns a hint with the reported attribute that an unknown name probably means, or "".
func suggestAttribute(name string, reported []*hoistv1.AttributeUsage) string {
	fold := func(name string) string { return strings.ToLower(separators.Replace(name)) }
	object, _, dotted := strings.Cut(name, ".")
	var folded []string
	for _, a := range reported {
		if dotted && a.GetName() == object && slices.Contains(a.GetTypes(), "object") {
			return fmt.Sprintf("; did you mean %q?", "/"+strings.ReplaceAll(name, ".", "/"))
		}
		folded = append(folded, fold(a.GetName()))
	}
	if nearest := spelling.Nearest(fold(name), folded); nearest != "" {
		return fmt.Sprintf("; did you mean %q?", reported[slices.Index(folded, nearest)].GetName())
	}
	return ""
}

var separators = strings.NewReplacer("_", "", "-", "", " ", "")
