package changecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const archivingOrReleasing = "archiving a flag that may be in use, or " + command.EndingStop

// Promotion returns the "hoist promotion" command.
func Promotion(a *command.App) *cobra.Command {
	confirming := func(c *cobra.Command) *cobra.Command { return command.Confirming(c, archivingOrReleasing) }
	c := command.Noun("promotion", "Carry changes of flags from one environment to the next, with approval",
		"  hoist promotion create --from dev --to staging --validate\n  hoist promotion execute ID", []string{"promotions"},
		promotionCreateCommand(a), promotionDiffCommand(a), promotionListCommand(a), promotionGetCommand(a),
		confirming(transitionCommand(a, promotionWorkflow, "validate",
			"Validate a promotion and show its diff, without changing flags", "validated")),
		transitionCommand(a, promotionWorkflow, "approve", "Approve the diff of a promotion; its author cannot approve it", "approved"),
		transitionCommand(a, promotionWorkflow, "reject", "Reject a promotion; requires --comment", "rejected"),
		confirming(transitionCommand(a, promotionWorkflow, "execute", "Execute a promotion atomically", "executed")),
		confirming(scheduleTransitionCommand(a, promotionWorkflow, "Execute an approved promotion at a given time")),
		promotionRollbackCommand(a),
		transitionCommand(a, promotionWorkflow, "cancel", "Cancel a promotion that has not been executed", "cancelled"),
		promotionDriftCommand(a))
	c.Long = `A promotion carries what the source has changed in its flags and their segments to the next environment, which keeps its
own edits. It covers all flags, or those selected with --flag, --config or --pattern. It is created, validated, approved as the target's
policy requires, and executed atomically. A rollback restores the previous definitions.
From dev to production in five commands, one of them run by an approver:

  hoist env policy -e staging --approvals 0                             (once, as an admin: staging needs no approval)
  hoist promotion create --from dev --to staging --execute
  hoist promotion create --from staging --to production --validate      (shows the diff and the ID)
  hoist promotion approve ID                                            (an approver, with their own token)
  hoist promotion execute ID

To revert a promotion, run hoist promotion rollback ID.`
	return c
}

