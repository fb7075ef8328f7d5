package flagcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/lint"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/wire"
)

// Segment returns the "hoist segment" command.
func Segment(a *command.App) *cobra.Command {
	return command.Noun(
		"segment",
		"Manage segments: reusable sets of users for flag rules",
		"  hoist segment create beta --include alice --include bob\n  hoist flag rule add new-checkout --if 'segment beta' --then on",
		[]string{"segments"},
		segmentListCommand(a),
		segmentGetCommand(a),
		segmentCreateCommand(a),
		segmentSetCommand(a),
		editCommand(a, "segment", "beta-users", fsm.PutSegment{}),
		segmentMembersCommand(a, "add", "Add users to a segment",
			func(r *hoistv1.EditMembersRequest, members []string) { r.Add = members }),
		segmentMembersCommand(a, "remove", "Remove users from a segment",
			func(r *hoistv1.EditMembersRequest, members []string) { r.Remove = members }),
		segmentDeleteCommand(a),
		segmentHistoryCommand(a),
		segmentRestoreCommand(a),
	)
}

func segmentListCommand(a *command.App) *cobra.Command {
	request := &hoistv1.ListSegmentsRequest{}
	c := &cobra.Command{
		Use: "list", Annotations: command.Subject("ENV", "env"),
		Aliases: []string{"ls"},
		Short:   "List the segments of an environment",
		Example: "  hoist segment list -o wide",
		Args:    command.Takes(),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			request.Environment = n.Environment
			all, err := listSegments(ctx, n, request)
			if err != nil {
				return err
			}
			v := output.View{
				Message: all,
				Header:  []string{"KEY", "INCLUDED", "EXCLUDED", "RULES", "REVISION", "USED BY", "UPDATED", "OWNER"},
				Wide:    3,
			}
			for _, s := range all.GetSegments() {
				segment := s.GetState().GetSegment()
				v.Names = append(v.Names, segment.GetKey())
				v.Rows = append(v.Rows, []string{segment.GetKey(), fmt.Sprint(s.GetIncluded()), fmt.Sprint(s.GetExcluded()),
					fmt.Sprint(len(segment.GetRules())),
					output.Revision(s.GetState().GetRevision()), fmt.Sprint(s.GetState().GetReferrers()),
					output.Time(s.GetState().GetUpdatedAt()),
					segment.GetOwner()})
			}
			return a.ShowList(v, "No segments found in %s.", n.Environment)
		}),
	}
	c.Flags().StringVar(&request.Query, "query", "", "only segments with this text in key, name or description")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

func listSegments(ctx context.Context, n *remote.Node, request *hoistv1.ListSegmentsRequest) (*hoistv1.ListSegmentsResponse, error) {
	all := &hoistv1.ListSegmentsResponse{}
	request.PageSize = 1000
	for {
		page, err := n.Segments.List(ctx, request)
		if err != nil {
			return nil, err
		}
		all.Segments = append(all.Segments, page.GetSegments()...)
		all.Position = page.GetPosition()
		request.PageToken = page.GetNextPageToken()
		if request.PageToken == "" {
			return all, nil
		}
	}
}

func segmentGetCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "get KEY",
		Short:   "Show a segment: its rules, its members and the flags that use it",
		Example: "  hoist segment get beta-users -o wide | less\n  hoist segment get beta-users\n  hoist segment get beta-users -o yaml",
		Args:    command.Takes("KEY"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			response, err := getSegment(ctx, n, args[0])
			if err != nil {
				return err
			}
			state, segment := response.GetState(), response.GetState().GetSegment()
			definition, err := wire.DecodeSegment(segment)
			if err != nil {
				return err
			}
			for _, finding := range lint.Segment(definition) {
				a.Notef("warning: %s", output.Problem(finding.Field, finding.Message))
			}
			if a.ShowsPages() {
				a.ShowPage(func(p *output.Page) { addSegment(p, n.Environment, state, definition) })
				return nil
			}
			if a.Output == "wide" { // the row stays first, for scripts
				defer a.ShowPage(func(p *output.Page) { addSegment(p, n.Environment, state, definition) })
				defer a.Print("\n")
			} else {
				defer showEndDates(a, definition.Until)
			}
			return a.Show(output.View{Message: response, Names: []string{segment.GetKey()},
				Header: []string{"KEY", "INCLUDED", "EXCLUDED", "RULES", "REVISION", "OWNER", "USED BY", "UPDATED"}, Wide: 2,
				Rows: [][]string{{segment.GetKey(), fmt.Sprint(len(segment.GetInclude())), fmt.Sprint(len(segment.GetExclude())),
					fmt.Sprint(len(segment.GetRules())), output.Revision(state.GetRevision()),
					segment.GetOwner(), fmt.Sprint(state.GetReferrers()), output.Time(state.GetUpdatedAt())}}})
		}),
	}
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

