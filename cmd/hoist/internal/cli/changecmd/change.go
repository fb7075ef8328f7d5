package changecmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const endingUnapproved = "ending a stop with a request that needs no approval"

// Change returns the "hoist change" command.
func Change(a *command.App) *cobra.Command {
	c := command.Noun(
		"change",
		"Manage change requests: writes that require approval",
		"  hoist flag enable new-checkout -e production --change \"Release the checkout\"\n"+
			"  hoist change list --open\n  hoist change approve ID\n  hoist change apply ID",
		[]string{"changes"},
		changeOpenCommand(a),
		changeEditCommand(a),
		changeListCommand(a),
		changeGetCommand(a),
		requestReviewCommand(a),
		transitionCommand(a, changeWorkflow, "comment", "Comment on a change request without a verdict; requires --comment",
			"commented on"),
		transitionCommand(a, changeWorkflow, "approve", "Approve the diff of a change request; its author cannot approve it", "approved"),
		transitionCommand(a, changeWorkflow, "request-changes", "Return a change request to its author; requires --comment", "sent back"),
		transitionCommand(a, changeWorkflow, "reject", "Reject a change request; requires --comment", "rejected"),
		command.Confirming(transitionCommand(a, changeWorkflow, "apply", "Apply an approved change request", "applied"), endingUnapproved),
		resumeCommand(a),
		command.Confirming(
			scheduleTransitionCommand(a, changeWorkflow, "Apply an approved change request at a given time"),
			endingUnapproved,
		),
		transitionCommand(a, changeWorkflow, "cancel", "Cancel a change request that has not been applied", "cancelled"),
	)
	for _, sub := range c.Commands() {
		if sub.Flags().Lookup("env") == nil {
			addEnvironmentCheck(a, sub)
		}
	}
	c.Long = `Flags in a protected environment (by default, production) cannot be edited directly. An edit waits in a change request until it has enough
approvals, and is then applied atomically. Every command that a policy can reject opens a change request with --change TITLE:

  hoist flag set query.timeout --value 60s -e production --change "shorter timeout"
  hoist change approve ID        run by an approver
  hoist change apply ID

With --auto-apply, the last approval applies the request. Otherwise its last approver is asked at a terminal whether to apply it.
With --start-at TIME, the approvers review the time too, and the last approval schedules the request.

A request is merged with later edits of other values. If both set the same value differently, apply fails, and the request must be edited.`
	return c
}

// changeOpenCommand opens a change request with what "hoist apply" would write.
func changeOpenCommand(a *command.App) *cobra.Command {
	var title string
	c := applyAsChangeRequest(a, &cobra.Command{
		Use:         "open -f DIR|FILE --title TITLE",
		Annotations: command.Subject("DIR|FILE", "file"),
		Short:       "Open a change request from flag files",
		Long:        `Open a change request with what "hoist apply" would write. To open one for a single flag, use the flag's own command with --change TITLE.`,
		Example:     "  hoist change open -f examples/shop -e production --title \"new checkout\"",
		Args:        command.Takes(),
	}, func(w *command.Writing, _ []string) { w.Change = title })
	c.Flags().StringVar(&title, "title", "", "short description of the change")
	return command.Required(c, "title")
}

func changeEditCommand(a *command.App) *cobra.Command {
	return applyAsChangeRequest(a, &cobra.Command{
		Use:   "edit ID -f DIR|FILE",
		Short: "Replace the content of an open change request and reset its approvals",
		Long: `Replace the content of an open change request with what "hoist apply" would write now. Existing approvals are discarded, because they were for
a different diff. To add a write to a single flag, use the flag's own command with --edit-change ID.`,
		Example: "  hoist change edit 0192f000-0000-7000-8000-000000000001 -f examples/shop -e production",
		Args:    command.Takes("ID"),
	}, func(w *command.Writing, args []string) { w.EditChange = args[0] })
}