// promotionCreateCommand makes two calls with --execute: one creates and validates the promotion, and one executes it. If the second fails,
// "hoist promotion execute ID" resumes from there.
func promotionCreateCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	r := &hoistv1.CreatePromotionRequest{}
	var execute, keepSegments bool
	c := &cobra.Command{
		Use:         "create --from ENV --to ENV",
		Annotations: command.Subject("FROM", "from", "TO", "to"),
		Short:       "Create a promotion of all flags, or of selected ones",
		Long: `Carry what the source has changed since the last promotion to the next environment. The target keeps its own edits and flags.
By default another user must approve: use --validate, then "hoist promotion approve ID" and "hoist promotion execute ID".

With --flag, --config or --pattern, the promotion adds or updates only the selected flags and their segments. Otherwise it covers
everything, and archives the flags that the source has removed. If both environments have changed a value, the item is left out and
listed. So is a raise that the source does not serve, as when the flag is killed there. The rest is executed, with exit code 5. If you
have named the item, the promotion is invalid. --force makes an equal copy instead.

Without further options, the promotion is a draft. --validate also validates it and shows the diff. If the target requires no approval,
--execute also executes it, and --start-at schedules it. Otherwise the last approval schedules it for --start-at.

A segment with no version in common stays as it is in the target, unless --replace-segment names it.`,
		Example: "  hoist promotion create --from staging --to production --flag checkout --config query.timeout --validate\n" +
			"  hoist promotion create --from dev --to staging --flag checkout --execute\n" +
			"  hoist promotion create --from staging --to production --pattern \"query.*\" --notes \"verified in staging\"",
		Args: command.Takes(),
	}
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		r.PromotionType = "FULL"
		switch selected := len(r.FlagIds) + len(r.ConfigIds); {
		case selected > 0:
			r.PromotionType = "SELECTIVE"
		case len(r.KeyPatterns) > 0:
			r.PromotionType = "PATTERN"
		}
		if cmd.Flags().Changed("keep-segments") {
			r.KeepSegments, r.OverwriteSegments = keepSegments, !keepSegments
		}
		n, err := a.Connect()
		if err != nil {
			return err
		}
		r.Validate = r.Validate || execute || w.StartOption() != ""
		w.Quiet = true // an execution prints the same effect and warnings
		response, err := command.Send(cmd.Context(), a, w,
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.CreatePromotionResponse, error) {
				r.Write = o
				return n.Promotes.Create(ctx, r)
			})
		if err != nil {
			return err
		}
		w.Quiet = false
		if w.DryRun {
			if err := reportPromotionDryRun(cmd.Context(), a, n, w, r, response); err != nil || !execute {
				return err
			}
			return leftOutError(response.GetPromotion())
		}
		id := response.GetPromotion().GetId()
		// A promotion that is invalid or needs approvals is reported below, where showValidation or reportPendingApproval returns an error.
		if execute && response.GetPromotion().GetStatus() == "VALIDATED" && response.GetPromotion().GetRequiredApprovals() == 0 {
			showItemsInTable(a, response.GetPromotion().GetItems())
			showValidationWarnings(a, response.GetPromotion())
			return transitionPromotion(cmd.Context(), a, n, w,
				&hoistv1.MovePromotionRequest{Id: id, Move: "execute", Comment: w.Comment}, "executed")
		}
		a.NoteReceipt(w, response)
		if err := a.Report(cmd.Context(), n, w, response, "promotion "+id+" created: "+response.GetPromotion().GetStatus()); err != nil {
			return err
		}
		if err := showValidation(cmd.Context(), a, n, response.GetPromotion()); err != nil {
			return err
		}
		if response.GetPromotion().GetStatus() == "SCHEDULED" {
			return leftOutError(response.GetPromotion())
		}
		return reportPendingApproval(a, response.GetPromotion(), execute)
	}
	f := c.Flags()
	f.StringVar(&r.SourceEnvironment, "from", "", "source environment")
	f.StringVar(&r.TargetEnvironment, "to", "", "target environment")
	f.StringSliceVar(&r.FlagIds, "flag", nil, "only this flag (repeatable)")
	f.StringSliceVar(&r.ConfigIds, "config", nil, "only this config (repeatable)")
	f.StringSliceVar(&r.KeyPatterns, "pattern", nil, "only keys that match, such as query.* (repeatable)")
	f.BoolVar(&keepSegments, "keep-segments", true,
		"keep the target's own members; given explicitly, leave its segments as they are; =false copies the segments")
	f.BoolVar(&r.Force, "force", false, "make an equal copy, so that the target loses its own edits")
	f.StringSliceVar(&r.ReplaceSegments, "replace-segment", nil, "copy this segment with all its members (repeatable)")
	f.StringVar(&r.Notes, "notes", "", "notes for the approvers")
	f.BoolVar(&r.Validate, "validate", false, "also validate the promotion and show the diff")
	f.BoolVar(&execute, "execute", false, "also validate and execute the promotion, if it requires no approval")
	c, w = a.ChangingAnywhere(command.Confirming(command.KeepingPlans(c), archivingOrReleasing), fsm.OpenPromotion{})
	c.MarkFlagsMutuallyExclusive("execute", "start-at")
	return command.Required(command.Required(c, "from"), "to")
}

// reportPromotionDryRun prints the diff and the findings of a promotion that was not stored. It returns an error if it would be invalid.
func reportPromotionDryRun(
	ctx context.Context, a *command.App, n *remote.Node, w *command.Writing,
	r *hoistv1.CreatePromotionRequest, response *hoistv1.CreatePromotionResponse,
) error {
	a.NoteReceipt(w, response)
	description := "promotion from " + r.GetSourceEnvironment() + " to " + r.GetTargetEnvironment() + " created"
	if err := a.Report(ctx, n, w, response, description); err != nil {
		return err
	}
	p := response.GetPromotion()
	if a.Output == "table" {
		showForced(a, p)
		showItems(a, p.GetItems())
		showValidationFindings(a, p)
	}
	if r.GetValidate() && p.GetStatus() == "INVALID" {
		return &failure.Error{Code: failure.ExitConflict, Message: "the promotion would be invalid; see the findings"}
	}
	return nil
}

