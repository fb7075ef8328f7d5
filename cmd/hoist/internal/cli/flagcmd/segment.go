package flagcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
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

// segmentSetCommand replaces the whole segment. Only --if-revision and --members-only guard against a concurrent edit.
func segmentSetCommand(a *command.App) *cobra.Command {
	var file, name, by, excludeFrom string
	var include, exclude []string
	var membersOnly bool
	var keys keyFileOptions
	var w *command.Writing
	c := &cobra.Command{
		Use: "set KEY", Aliases: []string{"create", "put"}, Short: "Create or replace a segment",
		Long: "Create a segment, or replace it, including its name, exclusions and rules. Without -f, it keeps its owner and attribute.\n" +
			"A warning names what the segment loses. To change only members, use --members-only, add or remove.\n\n" + keyFileHelp,
		Example: `  hoist segment set beta-users --include user-7 --include user-8
  hoist segment set customers --keys-from customers.csv --column "Customer ID"
  hoist segment set customers --keys-from june.csv --members-only
  hoist segment set staff -f staff.yaml`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 && args[1] == "-" {
				return nil
			}
			return command.Takes("KEY")(cmd, args)
		},
	}
	f := c.Flags()
	f.StringVarP(&file, "file", "f", "", "complete definition, YAML or JSON; - reads standard input")
	f.StringVar(&name, "name", "", "display name")
	f.String("owner", "", "responsible team (default without -f: the current owner)")
	f.StringVar(&by, "by", "", "attribute that the key lists refer to (default without -f: the current one, or targetingKey)")
	f.BoolVar(&membersOnly, "members-only", false, "replace only the included keys of an existing segment")
	f.StringArrayVar(&include, "include", nil, "key to include; repeat for more")
	f.StringArrayVar(&exclude, "exclude", nil, "key to exclude; repeat for more")
	f.Var(keyFilePath{&excludeFrom}, "exclude-from", "like --keys-from, for keys to exclude")
	keys.addFlags(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if _, err := keys.keyArguments(cmd, args[1:]); err != nil {
			return err
		}
		if err := keys.check(cmd, keys.path != "" || excludeFrom != ""); err != nil {
			return err
		}
		for _, other := range []string{"file", "name", "owner", "by", "exclude", "exclude-from"} {
			if membersOnly && cmd.Flags().Changed(other) {
				return failure.Usage(cmd, "--members-only replaces only the included keys; remove it or --%s", other)
			}
		}
		literal := slices.Concat(include, exclude)
		if slices.Contains(literal, "-") {
			return failure.Usage(cmd, "--include and --exclude take one key; to read standard input, use --keys-from - or --exclude-from -")
		}
		if file == "-" && (keys.path == "-" || excludeFrom == "-") || keys.path == "-" && excludeFrom == "-" {
			return failure.Usage(cmd, "only one of -f, --keys-from and --exclude-from can read standard input")
		}
		warnOfKeyLists(a, literal)
		segment := &hoistv1.Segment{}
		if file != "" {
			if err := input.ReadDefinition(cmd, file, segment); err != nil {
				return err
			}
		}
		segment.Key = args[0]
		if cmd.Flags().Changed("name") {
			segment.Name = name
		}
		keepOwner, keepBy := file == "" && !cmd.Flags().Changed("owner"), file == "" && !cmd.Flags().Changed("by")
		if cmd.Flags().Changed("owner") {
			segment.Owner = cmd.Flag("owner").Value.String()
		}
		if cmd.Flags().Changed("by") {
			segment.By = by
		}
		var err error
		segment.Include, err = keys.read(cmd, a, append(segment.Include, include...), keys.path)
		if err != nil {
			return err
		}
		segment.Exclude, err = keys.read(cmd, a, append(segment.Exclude, exclude...), excludeFrom)
		if err != nil {
			return err
		}
		count := len(segment.GetInclude()) + len(segment.GetExclude())
		if count == 0 && file == "" {
			a.Notef("warning: the segment will be empty; to read keys from standard input, pass --keys-from -")
		}
		var stored *hoistv1.SegmentState // read once, because a retry must send the same request
		return writeKeys(cmd, a, w, args[0], "set", count,
			func(ctx context.Context, n *remote.Node, o *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error) {
				if stored == nil && (keepOwner || keepBy) {
					if stored, err = storedSegment(ctx, n, segment.GetKey(), membersOnly); err != nil {
						return nil, err
					}
				}
				if keepOwner {
					segment.Owner = stored.GetSegment().GetOwner()
				}
				if keepBy {
					segment.By = stored.GetSegment().GetBy()
				}
				if membersOnly {
					stored.Segment.Include, segment = segment.GetInclude(), stored.GetSegment()
					o.ExpectedRevision = cmp.Or(o.ExpectedRevision, &stored.Revision)
				}
				return n.Segments.Put(ctx, &hoistv1.PutSegmentRequest{Environment: n.Environment, Segment: segment, Write: o})
			})
	}
	c, w = a.Changing(c, fsm.PutSegment{})
	return c
}

// storedSegment returns a segment's current state. Unless whole is set, it omits the key lists, and is empty if the segment does not exist.
func storedSegment(ctx context.Context, n *remote.Node, key string, whole bool) (*hoistv1.SegmentState, error) {
	if whole {
		response, err := getSegment(ctx, n, key)
		return response.GetState(), err
	}
	all, err := listSegments(ctx, n, &hoistv1.ListSegmentsRequest{Environment: n.Environment, Query: key})
	if err != nil {
		return nil, err
	}
	for _, s := range all.GetSegments() {
		if s.GetState().GetSegment().GetKey() == key {
			return s.GetState(), nil
		}
	}
	return &hoistv1.SegmentState{}, nil
}

func writeSegment(ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, key, pastTense string,
	call func(context.Context, *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error)) error {
	return command.Write(ctx, a, n, w, fmt.Sprintf("segment %s in %s %s", key, n.Environment, pastTense), call)
}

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
		warnOfKeyLists(a, members)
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
	c, w = a.Changing(c, fsm.Restore{})
	return command.Required(c, "revision")
}