// applyAsChangeRequest makes c an apply whose write goes into a change request. selectRequest sets either the title of a new request or the
// ID of an open one.
func applyAsChangeRequest(a *command.App, c *cobra.Command, selectRequest func(w *command.Writing, args []string)) *cobra.Command {
	var src flagfiles.Source
	var options applyOptions
	var w *command.Writing
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := options.check(cmd); err != nil {
			return err
		}
		selectRequest(w, args)
		n, l, err := connectAndLoad(cmd.Context(), a, &src, w)
		if err != nil {
			return err
		}
		response, err := sendManifest(cmd.Context(), a, n, w, options.request(a, l))
		if err != nil {
			return err
		}
		l.PrintFindingsOfChanges(a, response.GetChanges())
		showApplyWarnings(a, response.GetWarnings())
		return cmp.Or(a.Report(cmd.Context(), n, w, response, flagfiles.Applied(response)), flagfiles.WithheldError(response.GetWarnings()))
	}
	src.AddFlags(c)
	options.addFlags(c)
	c, w = a.Changing(command.Confirming(command.KeepingPlans(c), endingUnapproved), fsm.OpenChange{})
	return command.Required(c, "file")
}

// changeListCommand ignores the default environment, unlike the flag commands: without -e it lists the requests of all environments.
func changeListCommand(a *command.App) *cobra.Command {
	var open bool
	var status string
	c := &cobra.Command{
		Use: "list", Annotations: command.Subject("ENV", "env"), Aliases: []string{"ls"},
		Short:   "List the change requests of all environments, or of one with -e, newest first",
		Example: "  hoist change list --open\n  hoist change list -e production --status APPLIED",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			n, err := a.Connect()
			if err != nil {
				return err
			}
			environment := ""
			if cmd.Flags().Changed("env") {
				environment = n.Environment
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			all, err := n.Changes.List(ctx, &hoistv1.ListChangesRequest{Environment: environment, Status: status, Open: open})
			if err != nil {
				return err
			}
			v := output.View{
				Message: all,
				Header:  []string{"ID", "STATUS", "APPROVALS", "ENV", "AUTHOR", "TITLE", "KIND", "CREATED"},
				Wide:    2,
			}
			titleCounts := map[string]int{}
			for _, c := range all.GetChanges() {
				titleCounts[c.GetTitle()]++
			}
			for _, c := range all.GetChanges() {
				if blockers := c.GetBlockers(); len(blockers) > 0 && a.Output != "json" && a.Output != "yaml" {
					a.Notef("%s cannot be applied: %s", c.GetId(), blockerText(blockers[0]))
				} else if c.GetNotice() != "" && a.Output != "json" && a.Output != "yaml" {
					a.Notef("%s: %s", c.GetId(), c.GetNotice())
				}
				title := c.GetTitle()
				if a.ShowsPages() && titleCounts[title] > 1 && c.GetNotes() != "" { // a pipeline's requests differ only in their comments
					title += fmt.Sprintf(" (%.40s)", c.GetNotes())
				}
				v.Names = append(v.Names, c.GetId())
				v.Rows = append(v.Rows, []string{
					c.GetId(), statusText(c), fmt.Sprintf("%d/%d", countApprovals(c.GetApprovals()), c.GetRequiredApprovals()),
					c.GetEnvironment(), output.ActorName(c.GetAuthor()), title, c.GetKind(), output.Time(c.GetCreatedAt()),
				})
			}
			addStartColumn(&v, all.GetChanges(), output.IsTerminal(a.Stdout))
			if open && a.ShowsTable() {
				defer noteOpenPromotions(ctx, a, n, environment)
			}
			return a.ShowList(v, "No change requests found.")
		},
	}
	c.Flags().BoolVar(&open, "open", false, "only requests that can still be applied")
	c.Flags().StringVar(&status, "status", "", "only requests with this status, such as PENDING or APPROVED")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// noteOpenPromotions counts the open promotions among the newest, because they wait for approvers too. It is only a hint, so it prints
// nothing if they cannot be read. environment may be empty.
func noteOpenPromotions(ctx context.Context, a *command.App, n *remote.Node, environment string) {
	newest, err := n.Promotes.List(ctx, &hoistv1.ListPromotionsRequest{TargetEnvironment: environment, PageSize: 100})
	open := slices.DeleteFunc(newest.GetPromotions(), func(p *hoistv1.Promotion) bool { return !fsm.ChangeStatus(p.GetStatus()).Open() })
	if err == nil && len(open) > 0 {
		a.Notef("note: this list omits %s; to list them: hoist promotion list%s",
			english.Plural(len(open), "open promotion", ""), a.Target.Options)
	}
}

// addStartColumn adds the start times. At a terminal they precede the titles, if any request has a start time. Otherwise they are the last
// column of the wide format, because scripts rely on the columns in a pipe.
func addStartColumn(v *output.View, changes []*hoistv1.Change, isTerminal bool) {
	hasStart := func(c *hoistv1.Change) bool { return c.GetScheduledAt() != nil || c.GetStartAt() != nil }
	column := slices.Index(v.Header, "TITLE")
	if !isTerminal || !slices.ContainsFunc(changes, hasStart) {
		column = len(v.Header)
		v.Wide++
	}
	v.Header = slices.Insert(v.Header, column, "START")
	for i, c := range changes {
		v.Rows[i] = slices.Insert(v.Rows[i], column, output.Time(cmp.Or(c.GetScheduledAt(), c.GetStartAt())))
	}
}

// statusText returns the status of a request, and marks one that is held, lacks only an operator, cannot run at its time, or does less
// than was planned. It is one word, so that columns stay in place.
func statusText(c *hoistv1.Change) string {
	if c.GetHold() != nil {
		return c.GetStatus() + "(held)"
	}
	if c.GetNeedsOperator() && countApprovals(c.GetApprovals()) >= int(c.GetRequiredApprovals()) {
		return c.GetStatus() + "(needs-operator)"
	}
	if c.GetStatus() == string(fsm.ChangeScheduled) && len(c.GetBlockers()) > 0 {
		return c.GetStatus() + "(blocked)"
	}
	if c.GetNotice() != "" {
		return c.GetStatus() + "(weakened)"
	}
	return c.GetStatus()
}

func requestReviewCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var reviewers []string
	c := &cobra.Command{
		Use:   "request-review ID --reviewer NAME",
		Short: "Request the review of a change request or promotion from users or approver groups",
		Long: `Request a review. The reviewers replace those requested earlier, and are notified in the web UI and by the event change.review_requested.
The policy alone decides whose approval counts.`,
		Example: "  hoist change request-review 0192f000-0000-7000-8000-000000000001 --reviewer bob --reviewer release-managers",
		Args:    command.Takes("ID"),
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		r := &hoistv1.MoveChangeRequest{Id: args[0], Move: string(fsm.ChangeActionRequestReview), Reviewers: reviewers, Comment: w.Comment}
		return transitionChange(ctx, a, n, w, r, "sent to its reviewers")
	})
	c.Flags().StringArrayVar(&reviewers, "reviewer", nil, "user name, email address or approver group; repeatable")
	c, w = a.ChangingAnywhere(c, fsm.RequestReview{})
	return command.Required(c, "reviewer")
}

