package rolloutcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// waitOptions holds the options of commands that can wait for a rollout.
type waitOptions struct {
	wait         bool
	timeout      time.Duration // for the whole wait; 0: no limit
	deadline     time.Time     // set by limit
	throughPause bool          // keep waiting while the rollout needs an operator
	fromRevision uint64        // earlier events are not printed
	noRecord     bool          // standard output already has another document
}

func (w *waitOptions) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.BoolVar(&w.wait, "wait", false, "wait until the rollout ends or needs an operator")
	f.BoolVar(&w.throughPause, "wait-through-pause", false, "with --wait: keep waiting when the rollout needs an operator")
}

// applyTimeout makes an explicit --timeout the limit of the whole wait. Individual calls then take at most the default 10 s.
func (w *waitOptions) applyTimeout(cmd *cobra.Command, a *command.App) {
	if w.wait && cmd.Flags().Changed("timeout") {
		w.timeout, a.Timeout = a.Timeout, min(a.Timeout, 10*time.Second)
	}
}

// limit returns a context that ends with the timeout, which runs from the first call.
func (w *waitOptions) limit(ctx context.Context) (context.Context, context.CancelFunc) {
	if w.timeout == 0 {
		return context.WithCancel(ctx)
	}
	w.deadline = cmp.Or(w.deadline, time.Now().Add(w.timeout))
	return context.WithDeadline(ctx, w.deadline)
}

// awaitRollout follows a rollout until it ends, needs an operator, or the timeout expires. It prints one JSON record for pipelines and
// returns the outcome as an exit code.
func awaitRollout(ctx context.Context, a *command.App, n *remote.Node, id string, reached bool, w *waitOptions) error {
	ctx, cancel := w.limit(ctx)
	defer cancel()
	var last *hoistv1.Rollout
	printed := uint64(0)
	err := a.FollowRollout(ctx, n, id, reached, func(r *hoistv1.Rollout) bool {
		last = r
		printed = printNewEvents(a, r, printed, w.fromRevision)
		return w.throughPause || !r.GetNeedsHuman()
	})
	if err != nil && (last == nil || !errors.Is(err, context.DeadlineExceeded)) {
		return err
	}
	if !w.noRecord {
		if err := printSummary(a, summarizeRollout(last)); err != nil {
			return err
		}
	}
	a.WarnOfLaggingEdges(ctx, n, last)
	return rolloutExitError(last, a.Target.Options, w.throughPause)
}

// printNewEvents prints the events after seq to standard error and returns the last sequence number. It omits the start of
// a wait, which only repeats the weight of the preceding step.
func printNewEvents(a *command.App, r *hoistv1.Rollout, seq, fromRevision uint64) uint64 {
	for _, e := range r.GetEvents() {
		if e.GetSeq() <= seq {
			continue
		}
		seq = e.GetSeq()
		if e.GetRevision() < fromRevision || e.GetKind() == "holding" && e.GetMove() == string(model.RolloutActionAdvance) {
			continue
		}
		if output.IsTerminal(a.Stderr) {
			p := a.NewPageFor(a.Stderr)
			p.Item(output.Faint.Of(output.TimeOfDay(e.GetAt().AsTime())+"  "), output.Plain.Of(e.GetSummary()))
			fmt.Fprint(a.Stderr, p)
		} else {
			a.Notef("%s", eventLine(e))
		}
	}
	return seq
}

func eventLine(e *hoistv1.RolloutEvent) string {
	line := fmt.Sprintf("%s  %-11s step %d  %s", output.TimeOfDay(e.GetAt().AsTime()),
		e.GetKind(), e.GetStep(), sentence.Percent(e.GetWeight()))
	if e.GetReason() != "" {
		line += "  " + e.GetReason()
	}
	if text := cmp.Or(e.GetSummary(), e.GetWhy()); text != "" {
		line += "  " + text
	}
	return line
}

// rolloutSummary is the JSON record that --wait prints for pipelines.
//
//	{"verdict": "rolled_back", "rollout": "checkout-42", "flag": "new-checkout", "candidate": "on", "attempt": 1, "step": 1, …}
type rolloutSummary struct {
	Verdict   string          `json:"verdict"`          // completed, rolled_back, aborted, superseded, paused, not_started, or in progress
	Change    string          `json:"change,omitempty"` // with not_started: the change request that was not applied
	Rollout   string          `json:"rollout"`
	Flag      string          `json:"flag"`
	Candidate string          `json:"candidate"`
	Value     any             `json:"value,omitempty"` // of a config
	Attempt   int32           `json:"attempt"`
	Step      int32           `json:"step"`
	Weight    float64         `json:"weight"` // in percent
	Reason    string          `json:"reason,omitempty"`
	Cause     string          `json:"cause,omitempty"`
	Metrics   []metricSummary `json:"metrics,omitempty"`
	Gates     []gateSummary   `json:"gates,omitempty"`
	Overrides []string        `json:"overrides,omitempty"`
	PlanHash  string          `json:"planHash"`
	Revision  uint64          `json:"revision"`
}

