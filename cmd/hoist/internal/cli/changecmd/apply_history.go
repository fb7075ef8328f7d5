package changecmd

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/admission/freetext"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// commitPrefix precedes the commit ID in the comment of a write. A later run finds the ID in the audit log by it, so it must not change.
const commitPrefix = "commit "

// historyApply implements "hoist apply --history". Its progress is recorded only in the audit log, so any machine can resume it.
type historyApply struct {
	app      *command.App
	write    *command.Writing
	files    flagfiles.Source
	options  applyOptions
	withheld error // of the last applied commit; a later commit may correct the edit
	node     *remote.Node
	history  *flagfiles.History
}

func (h *historyApply) run(cmd *cobra.Command, since string) (err error) {
	for _, name := range []string{"comment", "change", "edit-change", "if-revision", "output"} {
		if cmd.Flags().Changed(name) {
			return failure.Usage(cmd, "--%s applies to a single write, but --history makes one write per commit", name)
		}
	}
	ctx := cmd.Context()
	h.node, err = h.app.Connect()
	if err != nil {
		return err
	}
	h.files.Environment = h.node.Environment
	h.history, err = flagfiles.OpenHistory(ctx, h.files)
	if err != nil {
		return err
	}
	defer h.history.Close() //nolint:errcheck // a leftover temporary folder is harmless
	if since == "" {
		if since, err = h.lastApplied(ctx); err != nil {
			return err
		}
	}
	commits, err := h.history.Since(ctx, since)
	if err != nil {
		return err
	}
	if len(commits) == 0 {
		h.app.Notef("%s has no new commit for %s", h.files.Path, h.node.Environment)
		return nil
	}
	// Validate the newest commit first: failing on it later would leave an old state in effect.
	if _, err := h.read(ctx, commits[len(commits)-1]); err != nil {
		return err
	}
	return h.applyAll(ctx, commits)
}

func (h *historyApply) applyAll(ctx context.Context, commits []flagfiles.Commit) error {
	for i, c := range commits {
		if h.write.DryRun {
			h.app.Print("would apply %s\n", commitReason(c))
			continue
		}
		l, err := h.read(ctx, c)
		invalid := err != nil
		if !invalid {
			err = h.apply(ctx, c, l)
			invalid = connect.CodeOf(err) == connect.CodeInvalidArgument
		}
		switch {
		case err == nil:
		case invalid && i < len(commits)-1 && ctx.Err() == nil:
			h.app.Notef("skipped commit %.12s: %s", c.ID, failure.From(err).Lines())
		default:
			h.app.Notef("stopped at commit %.12s with %d remaining; the next run resumes there", c.ID, len(commits)-i)
			return err
		}
	}
	return h.withheld
}

// correlation returns the correlation ID of the audit events that this folder's commits create.
func (h *historyApply) correlation() string {
	return fmt.Sprintf("git-%.6x", sha256.Sum256([]byte(h.history.Folder)))
}

// lastApplied returns the commit after which to resume, or "" to start from the first commit.
func (h *historyApply) lastApplied(ctx context.Context) (commit string, err error) {
	response, err := h.node.Audit.List(ctx, &hoistv1.ListAuditRequest{Newest: true,
		Read:   &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE},
		Filter: &hoistv1.AuditFilter{Environment: h.node.Environment, CorrelationId: h.correlation()}})
	if err != nil {
		return "", err
	}
	existing, err := flagfiles.Declared(ctx, h.app, h.node)
	if err != nil || len(existing.Flags) == 0 { // the events may belong to a deleted environment with the same name
		return "", err
	}
	for _, event := range response.GetRows() {
		if rest, ok := strings.CutPrefix(event.GetReason(), commitPrefix); ok {
			commit, _, _ = strings.Cut(rest, " ")
		}
	}
	if commit == "" {
		return "", failure.New("an empty environment, or --since with the commit that it currently matches",
			"%s already has flags, and --history would serve each of their old states again", h.node.Environment)
	}
	return commit, nil
}

func (h *historyApply) read(ctx context.Context, c flagfiles.Commit) (*flagfiles.Loaded, error) {
	l, err := h.history.Read(ctx, h.app, c)
	if err != nil || l.Findings.Errors() == 0 {
		return l, err
	}
	if flagfiles.PrintFindings(h.app, l.Findings); h.files.SkipInvalid {
		return l, nil
	}
	return nil, failure.New("commit a correction, or skip the errors with --skip-invalid",
		"%s in commit %.12s", english.Plural(l.Findings.Errors(), "error", ""), c.ID)
}

func (h *historyApply) apply(ctx context.Context, c flagfiles.Commit, l *flagfiles.Loaded) error {
	h.write.Comment, h.write.Conditional = commitReason(c), false // the previous commit's condition is outdated
	if err := h.files.InheritFrom(ctx, h.node, l.Content, h.write); err != nil {
		return err
	}
	request := h.options.request(h.app, l)
	response, err := command.Send(ctx, h.app, h.write, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ApplyResponse, error) {
		ctx, call := connect.NewClientContext(ctx)
		call.RequestHeader().Set("X-Correlation-Id", h.correlation())
		request.Environment, request.Write = h.node.Environment, o
		return flagfiles.Apply(ctx, h.node, request)
	})
	if client.Info(err).GetCode() == "ENV_PROTECTED" { // the usual hint, --change, works only for a single write
		rejection := failure.From(err)
		rejection.Try = "hoist env policy " + h.node.Environment + " --protected=false for this run, or --change TITLE instead of --history"
		return rejection
	}
	if err != nil {
		return err
	}
	showApplyWarnings(h.app, response.GetWarnings())
	h.withheld = flagfiles.WithheldError(response.GetWarnings())
	return h.app.Report(ctx, h.node, h.write, response,
		fmt.Sprintf("commit %.12s: %s in %s", c.ID, flagfiles.Applied(response), h.node.Environment))
}

// commitReason describes a commit in one printable line that fits the comment of a write.
func commitReason(c flagfiles.Commit) string {
	text, _ := freetext.Normalize(fmt.Sprintf(commitPrefix+"%.12s by %s on %s: %s", c.ID, c.Author, c.Date, c.Message), freetext.Comment)
	return text
}
