package changecmd

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// This file binds an approval to what the approver has read.

// approvalOptions holds the options of "change approve" and "promotion approve".
type approvalOptions struct {
	hash string
	yes  bool
}

func (o *approvalOptions) addFlags(c *cobra.Command) {
	c.Flags().
		StringVar(&o.hash, "hash", "", `approve only the diff and the effect for which "get" has printed this hash; a script needs it for an edited request`)
	c.Flags().BoolVarP(&o.yes, "yes", "y", false, "at a terminal, ask neither before approving nor whether to apply the request")
	command.KeepingPlans(c)
}

var hashPattern = regexp.MustCompile(`^[0-9a-f]{64}$`)

// approve shows a request and approves it. The approval carries the hash of what the approver has read, here or earlier, so the server
// rejects it if the request has changed since.
func (o *approvalOptions) approve(
	ctx context.Context, cmd *cobra.Command, a *command.App, n *remote.Node, w *command.Writing, kind workflow, m transitionRequest,
) error {
	get := fmt.Sprintf("hoist %s get %s%s", kind.noun, m.id, a.Target.Options)
	if cmd.Flags().Changed("hash") && !hashPattern.MatchString(o.hash) {
		return failure.Usage(cmd, "invalid --hash %.80q: expected the 64 characters that %s prints", o.hash, get)
	}
	r, _, err := kind.fetch(ctx, n, m.id)
	if err != nil {
		return err
	}
	w.EffectShown = a.Output == "table"
	if keeps, _ := cmd.Flags().GetBool("keep-plans"); keeps { // these warnings describe the request without that choice
		r.warnings = slices.DeleteFunc(r.warnings, func(warning output.ServerWarning) bool { return warning.Code == phrase.CodeHoldsPlans })
	}
	if w.EffectShown {
		impact, _ := r.fetchImpact(ctx, a, n, false) // it fails only if the impact is required
		a.ShowEffect(r.effect)
		showNotes(a, r.message.GetNotes())
		showItems(a, r.items)
		showChangeGuard(a, r.message.GetGuard())
		showImpact(a, impact)
	}
	mayAsk := w.EffectShown && !o.yes && o.hash == "" && !w.DryRun && slices.Contains(r.message.GetAllowed(), "approve")
	m.hash = o.hash
	if terminal := a.Terminal(cmd); terminal != nil && mayAsk {
		showStartTime(a, r.message)
		showBlockers(a, r.blockers)
		a.NoteWarnings(r.warnings) // otherwise the approval returns them
		w.ShownWarnings = output.WarningTexts(r.warnings)
		if err := a.AskToContinue(ctx, terminal, get); err != nil {
			return err
		}
		m.hash = r.diffHash
	} else if w.EffectShown { // the approval that applies a request returns only the warnings of that write
		decisions := slices.DeleteFunc(slices.Clone(r.warnings), func(warning output.ServerWarning) bool {
			return warning.Code != phrase.CodeKeepsPlans
		})
		a.NoteWarnings(decisions)
		w.ShownWarnings = output.WarningTexts(decisions)
	}
	// Without a hash, the server rejects the approval of an edited request.
	if !slices.ContainsFunc(r.message.GetEvents(), func(e *hoistv1.ChangeEvent) bool { return e.GetMove() == "edit" }) {
		m.hash = cmp.Or(m.hash, r.diffHash)
	}
	return kind.execute(ctx, a, n, w, m)
}

// awaitsApproval reports whether the request lacks an approval that can be given now.
func (r reviewSubject) awaitsApproval() bool {
	m := r.message
	return slices.Contains(m.GetAllowed(), "approve") &&
		(countApprovals(m.GetApprovals()) < int(m.GetRequiredApprovals()) || len(m.GetMissingTeams()) > 0 || needsOperator(m))
}

// actionCommand returns the command line of an action. noun is the command's group.
func (r reviewSubject) actionCommand(noun, action string) string {
	line := "hoist " + noun + " " + action + " " + r.id
	if action == "approve" && r.diffHash != "" {
		line += " --hash " + r.diffHash
	}
	return line
}
