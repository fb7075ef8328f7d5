package command

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const keepPlansOption = "keep-plans"

// KeepingPlans adds --keep-plans to a write command that can remove a rule or its users.
func KeepingPlans(c *cobra.Command) *cobra.Command {
	c.Flags().Bool(keepPlansOption, false, "do not hold the plans of a flag that only loses a rule, or users of a rule")
	return c
}

// askForPlanChoice stores whether the operator at the terminal keeps the plans that a rejected write would hold. Either choice can do
// harm, so there is no default.
func (a *App) askForPlanChoice(ctx context.Context, w *Writing, rejection *hoistv1.Problem) error {
	const try = "the same command with --keep-plans to keep the plans running, or with --yes to hold them"
	message := output.Escaped(rejection.GetMessage(), "")
	if w.terminal == nil {
		return &failure.Error{Code: failure.ExitConflict, Message: message + "; nothing was written", Try: try}
	}
	a.Notef("warning: %s", message)
	fmt.Fprint(a.Stderr, "Keep the plans running, or hold them until they are resumed? [keep/hold] ")
	switch reply, _ := readReply(ctx, w.terminal); strings.ToLower(reply) {
	case "k", "keep":
		w.keepPlans = new(true)
	case "h", "hold":
		w.keepPlans = new(false)
	default:
		return failure.New(try, "neither was chosen; nothing was written")
	}
	return nil
}
