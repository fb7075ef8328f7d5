package operations

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

// The codes of a ChangedDetail.
const (
	detailAction       = "action"
	detailStatus       = "status"
	detailTarget       = "target"
	detailSteps        = "steps"
	detailSetting      = "setting"
	detailMetric       = "metric"
	detailDryRunMetric = "dry-run-metric"
)

func detail(code, format string, args ...any) *hoistv1.ChangedDetail {
	return &hoistv1.ChangedDetail{Code: code, Message: fmt.Sprintf(format, args...)}
}

// addDetails adds facts to an item, as lines and as data.
func addDetails(m *hoistv1.ChangedItem, details ...*hoistv1.ChangedDetail) {
	for _, d := range details {
		m.Lines, m.Details = append(m.Lines, d.GetMessage()), append(m.Details, d)
	}
}

// actionRecord is the record of an action. Its fields are those of the request that performs the action.
type actionRecord struct {
	Move      string `json:"move,omitempty"`
	Variant   string `json:"variant,omitempty"`
	Reason    string `json:"reason,omitempty"`
	Supersede bool   `json:"supersede,omitzero"`
}

// markAction repeats the lines that the command itself has given an item as its first details.
func markAction(m *hoistv1.ChangedItem, action actionRecord) {
	for _, line := range m.GetLines() {
		m.Details = append(m.Details, &hoistv1.ChangedDetail{Code: detailAction, Message: line, Record: planJSON(action)})
	}
}

// addPlan adds to the description of a route, rollout, template or experiment command the plan that its approvers agree to.
func addPlan(m *hoistv1.ChangedItem, env *fsm.Environment, c *fsm.Change, command fsm.Command) {
	switch command := command.(type) {
	case fsm.PutRoute:
		m.After = planJSON(command.Plan)
	case fsm.StartRollout:
		if r, ok := env.Rollout(model.RolloutID(command.Plan.Name, c.Executed)); ok {
			m.Key = r.ID
		}
		markAction(m, actionRecord{Move: "start", Supersede: command.Supersede})
		addDetails(m, rolloutPlanDetails(command.Plan)...)
		m.After, m.Steps = planJSON(command.Plan), wire.EncodeSteps(command.Plan.ExpandedSteps())
	case fsm.PutTemplate:
		markAction(m, actionRecord{})
		addDetails(m, planSettingDetails(command.Template.Plan)...)
		m.After, m.Steps = command.Template.Record(), wire.EncodeSteps(command.Template.Plan.ExpandedSteps())
	case fsm.TransitionRollout:
		markAction(m, actionRecord{Move: string(command.Action), Reason: command.Reason})
		if command.To != nil {
			addDetails(m, detail(detailSetting, "%s keep the candidate, and no metric watches them any more", *command.To))
		}
		if r, ok := env.Rollout(command.ID); ok {
			if c.Open() {
				addDetails(m, detail(detailStatus, "last status of the rollout: %s", sentence.Rollout(r, sentence.Hindrances{})))
			}
			addDetails(m, rolloutPlanDetails(r.Plan())...)
			m.After, m.Steps = planJSON(r.Plan()), wire.EncodeSteps(r.Steps())
		}
	case fsm.TransitionExperiment:
		markAction(m, actionRecord{Move: string(command.Action), Variant: command.Variant, Reason: command.Reason})
		if x, ok := env.Experiment(
			command.Key,
		); ok &&
			(command.Action == model.ExperimentStart || command.Action == model.ExperimentResume) {
			m.After = planJSON(&x.ExperimentPlan)
			for _, line := range experimentPlanLines(&x.ExperimentPlan) {
				addDetails(m, detail(detailSetting, "%s", line))
			}
		}
	}
}

// planJSON encodes a plan, or a part of one, that was decoded from JSON and can therefore be encoded.
func planJSON(plan any) []byte {
	data, err := json.Marshal(plan, json.Deterministic(true))
	if err != nil {
		panic("service: a stored plan cannot be encoded: " + err.Error())
	}
	return data
}

// rolloutPlanDetails summarizes what a plan rolls out, and how.
func rolloutPlanDetails(p *model.Plan) []*hoistv1.ChangedDetail {
	target := detail(detailTarget, "flag %s (%s) to variant %s", p.Flag, cmp.Or(p.Controls, model.TargetDefault), p.Target.Variant)
	if p.Target.Value != nil {
		target = detail(detailTarget, "config %s to value %s", p.Flag, p.Target.Value.AppendJSON(nil))
	}
	return append([]*hoistv1.ChangedDetail{target}, planSettingDetails(p)...)
}

