package command

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// needsConfirmation reports whether the code of a warning means that a write removes a flag that applications use or may use.
func needsConfirmation(code string) bool {
	return code == phrase.CodeInUse || code == phrase.CodePossiblyInUse || code == phrase.CodeUsageUnknown
}

// Confirming adds --yes to a write command. At a terminal the command then asks before it removes a flag that may be in use. removes
// reports whether this invocation can remove flags; nil means always.
func (a *App) Confirming(c *cobra.Command, w *Writing, removes func() bool) *cobra.Command {
	yes := c.Flags().BoolP("yes", "y", false, "at a terminal, do not ask before removing a flag that may be in use")
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if in := a.Terminal(cmd); in != nil && !*yes && (removes == nil || removes()) {
			w.terminal = in
		}
		return inner(cmd, args)
	}
	return c
}

// Terminal returns the input of an operator who can be asked, or nil. A script that redirects any stream, or runs in CI with a
// pseudo-terminal, is never asked.
func (a *App) Terminal(cmd *cobra.Command) io.Reader {
	in, isFile := cmd.InOrStdin().(*os.File)
	if isFile && output.IsTerminal(in) && output.IsTerminal(a.Stdout) && output.IsTerminal(a.Stderr) && a.Variables.Raw("CI") == "" {
		return in
	}
	return nil
}

// AskToContinue returns an error with the remedy try unless the operator at the terminal agrees.
func (a *App) AskToContinue(ctx context.Context, terminal io.Reader, try string) error {
	fmt.Fprint(a.Stderr, "Continue? [y/N] ")
	if reply, _ := readReply(ctx, terminal); !strings.EqualFold(reply, "y") && !strings.EqualFold(reply, "yes") {
		return failure.New(try, "not confirmed; nothing was written")
	}
	return nil
}

// Ask asks a question whose default reply is yes. The end of the input and Ctrl-C mean no.
func (a *App) Ask(ctx context.Context, terminal io.Reader, question string) bool {
	fmt.Fprint(a.Stderr, question+" [Y/n] ")
	reply, complete := readReply(ctx, terminal)
	return complete && (reply == "" || strings.EqualFold(reply, "y") || strings.EqualFold(reply, "yes"))
}

// ConfirmStart asks the operator at a terminal if the dry run of a rollout's start warns that the flag's percentage is in a rule.
func (a *App) ConfirmStart(
	cmd *cobra.Command, w *Writing, start func(context.Context, *hoistv1.WriteOptions) (*hoistv1.StartRolloutResponse, error),
) error {
	terminal := a.Terminal(cmd)
	if terminal == nil || w.DryRun {
		return nil
	}
	dryRun := *w
	dryRun.DryRun = true
	ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
	defer cancel()
	tried, _ := start(ctx, dryRun.options()) // the start reports the same error, or else has the warning
	for _, warning := range output.Warnings(tried.GetReceipt(), a.ScopedOptions()) {
		if warning.Code == phrase.CodeSplitInRule {
			a.Notef("warning: %s", warning.Text)
			w.ShownWarnings = append(w.ShownWarnings, warning.Text)
			return a.AskToContinue(cmd.Context(), terminal, "the same command with --controls")
		}
	}
	return nil
}

// confirmRemoval makes a dry run, and asks the operator if it warns that a flag may be in use. It reports whether it printed those
// warnings.
func confirmRemoval[T writeResponse](
	ctx context.Context, a *App, w *Writing, call func(context.Context, *hoistv1.WriteOptions) (T, error),
) (prompted bool, err error) {
	if w.terminal == nil || w.DryRun || w.Change != "" || w.EditChange != "" {
		return false, nil
	}
	dryRun := *w
	dryRun.DryRun = true
	trying, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	tried, err := call(trying, dryRun.options())
	warnings := output.Warnings(tried.GetReceipt(), a.ScopedOptions())
	if err != nil {
		if ctx.Err() != nil || trying.Err() == nil && !remote.IsTemporary(err) {
			return false, nil // the write reports the same error
		}
		text := phrase.UsageUnknown + ", because the check failed: " + failure.From(err).Message // the write may still succeed
		warnings = []output.ServerWarning{{Text: text, Code: phrase.CodeUsageUnknown}}
	}
	for _, warning := range warnings {
		if needsConfirmation(warning.Code) {
			a.Notef("warning: %s", warning.Text)
			prompted = true
		}
	}
	if !prompted {
		return false, nil
	}
	return true, a.AskToContinue(ctx, w.terminal, "the same command with --yes")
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