// reportPendingApproval reports that a promotion waits for approvals. With --execute it returns ExitPaused, so that a script does not
// mistake the wait for success.
func reportPendingApproval(a *command.App, p *hoistv1.Promotion, execute bool) error {
	if p.GetStatus() != "VALIDATED" || p.GetRequiredApprovals() == 0 {
		return nil
	}
	next := "an approver runs hoist promotion approve ID" + a.Target.Options
	if p.GetStartAt() != nil {
		next += " (the last approval schedules it)"
	}
	if execute {
		return &failure.Error{
			Code: failure.ExitPaused,
			Try:  "an approver runs: hoist promotion approve " + p.GetId() + a.Target.Options,
			Message: fmt.Sprintf("%s needs %s, so nothing was executed", p.GetTargetEnvironment(),
				english.Plural(int(p.GetRequiredApprovals()), "approval", "")),
		}
	}
	a.Notef("next: %s", next)
	return nil
}

func showItemsInTable(a *command.App, items []*hoistv1.ChangedItem) {
	if a.Output == "table" {
		showItems(a, items)
	}
}

// showValidation prints a promotion's diff, findings and impact in table output. It returns an error if the promotion is invalid.
func showValidation(ctx context.Context, a *command.App, n *remote.Node, p *hoistv1.Promotion) error {
	if p == nil {
		return nil
	}
	if a.Output == "table" {
		showForced(a, p)
		showItems(a, p.GetItems())
		showValidationFindings(a, p)
		if p.GetStatus() != "INVALID" {
			promotionSubject(p).showImpactInTable(ctx, a, n)
		}
		if slices.Contains(p.GetAllowed(), "execute") && p.GetStartAt() == nil {
			a.Notef("next: hoist promotion execute ID%s", a.Target.Options)
		}
	}
	if p.GetStatus() == "INVALID" {
		return &failure.Error{
			Code:    failure.ExitConflict,
			Message: "the promotion is invalid; see the findings",
			Try:     "fix the findings, then hoist promotion validate " + p.GetId(),
		}
	}
	return nil
}

func showForced(a *command.App, p *hoistv1.Promotion) {
	if p.GetForce() {
		a.Print("forced: %s gets an equal copy, and loses its own edits\n", p.GetTargetEnvironment())
	}
}

func showValidationFindings(a *command.App, p *hoistv1.Promotion) {
	for _, f := range p.GetValidation().GetFindings() {
		a.Print("  %s %s: %s\n", f.GetSeverity(), f.GetCode(), f.GetMessage())
	}
}

// showValidationWarnings prints the findings that create --execute would otherwise skip, because it has no review step.
func showValidationWarnings(a *command.App, p *hoistv1.Promotion) {
	for _, f := range p.GetValidation().GetFindings() {
		a.Notef("%s %s: %s", f.GetSeverity(), f.GetCode(), f.GetMessage())
	}
}

// promotionDiffCommand compares two environments as they are now. It creates no promotion.
func promotionDiffCommand(a *command.App) *cobra.Command {
	r := &hoistv1.ComparePromotionRequest{}
	c := &cobra.Command{
		Use: "diff --from ENV --to ENV", Annotations: command.Subject("FROM", "from", "TO", "to"),
		Short:   "Show how two environments differ, and what a promotion keeps; exit code 8 if there are differences",
		Example: "  hoist promotion diff --from staging --to production --pattern \"query.*\"", Args: command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			// scripts rely on the exit code, so it must not be stale
			r.Read = &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}
			response, err := n.Promotes.Compare(ctx, r)
			if err != nil {
				return err
			}
			if a.Output != "table" {
				if err := a.ShowMessage(response); err != nil {
					return err
				}
			} else {
				showItems(a, response.GetItems())
			}
			warnOfKills(ctx, a, n, r)
			if len(response.GetItems()) == 0 && response.GetUnchanged() == 0 {
				a.Notef("nothing was compared: no object in %s matches the kind and pattern", r.SourceEnvironment)
				return nil
			}
			a.Notef("%s, %d unchanged", english.Plural(len(response.GetItems()), "difference", ""), response.GetUnchanged())
			if len(response.GetItems()) > 0 {
				return &failure.Error{Code: failure.ExitDifferent}
			}
			return nil
		}),
	}
	f := c.Flags()
	f.StringVar(&r.SourceEnvironment, "from", "", "source environment")
	f.StringVar(&r.TargetEnvironment, "to", "", "target environment")
	f.StringVar(&r.Kind, "kind", "", "only this kind: flag, config or segment")
	f.StringVar(&r.KeyPattern, "pattern", "", "only keys that match this pattern")
	return command.Required(command.Required(a.Printing(a.Remote(c), "table", "json", "yaml"), "from"), "to")
}