// showReviewers prints the requested reviewers of a change request or promotion, if there are any.
func showReviewers(a *command.App, reviewers []string) {
	if len(reviewers) > 0 {
		a.Print("review requested from %s\n", strings.Join(reviewers, ", "))
	}
}

func changeGetCommand(a *command.App) *cobra.Command {
	return reviewCommand(a, changeWorkflow, &cobra.Command{
		Use: "get ID", Short: "Show a change request with its diff, approvals, blockers, warnings and impact",
		Example: "  hoist change get 0192f000-0000-7000-8000-000000000001",
	})
}

func showChangeRequest(a *command.App, c *hoistv1.Change) {
	a.Print("%s  %s  %s\n", c.GetStatus(), c.GetEnvironment(), c.GetTitle())
	a.Print("opened by %s at %s, based on revision %d\n", output.ActorName(c.GetAuthor()),
		output.Time(c.GetCreatedAt()), c.GetBaseRevision())
	showTriggeringUsers(a, c.GetTriggeredBy())
	showNotes(a, c.GetNotes())
	for _, line := range commentLines("comment by ", c.GetEvents()) {
		a.Print("%s\n", line)
	}
	showReviewers(a, c.GetReviewers())
	showApprovals(a, c.GetApprovals(), c.GetRequiredApprovals())
	showMissingTeams(a, c.GetMissingTeams())
	showMissingOperator(a, c)
	if cause := resetCauseText(c.GetEvents()); cause != "" {
		a.Print("approvals %s\n", cause)
	}
	showHold(a, c)
	showStartTime(a, c)
	if id := c.GetRevertedPromotionId(); id != "" {
		a.Print("rolls back promotion %s\n", id)
	}
	showChangeGuard(a, c.GetGuard())
	showBlockers(a, c.GetBlockers())
	showNotice(a, c.GetNotice())
	if c.GetCause() != "" {
		a.Print("cause: %s\n", c.GetCause())
	}
	showItems(a, c.GetItems())
	showAllowedActions(a, "change", c.GetId(), c.GetAllowed())
}

