package evalcmd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxExplainedValues is the number of values that the server reports per clause.
const maxExplainedValues = 5

// addExplanation adds the result of an evaluation as a sentence, and the steps up to the one that decided. The disabled ones among the
// rules have no steps, but count for the positions, as in "hoist flag get".
func addExplanation(p *output.Page, response *hoistv1.ExplainResponse, rules []*hoistv1.Rule, evalContext *structpb.Struct) {
	e := response.GetEvaluation()
	result, user := output.Literal(e.GetValue()), "this context"
	if e.GetVariant() != "" {
		result += " (" + e.GetVariant() + ")"
	}
	if key := evalContext.GetFields()["targetingKey"]; key != nil {
		user = output.Value(key)
	}
	p.Text(output.Bold.Of(e.GetKey() + " is " + result + " for " + user + "."))
	if e.GetErrorCode() != "" {
		p.Marked(output.Failed, strings.TrimSuffix(e.GetErrorCode()+": "+e.GetErrorDetail(), ": "))
	}
	if kind, id, found := strings.Cut(e.GetLabel(), "/"); found {
		p.Marked(output.Current, "Decided by "+kind+" "+id+".")
	}
	p.Gap()
	var rows [][]output.Cell
	position := 0
	for _, step := range response.GetSteps() {
		if step.GetKind() == "rule" {
			position = max(position, slices.IndexFunc(rules, func(r *hoistv1.Rule) bool { return r.GetId() == step.GetId() })) + 1
		}
		if step.GetOutcome() == "match" || step.GetOutcome() == "no-match" {
			rows = append(rows, stepRows(step, position)...)
		}
	}
	p.Rows(rows)
}

// stepRows returns the conditions of a step beside what the evaluation found. position is that of the step's rule, from 1.
func stepRows(step *hoistv1.ExplainStep, position int) (rows [][]output.Cell) {
	symbol, number := output.Failed, ""
	if step.GetOutcome() == "match" {
		symbol = output.Passed
	}
	add := func(condition string, finding output.Cell) {
		rows = append(rows, []output.Cell{symbol, output.Faint.Of(number), output.Plain.Of(condition), finding})
		symbol, number = output.Cell{}, ""
	}
	switch step.GetKind() {
	case "rule":
		number = strconv.Itoa(position)
		conjunction := ""
		for _, c := range step.GetClauses() {
			add(conjunction+effect.Condition(decodeClause(c), maxExplainedValues), clauseFinding(c, len(step.GetClauses()) > 1))
			conjunction = "and "
		}
		if len(step.GetClauses()) == 0 {
			add("all users", output.Cell{})
		}
		// Why repeats the clauses. It adds to them after a semicolon, or if a split passed the user on.
		allTrue := !slices.ContainsFunc(step.GetClauses(), func(c *hoistv1.ExplainClause) bool { return !c.GetResult() })
		if allTrue && step.GetOutcome() != "match" && step.GetBucket() == nil {
			add("", output.Warning.Of(step.GetWhy()))
		} else if _, diagnosis, found := strings.Cut(step.GetWhy(), "; "); found {
			add("", output.Warning.Of(diagnosis))
		}
	case "prerequisite":
		add("prerequisite "+step.GetId(), output.Plain.Of(step.GetWhy()))
	case "default":
		add("default", output.Plain.Of(step.GetWhy()))
	default:
		add(step.GetKind(), output.Plain.Of(step.GetWhy()))
	}
	if b := step.GetBucket(); b != nil {
		add(
			fmt.Sprintf("%s to %s gets %s", percentOf(b.GetFrom(), 1<<32), percentOf(b.GetTo(), 1<<32),
				cmp.Or(b.GetVariant(), "the next rule")),
			output.Plain.Of(fmt.Sprintf("%s %q is at %s", b.GetBy(), b.GetKey(), percentOf(uint64(b.GetUnit()), 100_000))),
		)
	}
	return rows
}

// clauseFinding words the input of a clause. withSymbol marks the result of a clause that is one of several.
func clauseFinding(c *hoistv1.ExplainClause, withSymbol bool) output.Cell {
	text, symbol := "no", output.Failed
	if c.GetResult() {
		text, symbol = "yes", output.Passed
	}
	switch isFlag := c.GetOperator() == evaluator.OpPrerequisite; {
	case c.GetMembership() != "":
		text = c.GetMembership()
	case isFlag:
		text = "it serves " + cmp.Or(c.GetSeen(), "no variant")
	case c.GetSeen() != "" && (c.GetState() == "unusable" || c.GetState() == "missing"):
		text = c.GetAttribute() + " is " + c.GetSeen() + ", which cannot be compared"
	case c.GetSeen() != "":
		text = c.GetAttribute() + " is " + c.GetSeen()
	case c.GetState() == "missing" && c.GetAttribute() != "":
		text = "the context has no " + c.GetAttribute()
	}
	if withSymbol {
		text = symbol.Text + " " + text
	}
	return output.Plain.Of(text)
}

// decodeClause restores a clause from its trace, as far as its wording needs it. Values that the server only counts are zero.
func decodeClause(m *hoistv1.ExplainClause) evaluator.Clause {
	c := evaluator.Clause{Attribute: m.GetAttribute(), Operator: m.GetOperator(), Negate: m.GetNegate()}
	asked := m.GetAsked()
	end := strings.LastIndexByte(asked, ']') + 1
	if json.Unmarshal([]byte(asked[:end]), &c.Values) != nil {
		c.Values = nil // the clause has no values
	}
	var omitted uint16
	if _, err := fmt.Sscanf(asked[end:], " and %d more", &omitted); err == nil {
		c.Values = append(c.Values, make([]evaluator.Value, omitted)...)
		if c.Operator == evaluator.OpShare {
			c.Values = nil // its size is unknown
		}
	}
	options := strings.Split(m.GetDialect(), ", ")
	c.IgnoreCase, c.IfMissing = slices.Contains(options, "ignoreCase"), slices.Contains(options, "ifMissing")
	c.Scalar = slices.Contains(options, "scalar")
	for _, option := range options {
		if as, found := strings.CutPrefix(option, "as "); found {
			c.As = as
		}
	}
	for _, nested := range m.GetClauses() {
		c.Clauses = append(c.Clauses, decodeClause(nested))
	}
	return c
}
