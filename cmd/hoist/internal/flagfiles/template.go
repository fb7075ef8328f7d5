package flagfiles

import (
	"slices"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/rollout"
)

// checkTemplates adds the findings that package manifest cannot produce, such as conditions that do not compile, and removes the templates
// that have errors from the content.
func (l *Loaded) checkTemplates() {
	l.Content.Templates = slices.DeleteFunc(l.Content.Templates, func(t *model.PlanTemplate) bool {
		problems := rollout.Check(t.Example())
		for _, p := range problems {
			at := l.locate(model.ObjectTemplate, t.Key, "/plan"+p.Field)
			l.Findings = append(l.Findings, manifest.Finding{
				File:     at.File,
				Line:     at.Line,
				Column:   at.Column,
				Object:   "template " + t.Key,
				Path:     "/plan" + p.Field,
				Severity: manifest.SeverityError,
				Rule:     p.Code,
				Message:  p.Message,
			})
		}
		return len(problems) > 0
	})
}