// showBlockers prints why a change request or a promotion cannot be applied.
func showBlockers(a *command.App, blockers []*hoistv1.ChangeBlocker) {
	for _, b := range blockers {
		a.Print("cannot be applied: %s\n", blockerText(b))
	}
}

// showNotice prints why a change request or a promotion does less than was planned.
func showNotice(a *command.App, notice string) {
	if notice != "" {
		a.Print("weakened: %s\n", notice)
	}
}

func blockerText(b *hoistv1.ChangeBlocker) string {
	return output.WithLocalTimes(b.GetMessage(), b.GetDetail().GetTimes())
}

// showApprovals prints who approved a change request or promotion, and how many approvals it requires.
func showApprovals(a *command.App, list []*hoistv1.ChangeApproval, required int32) {
	names := make([]string, 0, len(list))
	for _, c := range list {
		name := output.ActorName(c.GetBy())
		if c.GetLapsed() {
			name += " (no longer counts)"
		}
		names = append(names, strings.TrimSpace(name+" "+c.GetComment()))
	}
	a.Print("%d of %d approvals", countApprovals(list), required)
	if len(names) > 0 {
		a.Print(": %s", strings.Join(names, "; "))
	}
	fmt.Fprintln(a.Stdout)
}

// showMissingTeams prints the teams whose approval a change request or promotion needs besides the required number.
func showMissingTeams(a *command.App, teams []string) {
	if len(teams) > 0 {
		a.Print("teams that must still approve: %s\n", strings.Join(teams, ", "))
	}
}

func showMissingOperator(a *command.App, c *hoistv1.Change) {
	if c.GetNeedsOperator() {
		a.Print("an operator must approve or apply the unkill\n")
	}
}

// commentLines returns the comments that were added without a verdict, oldest first.
func commentLines(label string, events []*hoistv1.ChangeEvent) (lines []string) {
	for _, e := range events {
		if isComment(e) {
			prefix := label + output.ActorName(e.GetActor()) + ": "
			for line := range strings.Lines(strings.TrimSpace(e.GetComment())) {
				lines, prefix = append(lines, prefix+strings.Join(strings.Fields(line), " ")), "  | "
			}
		}
	}
	return lines
}

