package evalcmd

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// parseEvaluationPoint parses --at, in which a plus sign makes a duration count from now.
func parseEvaluationPoint(a *command.App, cmd *cobra.Command, text string) (command.HistoryPoint, error) {
	ahead, isRelative := strings.CutPrefix(text, "+")
	if !isRelative {
		point, err := a.ParseHistoryPoint(cmd, "at", text)
		if err != nil && errors.Unwrap(err) == nil {
			failure.From(err).Try = "for the future, a duration from now, such as +3d"
		}
		return point, err
	}
	d, err := duration.Parse(ahead)
	if err != nil {
		return command.HistoryPoint{}, failure.Usage(cmd, "invalid --at %q: expected a duration from now, such as +90m or +3d", text)
	}
	return command.HistoryPoint{Time: time.Now().Add(d)}, nil
}

// evaluateFuture implements "hoist eval --at" for a future time. key is empty for all flags.
func evaluateFuture(
	ctx context.Context, a *command.App, n *remote.Node, evalContext *structpb.Struct, key string, at command.HistoryPoint, explain bool,
) error {
	if key == "" {
		return evaluateAt(ctx, a, n, evalContext, key, at, explain)
	}
	response, err := n.Eval.Explain(ctx,
		&hoistv1.ExplainRequest{Environment: n.Environment, Key: key, Context: evalContext, FutureTime: timestamppb.New(at.Time)})
	if err != nil {
		return err
	}
	showForecast(a, response.GetForecast(), at)
	return showExplanation(a, response, nil, evalContext, explain)
}

// showForecast notes which pending changes decide the results for a future time, and what is assumed.
func showForecast(a *command.App, forecast *hoistv1.Forecast, at command.HistoryPoint) {
	if !a.ShowsTable() {
		return
	}
	a.Notef("forecast for %s", output.LocalTime(at.Time))
	for _, u := range forecast.GetDecidingChanges() {
		a.Notef("%s: decided by %s, %s", u.GetKey(), output.UpcomingCause(u), output.UpcomingTime(u))
	}
	if len(forecast.GetDecidingChanges()) == 0 {
		a.Notef("no pending change alters the result for this context until then")
	}
	for _, assumption := range forecast.GetAssumptions() {
		a.Notef("assumed: %s", assumption)
	}
}
