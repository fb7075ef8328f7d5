package flagcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

// maxListed limits the values of a clause and the members of a segment on a page. -o yaml prints all of them.
const maxListed = 20

// showFlagPage prints what a flag serves now, its rules, its upcoming changes, its usage and its last change.
func showFlagPage(ctx context.Context, a *command.App, n *remote.Node, response *hoistv1.GetFlagResponse) error {
	s, timeline, now := response.GetState(), response.GetTimeline(), time.Now()
	f := s.GetFlag()
	definition, err := wire.DecodeFlag(f)
	if err != nil {
		return err
	}
	usage := fetchUsageSummary(ctx, n, f.GetKey(), now)
	elsewhere := describeOtherEnvironments(ctx, n, f.GetKey())
	held, resumeOptions := fetchHeldPlans(ctx, n, f.GetKey()), a.ScopedOptions()
	if len(held) > 0 {
		resumeOptions += command.ChangeOption(ctx, n)
	}
	a.ShowPage(func(p *output.Page) {
		status := s.GetStatus()
		p.Title(f.GetKey()+" in "+n.Environment, output.StatusStyle(status).Of(status), output.Plain.Of(typeText(f)),
			ownerFact(f.GetOwner()))
		schedules := addOverrides(p, s, now)
		p.Text(output.Plain.Of(f.GetName()))
		p.Text(output.Faint.Of(f.GetDescription()))
		p.Gap()
		if len(s.GetExposures()) > 0 || status != statusOn {
			p.Field("Now", effect.Plain(timeline.GetServes()))
			p.Gap()
			p.Text(output.Faint.Of(definitionHeading(s)))
		}
		p.Rows(definitionRows(f, definition))
		p.Gap()
		p.Field("End dates", endDateLines(definition.Until)...)
		addUpcoming(p, timeline)
		var holds, resumeCommands []string
		for _, plan := range held {
			schedules = slices.DeleteFunc(schedules, func(id string) bool { return id == plan.id })
			holds = append(holds, plan.id+", because "+plan.hold.GetReason())
			resumeCommands = append(resumeCommands, "hoist flag schedule resume "+plan.id+resumeOptions)
		}
		p.Field("Schedules", strings.Join(schedules, ", "))
		p.Field("Held", holds...)
		p.Commands("Resume", resumeCommands...)
		p.Field("Elsewhere", elsewhere...)
		p.Field("Usage", usage...)
		p.Field("Tags", strings.Join(f.GetTags(), ", "))
		p.Field("Expires", f.GetExpires())
		p.Field("Changed", lastChangeText(s, now))
		for _, finding := range s.GetFindings() {
			if !finding.GetInformational() {
				p.Field("Warning", finding.GetMessage())
			}
		}
	})
	return nil
}

func ownerFact(owner string) output.Cell {
	if owner == "" {
		return output.Cell{}
	}
	return output.Plain.Of("owner " + owner)
}

// addOverrides adds a line for the kill and for each rollout and experiment of a flag. It returns the IDs of its schedules.
func addOverrides(p *output.Page, s *hoistv1.FlagState, now time.Time) (schedules []string) {
	if kill := killOf(s); kill != nil {
		p.Marked(output.Failed, describeKill(kill, now))
	}
	for _, x := range s.GetExposures() {
		switch kind, id, _ := strings.Cut(x.GetOwner(), "/"); {
		case x == killOf(s):
		case kind == "schedule":
			schedules = append(schedules, id)
		case s.GetKilled():
			p.Marked(output.Pending, "The kill overrides "+kind+" "+id+".")
		default:
			p.Marked(output.Current, "Controlled by "+kind+" "+id+".")
		}
	}
	return schedules
}

func describeKill(kill *hoistv1.Exposure, now time.Time) string {
	text := "Killed " + output.Ago(kill.GetAt(), now) + " " + output.ByActor(kill.GetBy())
	if kill.GetReason() != "" {
		text += ": " + kill.GetReason()
	}
	return text
}

// addUpcoming adds the time and cause of each pending change, and below it what the flag serves afterwards.
func addUpcoming(p *output.Page, timeline *hoistv1.FlagTimeline) {
	label := "Upcoming"
	for _, u := range timeline.GetUpcoming() {
		p.Field(label, upcomingHeading(u))
		p.Detail(effect.Plain(u.GetServes()))
		label = ""
	}
	if timeline.GetPartial() {
		p.Field(label, furtherChanges)
	}
}

// definitionHeading introduces rules that do not, or may not, decide what the flag serves now.
func definitionHeading(s *hoistv1.FlagState) string {
	switch s.GetStatus() {
	case statusOff:
		return "When it is enabled:"
	case statusKilled:
		return "Its definition, without the kill:"
	}
	return "Its definition:"
}