// showHold prints why a request or promotion is held, if it is.
func showHold(a *command.App, m reviewMessage) {
	if m.GetHold() != nil {
		a.Print("%s\n", holdText(m))
	}
}

// holdText returns "" if the request is not held.
func holdText(m reviewMessage) string {
	if m.GetHold() == nil {
		return ""
	}
	var environment string
	switch m := m.(type) {
	case *hoistv1.Change:
		environment = m.GetEnvironment()
	case *hoistv1.Promotion:
		environment = m.GetTargetEnvironment()
	}
	resume := "hoist flag schedule resume " + m.GetId() + " -e " + environment
	if m.GetRequiredApprovals() > 0 {
		resume += " --change TITLE"
	}
	return fmt.Sprintf("held, because %s; to resume it: %s", m.GetHold().GetReason(), resume)
}

func isComment(e *hoistv1.ChangeEvent) bool { return e.GetMove() == string(fsm.ChangeActionComment) }

// resetCauseText words why a change request has lost its approvals, until it is approved or edited again.
func resetCauseText(events []*hoistv1.ChangeEvent) string {
	isRemark := func(e *hoistv1.ChangeEvent) bool { return isComment(e) || e.GetMove() == "not-ready" }
	events = slices.DeleteFunc(slices.Clone(events), isRemark)
	if len(events) == 0 || events[len(events)-1].GetMove() != "reset-approvals" {
		return ""
	}
	e := events[len(events)-1]
	return fmt.Sprintf("reset at %s %s: %s", output.Time(e.GetAt()), output.ByActor(e.GetActor()), e.GetComment())
}

// countApprovals returns the number of approvals that still count.
func countApprovals(list []*hoistv1.ChangeApproval) (n int) {
	for _, c := range list {
		if !c.GetLapsed() {
			n++
		}
	}
	return n
}

var itemSigns = map[string]string{"added": "+", "modified": "~", "removed": "-"}

var itemStyles = map[string]output.Style{"added": output.Good, "modified": output.Warning, "removed": output.Bad}

// showItems prints a human-readable diff: one line per item, followed by its changes if there are several.
//
//	~ flag checkout: enabled false → true
//	- flag old-banner
func showItems(a *command.App, items []*hoistv1.ChangedItem) {
	a.ShowPage(func(p *output.Page) { addItems(p, items) })
}

func addItems(p *output.Page, items []*hoistv1.ChangedItem) {
	if len(items) > output.MaxItems {
		items = sortItems(items)
	}
	for i, item := range items {
		if i == output.MaxItems {
			p.Item(output.Plain.Of("  … "), output.Plain.Of(fmt.Sprintf("and %d more; -o json shows all", len(items)-output.MaxItems)))
			return
		}
		sign := itemStyles[item.GetChange()].Of("  " + itemSigns[item.GetChange()] + " ")
		name, lines := item.GetKind()+" "+item.GetKey(), []string(nil)
		for _, line := range item.GetLines() {
			lines = append(lines, output.WithLocalTimes(line, item.GetTimes()))
		}
		switch {
		case item.GetChange() == "removed":
			lines = nil
		case len(lines) == 1:
			name, lines = name+": "+lines[0], nil
		}
		p.Item(sign, output.Plain.Of(name))
		for _, line := range lines {
			p.Item(output.Plain.Of("      "), output.Plain.Of(line))
		}
		addLastWrites(p, item)
	}
}

// addLastWrites adds which environment changed the item of a promotion last, and what the promotion undoes or keeps in the target.
func addLastWrites(p *output.Page, item *hoistv1.ChangedItem) {
	indent, last, undone := output.Plain.Of("      "), item.GetLastWrite(), item.GetUndoneWrite()
	if item.GetChange() == "modified" && last.GetEnvironment() != undone.GetEnvironment() {
		p.Item(indent, output.Plain.Of("changed last "+describeItemWrite(last)))
	}
	if undone != nil {
		p.Item(indent, output.Attention.Style.Of(describeUndoneWrite(undone)))
	}
	if item.GetKept() != "" {
		p.Item(indent, output.Plain.Of("in a promotion, "+item.GetKept()))
	}
}

