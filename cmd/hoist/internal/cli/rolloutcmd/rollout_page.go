package rolloutcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// addRollout adds the progress of a rollout: its steps, its metrics, and what happens next. options selects the server in commands.
func addRollout(p *output.Page, r *hoistv1.Rollout, options string, now time.Time) {
	addRolloutTitle(p, r)
	summary := r.GetSummary()
	for _, m := range currentMetrics(r) {
		summary = strings.Replace(summary, " “"+readMetric(m).detail+"”", "", 1) // the metric shows it
	}
	if r.GetUnrecordedSince() != nil { // the steps and metrics below are out of date
		p.Text(output.Bold.Of(summary))
		p.Gap()
	}
	p.Rows(stepRows(r, now))
	addMetrics(p, currentMetrics(r), summary)
	if r.GetUnrecordedSince() == nil {
		p.Text(output.Plain.Of(strings.TrimSpace(strings.Join(command.OrderOutcome(r, summary, r.GetOutcome()), " "))))
	}
	p.Gap()
	if f := r.GetFreeze(); f != nil {
		p.Field("Frozen", output.ByActor(f.GetBy())+": "+f.GetReason())
	}
	p.Field("Proxies", r.GetProxies())
	for _, x := range r.GetReceivers() {
		p.Field("Notifies", receiverLine(x))
	}
	origin := r.GetId()
	if r.GetAttempt() > 1 {
		origin += fmt.Sprintf(", attempt %d", r.GetAttempt())
	}
	p.Field("Rollout", origin+", started "+output.Ago(r.GetCreatedAt(), now)+" "+output.ByActor(r.GetBy()))
	p.Field("Template", r.GetTemplate())
	if kill := r.GetKillCommand(); kill != "" {
		p.Commands("Kill", kill+options)
	} else if edit := r.GetEditCommand(); edit != "" {
		p.Commands("Remove", edit+options)
	}
	options = " -e " + r.GetEnvironment() + options
	if r.GetPhase() == string(model.PhaseRolledBack) {
		p.Commands("Details", "hoist rollout explain "+r.GetId()+options)
	} else if r.GetNeedsHuman() && r.GetEndedAt() == nil {
		p.Commands("Continue", command.ContinueCommand(r)+options)
		p.Commands("Stop", "hoist rollout abort "+r.GetId()+options)
	}
}

func addRolloutTitle(p *output.Page, r *hoistv1.Rollout) {
	candidate := strconv.Quote(r.GetCandidate())
	if r.GetValue() != nil {
		candidate = output.Literal(r.GetValue())
	}
	if rule, ok := strings.CutPrefix(r.GetSeat(), model.TargetRule); ok {
		candidate += " in rule " + rule
	}
	status := output.StatusWords(r.GetPhase())
	if r.GetHold() != nil {
		status = output.StatusWords(string(model.ScheduleHeld))
	}
	if r.GetEndedAt() == nil {
		status += " at " + sentence.Percent(r.GetWeight())
	} else if r.GetRemainingWeight() > 0 {
		status = remainingText(r)
	}
	p.Title(r.GetFlag()+" in "+r.GetEnvironment()+": rollout of "+candidate, output.StatusStyle(r.GetPhase()).Of(status))
	p.Gap()
}

// stepRows returns a row for each step. A step that sets a weight shares the row of the waiting step that follows it.
func stepRows(r *hoistv1.Rollout, now time.Time) (rows [][]output.Cell) {
	steps, current := r.GetSteps(), int(r.GetStep())
	first, audience := 0, "" // of the row
	for i, s := range steps {
		if s.GetOmitted() {
			continue
		}
		if changesAudience(s) {
			audience = sentence.Percent(s.GetWeight())
			if s.GetKind() == "setRing" {
				audience = "ring " + strings.Join(s.GetNames(), ", ")
			}
			if i+1 < len(steps) && !changesAudience(steps[i+1]) {
				continue
			}
		}
		symbol, progress := output.Pending, ""
		switch {
		case i < current:
			symbol = output.Passed
		case first <= current && r.GetEndedAt() != nil:
			symbol, progress = output.Failed, output.StatusWords(r.GetPhase())
		case first <= current:
			symbol, progress = output.Current, stepProgress(r, s, now)
		}
		rows = append(rows, []output.Cell{symbol, output.Bold.Of(audience), output.Plain.Of(stepText(s)), symbol.Style.Of(progress)})
		if i == current {
			for _, g := range r.GetGates() {
				rows = append(rows, []output.Cell{{}, {}, output.Plain.Of(g.GetName() + ": " + g.GetState()), output.Plain.Of(g.GetWhy())})
			}
		}
		first, audience = i+1, ""
	}
	if len(steps) == 0 || steps[len(steps)-1].GetWeight() < 100 { // every rollout completes at 100 %
		symbol := output.Pending
		if r.GetPhase() == string(model.PhaseCompleted) {
			symbol = output.Passed
		}
		rows = append(rows, []output.Cell{symbol, output.Bold.Of(sentence.Percent(100))})
	}
	return rows
}