// definitionRows words the prerequisites, rules and default of a flag, in the order of evaluation.
func definitionRows(f *hoistv1.Flag, definition *evaluator.Flag) (rows [][]output.Cell) {
	if definition.Kind == evaluator.KindConfig {
		return [][]output.Cell{{output.Plain.Of("All users"), output.Bold.Of(output.Literal(f.GetValue()))}}
	}
	add := func(position, condition string, serve evaluator.Serve) {
		for _, result := range serveCells(f, serve) {
			rows = append(rows, append([]output.Cell{output.Faint.Of(position), output.Plain.Of(condition)}, result...))
			position, condition = "", ""
		}
	}
	for _, required := range definition.Prerequisites {
		add("", "Unless flag "+required.Flag+" serves "+strings.Join(required.Variants, " or "), evaluator.Serve{Variant: definition.Off})
	}
	for i, rule := range definition.Rules {
		condition := conditionText(rule.If)
		if rule.Disabled {
			condition = "(disabled) " + condition
		}
		add(strconv.Itoa(i+1), condition, rule.Then)
	}
	if definition.Default != nil && len(definition.Prerequisites)+len(definition.WithoutDisabledRules().Rules) == 0 {
		add("", "All users", *definition.Default)
	} else if definition.Default != nil {
		add("", "All other users", *definition.Default)
	}
	return rows
}

// conditionText words the clauses of a rule.
func conditionText(clauses []evaluator.Clause) string {
	if len(clauses) == 0 {
		return "All users"
	}
	parts := make([]string, len(clauses))
	for i, c := range clauses {
		parts[i] = effect.Condition(c, maxListed)
	}
	return "If " + strings.Join(parts, ", and ")
}

// serveCells returns the variant and the value of each result of a rule or default.
func serveCells(f *hoistv1.Flag, serve evaluator.Serve) (results [][]output.Cell) {
	add := func(prefix, variant, withoutVariant string) {
		results = append(results, []output.Cell{output.Bold.Of(prefix + cmp.Or(variant, withoutVariant)), variantValue(f, variant)})
	}
	if serve.Split == nil {
		add("", serve.Variant, output.Literal(nil))
		return results
	}
	for _, w := range serve.Split.Weights {
		add(sentence.Percent(sentence.PercentOfWeight(w.Weight))+" ", w.Variant, "next rule")
	}
	if by := serve.Split.By; by != "" && by != "targetingKey" {
		results = append(results, []output.Cell{output.Faint.Of("by " + by)})
	}
	if serve.Split.Missing != "" {
		add("if missing: ", serve.Split.Missing, "")
	}
	return results
}

// variantValue returns the value of a variant. It is empty if the variant's name already states the value.
func variantValue(f *hoistv1.Flag, key string) output.Cell {
	for _, v := range f.GetVariants() {
		value := output.Literal(v.GetValue())
		isImplied := key == "on" && value == "true" || key == "off" && value == "false"
		if v.GetKey() == key && !isImplied {
			return output.Plain.Of(value)
		}
	}
	return output.Cell{}
}

// fetchUsageSummary words the evaluations of the last 24 hours. A failure becomes part of the text, so that it does not hide the flag.
func fetchUsageSummary(ctx context.Context, n *remote.Node, key string, now time.Time) []string {
	const hours = 24
	response, err := n.Usage.Get(ctx, &hoistv1.GetUsageRequest{Environment: n.Environment, Key: key, Window: "24h", Step: "1h"})
	if err != nil {
		return []string{"Not available: " + failure.From(err).Message}
	}
	usage := response.GetFlag()
	text := "No evaluations counted in 24 h"
	if usage.GetEvaluations() > 0 {
		counts := make([]float64, hours)
		for _, interval := range response.GetIntervals() {
			age := min(max(int(now.Sub(interval.GetStart().AsTime())/time.Hour), 0), hours-1)
			for _, count := range interval.GetVariants() {
				counts[hours-1-age] += float64(count)
			}
		}
		text = output.Sparkline(counts, 0) + "  " + output.Count(int(usage.GetEvaluations()), "evaluation") + " in 24 h"
	}
	if response.GetCoverage().GetPartial() {
		text += " (partial data)"
	}
	lines := []string{text}
	var applications []string
	for _, u := range usage.GetApplications() {
		applications = append(applications, applicationName(u))
	}
	if len(applications) > 0 {
		lines = append(lines, "Used by "+output.Enumerate(applications, 5))
	}
	if len(usage.GetThrough()) > 0 {
		lines = append(lines, "Used as a prerequisite of "+output.Enumerate(usage.GetThrough(), 5))
	}
	if readers := len(response.GetBulkReaders()); readers > 0 {
		lines = append(lines, output.Count(readers, "application")+" may use it without reporting it")
	}
	return lines
}

// lastChange adapts the last change of a flag to output.Write.
type lastChange struct{ *hoistv1.FlagState }

func (c lastChange) GetActor() *hoistv1.Actor { return c.GetUpdatedBy() }

func lastChangeText(s *hoistv1.FlagState, now time.Time) string {
	text := fmt.Sprintf("%s at revision %d", output.Ago(s.GetUpdatedAt(), now), s.GetRevision())
	switch {
	case s.GetOrigin() != nil:
		return text + ", by " + output.Attribution(lastChange{s})
	case s.GetUpdatedBy() != nil:
		return text + ", " + output.ByActor(s.GetUpdatedBy())
	}
	return text
}
