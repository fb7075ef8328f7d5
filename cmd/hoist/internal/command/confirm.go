package command

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Confirming adds --yes to a write command. question completes "do not ask before".
func Confirming(c *cobra.Command, question string) *cobra.Command {
	c.Flags().BoolP("yes", "y", false, "do not ask before "+question)
	return c
}

// EndingStop is the question of [Confirming] for a command that can unkill or enable a flag.
const EndingStop = "releasing a raise that was written during a kill or disable"

// PrepareConfirmation notes whether a command has --yes, and whom Confirm can ask. Commands that Changing has set up need not call it.
func (a *App) PrepareConfirmation(cmd *cobra.Command, w *Writing) {
	w.confirmed, _ = cmd.Flags().GetBool("yes") // false for a command without that option
	w.terminal = a.Terminal(cmd)
	if keeps, err := cmd.Flags().GetBool(keepPlansOption); err == nil && cmd.Flags().Changed(keepPlansOption) {
		w.keepPlans = &keeps
	}
}

// Confirm returns nil if the caller accepts a risk of a write: with --yes, or at the terminal. A script without --yes gets the risk as an
// error. A dry run only prints it.
func (a *App) Confirm(ctx context.Context, w *Writing, risk string) error {
	return a.confirm(ctx, w, risk, withYes)
}

const withYes = "the same command with --yes"

// confirmRejected is Confirm for a write that the server has rejected as unconfirmed. The server may name a command to use instead.
func (a *App) confirmRejected(ctx context.Context, w *Writing, rejection *hoistv1.Problem) error {
	try := withYes
	if instead := rejection.GetCommand(); instead != "" {
		if env := rejection.GetEnvironment(); env != "" { // a request or a promotion is found by its ID
			instead += " -e " + output.ShellWord(env)
		}
		try = failure.Step(instead+a.Target.Options, rejection.GetRemedy()+"; or "+withYes)
	}
	return a.confirm(ctx, w, output.WithLocalTimes(output.Escaped(rejection.GetMessage(), ""), rejection.GetTimes()), try)
}

func (a *App) confirm(ctx context.Context, w *Writing, risk, try string) error {
	if w.terminal == nil && !w.confirmed && !w.DryRun {
		return &failure.Error{Code: failure.ExitConflict, Message: risk + "; nothing was written", Try: try}
	}
	a.Notef("warning: %s", risk)
	if w.confirmed || w.DryRun {
		return nil
	}
	return a.AskToContinue(ctx, w.terminal, try)
}

// Terminal returns the input of an operator who can be asked, or nil. A script that redirects any stream, or runs in CI with a
// pseudo-terminal, is not asked.
func (a *App) Terminal(cmd *cobra.Command) io.Reader {
	in, isFile := cmd.InOrStdin().(*os.File)
	if isFile && output.IsTerminal(in) && output.IsTerminal(a.Stdout) && output.IsTerminal(a.Stderr) && a.Variables.Raw("CI") == "" {
		return in
	}
	return nil
}

// AskToContinue returns an error with the remedy try unless the operator at the terminal agrees.
func (a *App) AskToContinue(ctx context.Context, terminal io.Reader, try string) error {
	if !a.AskToAgree(ctx, terminal, "Continue?") {
		return failure.New(try, "not confirmed; nothing was written")
	}
	return nil
}

// AskToAgree asks a question whose default reply is no.
func (a *App) AskToAgree(ctx context.Context, terminal io.Reader, question string) bool {
	fmt.Fprint(a.Stderr, question+" [y/N] ")
	reply, _ := readReply(ctx, terminal)
	return strings.EqualFold(reply, "y") || strings.EqualFold(reply, "yes")
}

// Ask asks a question whose default reply is yes. The end of the input and Ctrl-C mean no.
func (a *App) Ask(ctx context.Context, terminal io.Reader, question string) bool {
	fmt.Fprint(a.Stderr, question+" [Y/n] ")
	reply, complete := readReply(ctx, terminal)
	return complete && (reply == "" || strings.EqualFold(reply, "y") || strings.EqualFold(reply, "yes"))
}