type gateSummary struct {
	Name  string `json:"name"`
	State string `json:"state"`
	Why   string `json:"why"`
}

type metricSummary struct {
	Name       string `json:"name"`
	Phase      string `json:"phase"`
	Count      int32  `json:"count"`
	Successful int32  `json:"successful"`
	Failed     int32  `json:"failed"`
	Last       string `json:"last,omitempty"`
	Query      string `json:"query,omitempty"`
}

func printSummary(a *command.App, summary rolloutSummary) error {
	record, err := json.MarshalIndent(summary, "", "  ")
	if err == nil {
		fmt.Fprintln(a.Stdout, string(record))
	}
	return err
}

// summarizeRollout extracts the outcome, the last measurement of every metric, and each manual override.
func summarizeRollout(r *hoistv1.Rollout) rolloutSummary {
	out := rolloutSummary{
		Verdict:   r.GetPhase(),
		Rollout:   r.GetId(),
		Flag:      r.GetFlag(),
		Candidate: r.GetCandidate(),
		Attempt:   r.GetAttempt(),
		Step:      r.GetStep(),
		Weight:    r.GetWeight(),
		Reason:    r.GetReason(),
		Cause:     r.GetCause(),

		PlanHash: r.GetPlanHash(),
		Revision: r.GetRevision(),
	}
	out.Value = r.GetValue().AsInterface()
	for _, g := range r.GetGates() {
		out.Gates = append(out.Gates, gateSummary{g.GetName(), g.GetState(), g.GetWhy()})
	}
	for _, run := range r.GetRuns() {
		for _, m := range run.GetMetrics() {
			metric := metricSummary{
				Name:       m.GetName(),
				Phase:      m.GetPhase(),
				Count:      m.GetCount(),
				Successful: m.GetSuccessful(),
				Failed:     m.GetFailed(),
				Query:      m.GetQuery(),
			}
			if list := m.GetMeasurements(); len(list) > 0 {
				metric.Last = measurementText(list[len(list)-1])
			}
			out.Metrics = append(out.Metrics, metric)
		}
	}
	for _, e := range r.GetEvents() {
		if e.GetOverride() {
			out.Overrides = append(out.Overrides,
				fmt.Sprintf("%s by %s at step %d: %s", e.GetMove(), output.ActorName(e.GetActor()), e.GetFrom(), e.GetWhy()))
		}
	}
	return out
}

// rolloutExitError returns the result of a wait for a rollout.
func rolloutExitError(r *hoistv1.Rollout, options string, throughPause bool) error {
	status := phaseText(r)
	if r.GetProxies() != "" {
		status += "; it waits for proxies: " + r.GetProxies()
	}
	return command.RolloutResult(r, status, options, throughPause)
}

func rolloutWatchCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "watch ID",
		Short:   "Follow the steps, waits and metrics of a rollout until it ends",
		Long:    "Follow a rollout until it ends. In a terminal its steps are redrawn; otherwise it prints one line, or with -o json one object, per event.",
		Example: "  hoist rollout watch checkout-42\n  hoist rollout watch checkout-42 -o json | jq .kind",
		Args:    command.Takes("ID"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			return watchRollout(ctx, a, n, args[0])
		}),
	}
	return a.Printing(a.Scoped(c), "table", "wide", "json")
}

// watchRollout redraws the steps in a terminal. Otherwise it prints each event once, although every message of the stream repeats all
// events.
func watchRollout(ctx context.Context, a *command.App, n *remote.Node, id string) error {
	if a.ShowsPages() {
		return watchRolloutPage(ctx, a, n, id)
	}
	live, printed := a.RedrawsInPlace(), uint64(0)
	return a.FollowRollout(ctx, n, id, false, func(r *hoistv1.Rollout) bool {
		if live {
			fmt.Fprint(a.Stdout, output.ClearScreen)
			for _, line := range rolloutStatusLines(r, time.Now(), false) {
				a.Print("%s\n", line)
			}
			return true
		}
		for _, e := range r.GetEvents() {
			if e.GetSeq() <= printed {
				continue
			}
			printed = e.GetSeq()
			line := eventLine(e)
			if a.Output == "json" {
				data, err := output.MessageJSON(e)
				if err != nil {
					line = err.Error()
				} else {
					line = string(data)
				}
			}
			a.Print("%s\n", line)
		}
		return true
	})
}