// warnOfKills names the compared flags that do not serve their definition, because a promotion neither copies nor ends a kill.
func warnOfKills(ctx context.Context, a *command.App, n *remote.Node, r *hoistv1.ComparePromotionRequest) {
	if r.GetKind() != "" && r.GetKind() != "flag" {
		return
	}
	for _, environment := range []string{r.GetSourceEnvironment(), r.GetTargetEnvironment()} {
		killed, err := n.Flags.List(ctx, &hoistv1.ListFlagsRequest{
			Environment: environment, Killed: new(true), KeyPattern: r.GetKeyPattern(), PageSize: 20, Read: r.GetRead(),
		})
		if err != nil {
			a.Notef("warning: cannot check for killed flags in %s: %s", environment, failure.From(err).Message)
		}
		for _, state := range killed.GetFlags() {
			a.Notef("warning: flag %s is killed in %s; only its definition is compared", state.GetFlag().GetKey(), environment)
		}
		if killed.GetNextPageToken() != "" {
			a.Notef("warning: further flags are killed in %s", environment)
		}
	}
}

func promotionListCommand(a *command.App) *cobra.Command {
	r := &hoistv1.ListPromotionsRequest{PageSize: 100}
	var environment string
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List promotions, newest first",
		Example: "  hoist promotion list --to production --status VALIDATED", Args: command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			if environment != "" && r.GetTargetEnvironment() != "" && environment != r.GetTargetEnvironment() {
				return &failure.Error{Code: failure.ExitUsage, Message: "--env and --to name different environments",
					Try: "--from SOURCE --to TARGET"}
			}
			r.TargetEnvironment = cmp.Or(r.GetTargetEnvironment(), environment)
			all, err := n.Promotes.List(ctx, r)
			if err != nil {
				return err
			}
			if all.GetNextPageToken() != "" {
				a.Notef("showing the newest %d; use filters to narrow the list", len(all.GetPromotions()))
			}
			v := output.View{
				Message: all,
				Header:  []string{"ID", "STATUS", "APPROVALS", "FROM", "TO", "TYPE", "BY", "NOTES", "CREATED"},
				Wide:    2,
			}
			for _, p := range all.GetPromotions() {
				v.Names = append(v.Names, p.GetId())
				v.Rows = append(v.Rows, []string{
					p.GetId(), p.GetStatus(), fmt.Sprintf("%d/%d", countApprovals(p.GetApprovals()), p.GetRequiredApprovals()),
					p.GetSourceEnvironment(), p.GetTargetEnvironment(), p.GetPromotionType(), output.ActorName(p.GetCreatedBy()),
					p.GetNotes(), output.Time(p.GetCreatedAt()),
				})
			}
			return a.ShowList(v, "No promotions found.")
		}),
	}
	f := c.Flags()
	f.StringVar(&r.Status, "status", "", "only promotions with this status, such as VALIDATED or COMPLETED")
	f.StringVar(&r.SourceEnvironment, "from", "", "only from this environment")
	f.StringVar(&r.TargetEnvironment, "to", "", "only into this environment")
	f.StringVarP(&environment, "env", "e", "", "same as --to")
	f.StringVar(&r.CreatedBy, "by", "", "only promotions created by this user")
	f.StringVar(&r.Flag, "flag", "", "only promotions that select or change this flag or config")
	return a.Printing(a.Remote(c), output.ListFormats...)
}