func getSegment(ctx context.Context, n *remote.Node, key string) (*hoistv1.GetSegmentResponse, error) {
	return n.Segments.Get(ctx, &hoistv1.GetSegmentRequest{Environment: n.Environment, Key: key})
}

func writeSegment(ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, key, pastTense string,
	call func(context.Context, *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error)) error {
	return command.Write(ctx, a, n, w, fmt.Sprintf("segment %s in %s %s", key, n.Environment, pastTense), call)
}

const holdingPlans = "holding the plans of a flag that loses its last user"

// segmentMembersCommand sends only the named members, so concurrent edits of other members do not conflict.
func segmentMembersCommand(a *command.App, verb, short string, name func(r *hoistv1.EditMembersRequest, members []string)) *cobra.Command {
	var keys keyFileOptions
	var w *command.Writing
	c := &cobra.Command{
		Use: verb + " KEY [MEMBER...]", Short: short,
		Long: short + ". Only its include list changes. The MEMBER - reads keys from standard input.\n\n" + keyFileHelp,
		Example: "  hoist segment " + verb + " beta-users user-7 user-8\n" +
			"  hoist segment " + verb + " beta-users --keys-from customers.csv --column email",
		Args: func(cmd *cobra.Command, args []string) error {
			// Standard input is never read implicitly: in a shell loop, an empty variable would consume the input of the loop.
			if len(args) == 0 || len(args) == 1 && !cmd.Flags().Changed("keys-from") {
				return failure.Usage(cmd,
					"KEY and at least one MEMBER are needed; use --keys-from FILE for a file, or - for standard input")
			}
			return nil
		},
	}
	keys.addFlags(c)
	if verb == "add" {
		addUntilOption(c)
		c.Example += "\n  hoist segment add beta-users acme-corp --until 14d"
	} else {
		command.Confirming(command.KeepingPlans(c), holdingPlans)
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		until, err := readUntilOption(a, cmd, w)
		if err != nil {
			return err
		}
		members, err := keys.keyArguments(cmd, args[1:])
		if err != nil {
			return err
		}
		if err := keys.check(cmd, keys.path != ""); err != nil {
			return err
		}
		if members, err = literalKeys(members, "separate the keys with spaces"); err != nil {
			return err
		}
		warnOfFileNames(a, members)
		if members, err = keys.read(cmd, a, members, keys.path); err != nil {
			return err
		}
		return writeKeys(cmd, a, w, args[0], "changed", len(members),
			func(ctx context.Context, n *remote.Node, o *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error) {
				r := &hoistv1.EditMembersRequest{Environment: n.Environment, Key: args[0], Until: until, Write: o}
				name(r, members)
				return n.Segments.EditMembers(ctx, r)
			})
	}
	c, w = a.Changing(c, fsm.EditMembers{})
	return c
}

func segmentDeleteCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:     "delete KEY",
		Aliases: []string{"rm"},
		Short:   "Delete a segment that nothing refers to",
		Example: "  hoist segment delete beta-users",
		Args:    command.Takes("KEY"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			remove := func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error) {
				return n.Segments.Delete(ctx, &hoistv1.DeleteSegmentRequest{Environment: n.Environment, Key: args[0], Write: o})
			}
			return writeSegment(ctx, a, n, w, args[0], "deleted", remove)
		}),
	}
	c, w = a.Changing(c, fsm.DeleteSegment{})
	return c
}

func segmentHistoryCommand(a *command.App) *cobra.Command {
	request := &hoistv1.HistoryRequest{}
	c := &cobra.Command{
		Use:     "history KEY",
		Short:   "List the recent versions of a segment, even a deleted one",
		Example: "  hoist segment history beta-users",
		Args:    command.Takes("KEY"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			request.Environment, request.Key = n.Environment, args[0]
			return showHistory(ctx, a, n, n.Segments.History, request, "segment")
		}),
	}
	addHistoryFlags(c, request)
	return a.Printing(a.Scoped(c), historyFormats...)
}

func segmentRestoreCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var revision uint64
	c := &cobra.Command{
		Use: "restore KEY", Short: "Restore an earlier version of a segment as a new version",
		Example: "  hoist segment restore beta-users --revision 42", Args: command.Takes("KEY"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			current, target, err := fetchRestoreVersions(ctx, n.Segments.History, n.Environment, "segment", args[0], revision)
			if err != nil {
				return err
			}
			if err := showRestoreDiff(a, current, target, "segment"); err != nil {
				return err
			}
			restore := func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error) {
				requireShownRevision(o, current)
				return n.Segments.Restore(ctx, &hoistv1.RestoreRequest{
					Environment: n.Environment,
					Key:         args[0],
					Revision:    revision,
					Write:       o,
				})
			}
			return writeSegment(ctx, a, n, w, args[0], "restored", restore)
		}),
	}
	c.Flags().Uint64Var(&revision, "revision", 0, "revision of the version to restore, as listed by history")
	c, w = a.Changing(command.Confirming(c, undoingStop), fsm.Restore{})
	return command.Required(c, "revision")
}
