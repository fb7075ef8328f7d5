package manifest

import (
	"errors"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/planfile"
	"github.com/hoistflags/hoist/internal/leader/builtinplan"
)

// parseTemplate decodes and adds a plan template. At most one may be the default.
func (p *parser) parseTemplate(o parsedObject, record []byte) {
	t, err := planfile.DecodeTemplate(record)
	problems, ok := errors.AsType[evaluator.Problems](err)
	if err == nil {
		problems = t.Check()
	} else if !ok {
		p.addError(o.position, o.name(), "", "decode", "%v", err)
		return
	}
	if p.addProblems(o, SeverityError, problems); len(problems) > 0 {
		return
	}
	if at := slices.IndexFunc(p.content.Templates, func(other *model.PlanTemplate) bool { return other.Default }); at >= 0 && t.Default {
		p.addError(fieldPosition(o.node, "/default"), o.name(), "/default", "manifest.default",
			"template %s is the default already; keep one", p.content.Templates[at].Key)
		return
	}
	if warning := builtinplan.DescribeLostCheck(t); warning != "" {
		p.addProblems(o, SeverityWarning, evaluator.Problems{{Field: "/default", Code: "lint.request-health", Message: warning}})
	}
	if !p.rejectDuplicate(o) {
		p.objects, p.content.Templates = append(p.objects, o), append(p.content.Templates, t)
	}
}