func promotionGetCommand(a *command.App) *cobra.Command {
	return reviewCommand(a, promotionWorkflow, &cobra.Command{
		Use: "get ID", Short: "Show a promotion with its diff, findings, approvals, events, warnings and impact",
		Example: "  hoist promotion get 0192f000-0000-7000-8000-000000000001",
	})
}

// awaitsRollback reports whether the rollback of a promotion was requested and needs approval.
func awaitsRollback(p *hoistv1.Promotion) bool {
	return p.GetStatus() == "COMPLETED" && (len(p.GetRollbackRequests()) > 0 || p.GetRollbackChangeId() != "")
}

func showPromotion(a *command.App, p *hoistv1.Promotion) {
	stale := ""
	if p.GetStale() {
		stale = "  (stale: its source or target has changed since the validation; validate again)"
	}
	a.Print("%s  %s -> %s  %s%s\n", p.GetStatus(), p.GetSourceEnvironment(), p.GetTargetEnvironment(), p.GetPromotionType(), stale)
	showTriggeringUsers(a, p.GetTriggeredBy())
	showNotes(a, p.GetNotes())
	showReviewers(a, p.GetReviewers())
	showApprovals(a, p.GetApprovals(), p.GetRequiredApprovals())
	showMissingTeams(a, p.GetMissingTeams())
	showStartTime(a, p)
	if awaitsRollback(p) {
		a.Print("its rollback is not applied yet: the effect above is that of the rollback, and the diff below that of the promotion\n")
	}
	if id := p.GetRollbackChangeId(); id != "" {
		a.Print("the rollback is change request %s\n", id)
	}
	showChangeGuard(a, p.GetGuard())
	showBlockers(a, p.GetBlockers())
	showNotice(a, p.GetNotice())
	showHold(a, p)
	if p.GetCause() != "" {
		a.Print("cause: %s\n", p.GetCause())
	}
	showForced(a, p)
	showItems(a, p.GetItems())
	showValidationFindings(a, p)
	for _, e := range p.GetEvents() {
		a.Print("%s  %s %s -> %s\n", output.Time(e.GetAt()), e.GetMove(), output.ByActor(e.GetActor()), e.GetTo())
	}
	showAllowedActions(a, "promotion", p.GetId(), p.GetAllowed())
}

// promotionWorkflow adapts promotions to the shared commands in workflow.go.
var promotionWorkflow = workflow{
	noun: "promotion",
	fetch: func(ctx context.Context, n *remote.Node, id string) (reviewSubject, *hoistv1.Position, error) {
		response, err := n.Promotes.Get(ctx, &hoistv1.GetPromotionRequest{Id: id})
		return promotionSubject(response.GetPromotion()), response.GetPosition(), err
	},
	execute: func(ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, m transitionRequest) error {
		return transitionPromotion(ctx, a, n, w, &hoistv1.MovePromotionRequest{
			Id:          m.id,
			Move:        m.action,
			Comment:     w.Comment,
			DiffHash:    m.hash,
			ScheduledAt: m.at,
			Timezone:    m.zone,
		}, m.pastTense)
	},
}