func describeItemWrite(w *hoistv1.ItemWrite) string {
	return fmt.Sprintf("in %s %s at %s", w.GetEnvironment(), output.ByActor(w.GetBy()), output.Time(w.GetAt()))
}

func describeUndoneWrite(w *hoistv1.ItemWrite) string {
	text := "undoes a newer edit " + describeItemWrite(w)
	if w.GetRollback() {
		text = "undoes a rollback " + describeItemWrite(w)
	}
	if w.GetReason() != "" {
		text += fmt.Sprintf(" (%.300q)", w.GetReason())
	}
	return text
}

// showAllowedActions prints the subcommands that are valid in the current state. Only "get" calls it, because a write names one next step.
func showAllowedActions(a *command.App, noun, id string, actions []string) {
	if len(actions) > 0 {
		a.Notef("next: %s (hoist %s … %s)", strings.Join(actions, ", "), noun, id)
	}
}

// changeWorkflow adapts change requests to the shared commands in workflow.go.
var changeWorkflow = workflow{
	noun: "change",
	fetch: func(ctx context.Context, n *remote.Node, id string) (reviewSubject, *hoistv1.Position, error) {
		response, err := n.Changes.Get(ctx, &hoistv1.GetChangeRequest{Id: id})
		return changeSubject(response.GetChange()), response.GetPosition(), err
	},
	execute: func(ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, m transitionRequest) error {
		return transitionChange(ctx, a, n, w, &hoistv1.MoveChangeRequest{
			Id:          m.id,
			Move:        m.action,
			Comment:     w.Comment,
			DiffHash:    m.hash,
			ScheduledAt: m.at,
			Timezone:    m.zone,
		}, m.pastTense)
	},
}

func transitionChange(
	ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, r *hoistv1.MoveChangeRequest, pastTense string,
) error {
	response, err := command.Send(ctx, a, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MoveChangeResponse, error) {
		r.Write = o
		return n.Changes.Move(ctx, r)
	})
	if err != nil {
		return err
	}
	if r.GetMove() == string(fsm.ChangeActionApprove) && response.GetChange().GetStatus() == string(fsm.ChangeApplied) {
		pastTense += " and applied"
	}
	summary := fmt.Sprintf("change request %s %s: %s", r.GetId(), pastTense, statusText(response.GetChange()))
	if err := a.Report(ctx, n, w, response, summary); err != nil {
		return err
	}
	if a.Output != "table" {
		return nil
	}
	c := response.GetChange()
	showNotice(a, c.GetNotice())
	for _, item := range c.GetItems() {
		isAbort := item.GetVerb() == fsm.TransitionRollout{Action: model.RolloutActionAbort}.Verb()
		if item.GetKind() == string(model.ObjectRollout) && !isAbort && c.GetStatus() == string(fsm.ChangeApplied) && !w.Wait {
			a.Notef("to watch it: hoist rollout watch %s -e %s%s", item.GetKey(), c.GetEnvironment(), a.Target.Options)
		}
	}
	if r.GetMove() == string(fsm.ChangeActionApprove) {
		return concludeApproval(ctx, a, w, "change", changeSubject(c), func() error {
			apply := &hoistv1.MoveChangeRequest{Id: c.GetId(), Move: string(fsm.ChangeActionApply), DiffHash: c.GetDiffHash()}
			return transitionChange(ctx, a, n, w, apply, "applied")
		})
	}
	showMissingTeams(a, c.GetMissingTeams())
	showMissingOperator(a, c)
	showHold(a, c)
	if c.GetStartAt() != nil || c.GetAutoApply() {
		showStartTime(a, c)
	}
	showBlockers(a, c.GetBlockers())
	return nil
}
