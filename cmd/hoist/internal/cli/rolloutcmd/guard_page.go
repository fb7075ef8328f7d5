package rolloutcmd

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// addGuard adds the status of a guard and its next step, then its metrics and its write.
func addGuard(p *output.Page, g *hoistv1.Guard, nextStep string, now time.Time) {
	p.Title("Guard "+g.GetId()+" in "+g.GetEnvironment(), outcomeStyle(g).Of(command.GuardOutcome(g)))
	p.Text(output.Plain.Of(g.GetSummary()))
	if nextStep != "" {
		p.Commands("Next", strings.Split(nextStep, failure.StepBreak)...)
	}
	addMetrics(p, g.GetMetrics(), "")
	if remaining := g.GetUntil().AsTime().Sub(now).Round(time.Second); g.GetEndedAt() != nil {
		p.Field("Ended", fmt.Sprintf("%s at revision %d", output.Ago(g.GetEndedAt(), now), g.GetEndRevision()))
	} else if remaining > 0 {
		total := g.GetUntil().AsTime().Sub(g.GetStartedAt().AsTime())
		p.Field("Progress", output.ProgressBar(1-float64(remaining)/float64(total))+" "+sentence.FormatDuration(remaining)+" left")
	}
	p.Field("Reason", reasonBeyondSummary(g))
	if !strings.Contains(g.GetSummary(), g.GetConflict()) {
		p.Field("Conflict", g.GetConflict())
	}
	p.Field("Write", guardedObjects(g, len(g.GetObjects())),
		fmt.Sprintf("%s at revision %d", output.ByActor(g.GetAuthor()), g.GetWriteRevision()))
	p.Field("Comment", g.GetComment())
	p.Field("Request", g.GetChangeId())
	p.Field("Template", guardTemplateText(g))
}

// reasonBeyondSummary returns the sentences of a guard's reason that its summary does not repeat.
func reasonBeyondSummary(g *hoistv1.Guard) string {
	isRepeated := func(text string) bool { return strings.Contains(g.GetSummary(), text) }
	return strings.Join(slices.DeleteFunc(strings.Split(g.GetReason(), ". "), isRepeated), ". ")
}

func outcomeStyle(g *hoistv1.Guard) output.Style {
	switch g.GetOutcome() {
	case sentence.OutcomeFailingAndLive:
		return output.Bad
	case sentence.OutcomeReverted, sentence.OutcomeUnverified:
		return output.Warning
	}
	return output.StatusStyle(g.GetStatus())
}

func guardTemplateText(g *hoistv1.Guard) string {
	if g.GetByPolicy() {
		return g.GetTemplate() + ", by policy"
	}
	return g.GetTemplate()
}