// transitionPromotion performs one transition and reports it. If a rollback needs further approvers, the server only records the request
// and the promotion stays COMPLETED. That is returned as an error, so that it does not look like success.
func transitionPromotion(
	ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, r *hoistv1.MovePromotionRequest, pastTense string,
) error {
	response, err := command.Send(ctx, a, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MovePromotionResponse, error) {
		r.Write = o
		return n.Promotes.Move(ctx, r)
	})
	if err != nil {
		return err
	}
	p := response.GetPromotion()
	pending := r.GetMove() == "rollback" && p.GetStatus() == "COMPLETED" // further approvers must request it
	if pending {
		pastTense = "not rolled back yet"
	}
	description := fmt.Sprintf("promotion %s %s: %s", r.GetId(), pastTense, p.GetStatus())
	if err := a.Report(ctx, n, w, response, description); err != nil {
		return err
	}
	if r.GetMove() == "validate" {
		return cmp.Or(showValidation(ctx, a, n, p), reportPendingApproval(a, p, false))
	}
	if r.GetMove() == string(fsm.ChangeActionApprove) {
		return concludeApproval(ctx, a, w, "promotion", promotionSubject(p), func() error {
			execute := &hoistv1.MovePromotionRequest{Id: p.GetId(), Move: "execute", DiffHash: p.GetValidation().GetDiffHash()}
			return transitionPromotion(ctx, a, n, w, execute, "executed")
		})
	}
	if a.Output == "table" {
		showMissingTeams(a, p.GetMissingTeams())
		if p.GetStartAt() != nil {
			showStartTime(a, p)
		}
	}
	if id := p.GetRollbackChangeId() + a.Target.Options; pending && p.GetRollbackChangeId() != "" {
		return &failure.Error{
			Code:    failure.ExitPaused,
			Message: "the rollback was requested, and needs approval; nothing was rolled back yet",
			Try:     fmt.Sprintf("an approver runs: hoist change approve %s; then: hoist change apply %[1]s", id),
		}
	}
	if pending {
		return &failure.Error{
			Code:    failure.ExitPaused,
			Message: "the rollback was requested; other approvers of the target must request it too",
			Try:     "hoist promotion rollback " + r.GetId() + a.Target.Options + ", run by another user with the approver role",
		}
	}
	if r.GetMove() == "execute" || r.GetMove() == "schedule" {
		return leftOutError(p)
	}
	return nil
}

// leftOutError returns an error if a promotion leaves out a change of its source, so that a script does not take a part for the whole.
func leftOutError(p *hoistv1.Promotion) error {
	var leftOut []string
	for _, f := range p.GetValidation().GetFindings() {
		if fsm.LeavesOut(f.GetCode()) {
			leftOut = append(leftOut, f.GetMessage())
		}
	}
	if len(leftOut) == 0 {
		return nil
	}
	message := "only a part is promoted: " + leftOut[0]
	if len(leftOut) > 1 {
		message += "; further items are left out too"
	}
	return &failure.Error{Code: failure.ExitConflict, Message: message,
		Try: fmt.Sprintf("hoist promotion diff --from %s --to %s", p.GetSourceEnvironment(), p.GetTargetEnvironment())}
}

func promotionRollbackCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var force bool
	c := &cobra.Command{
		Use:   "rollback ID",
		Short: "Revert a promotion",
		Args:  command.Takes("ID"),
		Long: `Atomically restore the definitions from before a promotion, including splits, so that users get their earlier variants again. An operator can
roll back alone. In a protected environment that opens a review, and under --rollouts approval or templates it must move no user away from
an off variant. Otherwise the command opens a change request, which needs as many approvals as a promotion. Approvers review it with
"hoist change", or run the same command. If an item was edited after the promotion, the command lists it and changes nothing, unless --force
is set.`,
		Example: "  hoist promotion rollback 0192f000-0000-7000-8000-000000000001 --comment \"errors since 14:02\"",
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		return transitionPromotion(ctx, a, n, w,
			&hoistv1.MovePromotionRequest{Id: args[0], Move: "rollback", Comment: w.Comment, Force: force}, "rolled back")
	})
	c.Flags().BoolVar(&force, "force", false, "roll back even if items were edited after the promotion; those edits are lost")
	c, w = a.ChangingAnywhere(c, fsm.TransitionChange{})
	return command.Confirming(c, "removing a flag that is in use, ending another user's stop, or weakening a kill")
}

func promotionDriftCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "drift [ID]", Short: "Show manual edits made since the last promotion, or since the given one",
		Example: "  hoist promotion drift -e production", Args: command.Between(0, "ID"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			r := &hoistv1.DriftPromotionRequest{TargetEnvironment: n.Environment}
			if len(args) == 1 {
				r.Id = args[0]
			}
			response, err := n.Promotes.Drift(ctx, r)
			if err != nil {
				return err
			}
			if a.Output != "table" {
				return a.ShowMessage(response)
			}
			showItems(a, response.GetItems())
			a.Notef("%s of promotion %s changed since", english.Plural(len(response.GetItems()), "item", ""), response.GetId())
			return nil
		}),
	}
	return a.Printing(a.Scoped(c), "table", "json", "yaml")
}