// readReply returns a trimmed line. complete is false if the input ends first, or ctx does, as after Ctrl-C.
func readReply(ctx context.Context, r io.Reader) (reply string, complete bool) {
	lines := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(r).ReadString('\n') // an error ends the line
		lines <- line
	}()
	select {
	case line := <-lines:
		return strings.TrimSpace(line), strings.HasSuffix(line, "\n")
	case <-ctx.Done():
		return "", false
	}
}

// ConfirmEffect shows an operator at a terminal what a write would do, and asks. It does nothing for a script, for a dry run, or with
// --yes.
func ConfirmEffect[T writeResponse](
	ctx context.Context, a *App, w *Writing, call func(context.Context, *hoistv1.WriteOptions) (T, error),
) error {
	if w.terminal == nil || w.confirmed || w.DryRun || w.GoesIntoRequest() {
		return nil
	}
	trial := *w
	trial.DryRun = true
	shown, err := Send(ctx, a, &trial, call)
	if err != nil {
		return err
	}
	if err := a.AskToContinue(ctx, w.terminal, withYes); err != nil {
		return err
	}
	if err := askAgainIfChanged(ctx, a, w, call, shown.GetReceipt()); err != nil {
		return err
	}
	w.wasPreviewed, w.wasAsked = true, true
	return nil
}

// confirmUnconfirmed returns nil if the caller accepts the risk for which the server has rejected a write.
func confirmUnconfirmed[T writeResponse](
	ctx context.Context, a *App, w *Writing, call func(context.Context, *hoistv1.WriteOptions) (T, error), rejection *hoistv1.Problem,
) error {
	if w.terminal == nil || w.confirmed || w.DryRun { // there is no question
		return a.confirmRejected(ctx, w, rejection)
	}
	shown, err := previewConfirmed(ctx, a, w, call)
	if err != nil {
		return err
	}
	if err := a.confirmRejected(ctx, w, rejection); err != nil {
		return err
	}
	return askAgainIfChanged(ctx, a, w, call, shown.GetReceipt())
}

// previewConfirmed makes a dry run of a write whose risks are confirmed, and prints nothing.
func previewConfirmed[T writeResponse](
	ctx context.Context, a *App, w *Writing, call func(context.Context, *hoistv1.WriteOptions) (T, error),
) (T, error) {
	trial := *w
	trial.DryRun, trial.Quiet, trial.confirmed = true, true, true
	return Send(ctx, a, &trial, call)
}

// askAgainIfChanged follows a question that the operator has answered with yes. It returns nil once the write has the outcome that the
// operator last agreed to. shown is the receipt of a dry run from before the question.
func askAgainIfChanged[T writeResponse](
	ctx context.Context, a *App, w *Writing, call func(context.Context, *hoistv1.WriteOptions) (T, error), shown *hoistv1.Receipt,
) error {
	for {
		current, err := previewConfirmed(ctx, a, w, call)
		if err != nil {
			return err
		}
		if slices.Equal(outcomeOf(shown), outcomeOf(current.GetReceipt())) {
			return nil
		}
		a.Notef("nothing was written, because the effect has changed since the question")
		a.NoteReceipt(&Writing{}, current)
		if err := a.AskToContinue(ctx, w.terminal, withYes); err != nil {
			return err
		}
		shown = current.GetReceipt()
	}
}

// outcomeOf returns what a decision about a dry run depends on. It omits times and the wording of warnings, which change by themselves.
func outcomeOf(receipt *hoistv1.Receipt) []string {
	outcome := slices.Clone(receipt.GetEffect().GetStoppedRequests())
	for _, row := range receipt.GetEffect().GetRows() {
		outcome = append(outcome, row.GetFlag(), row.GetWho(), row.GetBefore(), row.GetAfter())
	}
	for _, warning := range receipt.GetWarningDetails() {
		if !warning.GetInformational() {
			outcome = append(outcome, warning.GetCode(), warning.GetObject())
		}
	}
	return outcome
}

// Offer asks an operator at a terminal whether to take a further step. It reports false for a script, and with --yes, which only confirms
// what the command itself does.
func (a *App) Offer(ctx context.Context, w *Writing, question string) bool {
	return w.terminal != nil && !w.confirmed && a.AskToAgree(ctx, w.terminal, question)
}