// planSettingDetails summarizes the steps and metrics of a plan, including every setting that weakens its guards.
func planSettingDetails(p *model.Plan) []*hoistv1.ChangedDetail {
	details := []*hoistv1.ChangedDetail{detail(detailSteps, "steps: %s", strings.Join(append(wire.StepTexts(p), "complete"), ", "))}
	addSetting := func(format string, args ...any) { details = append(details, detail(detailSetting, format, args...)) }
	if p.Target.By != "" {
		addSetting("buckets by %s", p.Target.By)
	}
	if len(p.Analysis.Args) > 0 {
		addSetting("arguments: %s", strings.Join(settingTexts(planJSON(p.Analysis.Args)), ", "))
	}
	for _, ring := range p.Rings {
		addSetting("ring %s: segments %s", ring.Name, strings.Join(ring.Segments, ", "))
	}
	if p.BlueGreen != nil && len(p.BlueGreen.Preview.Segments) > 0 {
		addSetting("preview: segments %s", strings.Join(p.BlueGreen.Preview.Segments, ", "))
	}
	metrics := p.Metrics()
	if len(metrics) == 0 {
		addSetting("no metrics guard it")
	}
	for _, m := range metrics {
		record := planJSON(m)
		settings := slices.DeleteFunc(settingTexts(record), func(text string) bool { return text == "name "+m.Name })
		message := strings.TrimSuffix("metric "+m.Name+": "+strings.Join(settings, "; "), ": ")
		d := &hoistv1.ChangedDetail{Code: detailMetric, Message: message, Record: record}
		if p.DryRun(m.Name) {
			d.Code, d.Message = detailDryRunMetric, d.GetMessage()+" (dry run: its result is ignored)"
		}
		details = append(details, d)
	}
	if p.OnFailure == model.OnPause {
		addSetting("a failed metric pauses it and does not roll it back (onFailure)")
	}
	if p.EarlyPromote {
		addSetting("waits can end early (earlyPromote)")
	}
	if p.RollbackWindow != nil {
		addSetting("it completes at once if the variant completed here recently (rollbackWindow)")
	}
	return details
}

// settingTexts returns each value of a part of a plan after its path, such as "prometheus.query up". record is the result of planJSON.
func settingTexts(record []byte) (texts []string) {
	decoder := jsontext.NewDecoder(bytes.NewReader(record))
	for {
		token, err := decoder.ReadToken()
		if err != nil { // the record is valid, so this is its end
			return texts
		}
		container, tokens := decoder.StackIndex(decoder.StackDepth())
		isName := container == '{' && tokens%2 == 1
		if !isName && !strings.ContainsRune("{}[]", rune(token.Kind())) {
			texts = append(texts, strings.Join(slices.Collect(decoder.StackPointer().Tokens()), ".")+" "+token.String())
		}
	}
}

func experimentPlanLines(p *model.ExperimentPlan) []string {
	var arms []string
	for _, arm := range p.Arms {
		arms = append(arms, arm.Variant+" "+arm.Weight.String())
	}
	lines := []string{
		fmt.Sprintf("flag %s (%s) split by %s: %s", p.Flag, p.Controls, cmp.Or(p.SplitBy, "targetingKey"), strings.Join(arms, ", ")),
		"metrics: " + strings.Join(append([]string{p.Metric}, p.Guardrails...), ", "),
	}
	if p.Group != "" {
		lines = append(lines, fmt.Sprintf("%s of group %s", p.GroupShare, p.Group))
	}
	if p.PauseOnGuardrail {
		lines = append(lines, "pauses when a guardrail is proven worse")
	}
	if p.MinDuration != 0 {
		lines = append(lines, "minimum duration "+duration.Format(p.MinDuration.Of()))
	}
	if p.PlannedEnd {
		lines = append(lines, fmt.Sprintf("planned end at %d users", p.PlannedUsers))
	}
	if names := p.Attributes(); len(names) > 0 {
		lines = append(lines, "collects the attributes "+strings.Join(names, ", "))
	}
	return lines
}