func changesAudience(s *hoistv1.RolloutStep) bool {
	return s.GetKind() == "setWeight" || s.GetKind() == "setRing"
}

func stepText(s *hoistv1.RolloutStep) string {
	switch {
	case changesAudience(s):
		return ""
	case s.GetHoldSeconds() > 0:
		return "wait " + sentence.FormatDuration(holdDuration(s))
	case s.GetKind() == "hold":
		return "wait until promoted"
	case s.GetKind() == "approval":
		return output.Count(int(s.GetApprovals()), "approval")
	}
	return s.GetText()
}

func holdDuration(s *hoistv1.RolloutStep) time.Duration {
	return time.Duration(s.GetHoldSeconds() * float64(time.Second))
}

// stepProgress words the state of the current step.
func stepProgress(r *hoistv1.Rollout, s *hoistv1.RolloutStep, now time.Time) string {
	if r.GetPhase() == string(model.PhasePaused) {
		return "paused"
	}
	if r.GetHoldEnd() == nil || s.GetHoldSeconds() == 0 {
		return ""
	}
	end := r.GetHoldEnd().AsTime()
	if remaining := end.Sub(now).Round(time.Second); remaining > 0 {
		until := output.TimeOfDay(end)
		if remaining >= 24*time.Hour {
			until = output.LocalTime(end)
		}
		return output.ProgressBar(1-float64(remaining)/float64(holdDuration(s))) + " " + sentence.FormatDuration(remaining) +
			" left, until " + until
	}
	if missing := r.GetEvidenceMissing(); len(missing) > 0 {
		return output.ProgressBar(1) + " waiting for a verdict on " + output.Enumerate(missing, 3)
	}
	return output.ProgressBar(1)
}

// currentMetrics returns the metrics of the current attempt's newest run of each kind. Unlike Rollout.metrics, they have their recent
// measurements.
func currentMetrics(r *hoistv1.Rollout) (metrics []*hoistv1.RolloutMetric) {
	seen := map[string]bool{}
	for _, run := range slices.Backward(r.GetRuns()) {
		if !seen[run.GetKind()] && !isFromEarlierAttempt(r, run) {
			seen[run.GetKind()], metrics = true, append(metrics, run.GetMetrics()...)
		}
	}
	return metrics
}

// watchRolloutPage redraws the page after each change, and every second for the remaining time of a wait.
func watchRolloutPage(ctx context.Context, a *command.App, n *remote.Node, id string) error {
	var mu sync.Mutex
	var latest *hoistv1.Rollout
	shown := ""
	redraw := func(changed *hoistv1.Rollout) bool {
		mu.Lock()
		defer mu.Unlock()
		if latest = cmp.Or(changed, latest); latest != nil {
			p := a.NewPage()
			if addRollout(p, latest, a.Target.Options, time.Now()); p.String() != shown {
				shown = p.String()
				fmt.Fprint(a.Stdout, output.ClearScreen+shown)
			}
		}
		return true
	}
	ticker, done := time.NewTicker(time.Second), make(chan error, 1)
	defer ticker.Stop()
	go func() { done <- a.FollowRollout(ctx, n, id, false, redraw) }()
	for {
		select {
		case err := <-done:
			return err
		case <-ticker.C:
			redraw(nil)
		}
	}
}
