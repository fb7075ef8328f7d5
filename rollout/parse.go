package rollout

import (
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/planfile"
	"github.com/hoistflags/hoist/internal/manifest"
)

// ParsePlan parses a plan in YAML or JSON, rejects unknown fields, and runs Check. Errors are evaluator.Problems, each with the path of its
// field.
func ParsePlan(document []byte) (*model.Plan, error) {
	value, err := parseDocument(document)
	if err != nil {
		return nil, err
	}
	plan, problems := planfile.DecodePlan(value)
	if len(problems) > 0 {
		return nil, problems
	}
	if plan.Name == "" && plan.Flag != "" {
		plan.Name = model.TemplatePlanName(plan.Flag)
	}
	if problems := Check(plan); len(problems) > 0 {
		return nil, planfile.PreferredNames(problems)
	}
	return plan, nil
}

// ParseMetric decodes a complete or partial metric in YAML or JSON, and rejects unknown fields. Fields that the document omits keep their
// value. Errors are evaluator.Problems.
func ParseMetric(document []byte, into *model.Metric) error {
	return decodeDocument(document, into)
}

// ParseBudget parses and validates an error budget in YAML or JSON, and rejects unknown fields. Errors are evaluator.Problems.
func ParseBudget(document []byte) (*model.Budget, error) {
	budget := &model.Budget{}
	if err := decodeDocument(document, budget); err != nil {
		return nil, err
	}
	if problems := budget.Check(); len(problems) > 0 {
		return nil, problems
	}
	return budget, nil
}

// decodeDocument decodes a YAML or JSON document strictly.
func decodeDocument(document []byte, into any) error {
	value, err := parseDocument(document)
	if err != nil {
		return err
	}
	if problems := planfile.Decode(value, into); len(problems) > 0 {
		return problems
	}
	return nil
}

// parseDocument parses YAML. JSON is a subset of YAML, so it accepts both.
func parseDocument(document []byte) (any, error) {
	if problems := planfile.CheckSize(document); len(problems) > 0 {
		return nil, problems
	}
	value, err := manifest.Value(document)
	if err != nil {
		return nil, evaluator.Problems{{Field: "/", Code: "decode.yaml", Message: err.Error()}}
	}
	return value, nil
}
