package flagcmd

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/explain/serving"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Flag returns the "hoist flag" command, which includes schedules.
func Flag(a *command.App) *cobra.Command {
	return command.Noun("flag", "Create, edit, kill and inspect flags",
		"  hoist flag create new-checkout --default off --enabled\n  hoist flag target new-checkout on alice\n"+
			"  hoist flag set new-checkout --split on=10%", []string{"flags"},
		flagListCommand(a), flagGetCommand(a), flagCreateCommand(a), flagSetCommand(a),
		flagTargetCommand(a), ruleCommand(a), editCommand(a, "flag", "new-checkout", fsm.PutFlag{}),
		flagSwitchCommand(a, "enable", "Enable a flag: evaluate its rules", true),
		flagSwitchCommand(a, "disable", "Disable a flag: serve its off variant to all users", false),
		flagKillCommand(a), flagUnkillCommand(a), flagArchiveCommand(a), flagDeleteCommand(a),
		flagHistoryCommand(a), flagRestoreCommand(a), flagUndoCommand(a), flagUsageCommand(a), flagStaleCommand(a), flagRefsCommand(a),
		flagManifestCommand(a), scheduleCommand(a),
	)
}

// flagListCommand reads the flags in pages, so the list is not a snapshot of one revision. "hoist export" is.
func flagListCommand(a *command.App) *cobra.Command {
	var watch, killed bool
	request := &hoistv1.ListFlagsRequest{}
	c := &cobra.Command{
		Use:     "list [FILTER...]",
		Aliases: []string{"ls"},
		Short:   "List the flags of an environment",
		Long: `List the flags of an environment, sorted by key. A filter is key:PATTERN (* matches any characters, ? matches one), tag:TAG, owner:OWNER,
kind:flag or kind:config. A word without a colon is searched for in the key, name and description. A flag must match all filters.

SERVES sums up who gets each flag now. "hoist flag get" shows the exact rules.`,
		Example: "  hoist flag list\n  hoist flag list key:checkout.* tag:beta owner:payments\n  hoist flag list --tag checkout -o wide\n" +
			"  hoist flag list --watch -o json",
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, filter := range args {
				if err := addFilter(cmd, request, filter); err != nil {
					return err
				}
			}
			if kind := request.GetKind(); kind != "" && kind != "flag" && kind != "config" {
				return failure.Usage(cmd, "invalid kind %q: expected flag or config", kind)
			}
			if killed {
				request.Killed = &killed
			}
			if watch && !proto.Equal(request, &hoistv1.ListFlagsRequest{}) {
				return failure.Usage(cmd, "--watch shows every change of the environment and cannot be combined with filters")
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			request.Environment = n.Environment
			if watch {
				return watchFlags(cmd.Context(), a, n)
			}
			list, err := listFlags(cmd.Context(), a, n, request)
			if err != nil {
				return err
			}
			if len(args) == 1 && len(list.GetFlags()) == 0 && args[0] != n.Environment && isEnvironment(cmd.Context(), n, args[0]) {
				return &failure.Error{Code: failure.ExitUsage, Try: "hoist flag list -e " + args[0] + a.Target.Options,
					Message: output.Sprintf("no flag in %s matches %q, which is an environment", n.Environment, args[0])}
			}
			view := flagListView(cmd.Context(), a, n, list)
			if len(args) > 0 || request.GetQuery()+request.GetOwner()+request.GetKind() != "" || len(request.GetTags()) > 0 || killed {
				return a.ShowList(view, "No flags in %s match the filters.", n.Environment)
			}
			return a.ShowList(view, "No flags in %s. Create one with: hoist flag create KEY", n.Environment)
		},
	}
	f := c.Flags()
	f.StringVar(&request.Query, "query", "", "only flags with this text in key, name or description")
	f.StringArrayVar(&request.Tags, "tag", nil, "only flags with this tag; repeat for more")
	f.StringVar(&request.Owner, "owner", "", "only flags of this owner")
	f.StringVar(&request.Kind, "kind", "", "only this kind: flag or config")
	f.BoolVar(&killed, "killed", false, "only killed flags")
	f.BoolVar(&request.IncludeArchived, "archived", false, "include archived flags")
	f.BoolVarP(&watch, "watch", "w", false, "keep running, and print a line (or JSON object) for every change of the environment")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// isEnvironment reports whether the caller can see an environment with this key.
func isEnvironment(ctx context.Context, n *remote.Node, key string) bool {
	all, _ := n.Envs.List(ctx, &hoistv1.ListEnvironmentsRequest{}) // the suggestion is optional
	return slices.ContainsFunc(all.GetEnvironments(), func(e *hoistv1.Environment) bool { return e.GetKey() == key })
}

// addFilter parses one FILTER argument into the request.
func addFilter(cmd *cobra.Command, request *hoistv1.ListFlagsRequest, filter string) error {
	name, text, ok := strings.Cut(filter, ":")
	if !ok {
		name, text = "query", filter
	}
	single := map[string]*string{"query": &request.Query, "key": &request.KeyPattern, "owner": &request.Owner, "kind": &request.Kind}
	switch to := single[name]; {
	case name == "tag":
		request.Tags = append(request.Tags, text)
	case to == nil:
		return failure.Usage(cmd, "invalid filter %q: expected key:, tag:, owner: or kind:", filter)
	case *to != "" && name == "query":
		return failure.Usage(cmd, "only one text can be searched for; to search for a phrase, put it in quotes: %q", *to+" "+text)
	case *to != "":
		return failure.Usage(cmd, "duplicate filter for %s", name)
	default:
		*to = text
	}
	return nil
}

// listFlags fetches all pages.
func listFlags(ctx context.Context, a *command.App, n *remote.Node, request *hoistv1.ListFlagsRequest) (*hoistv1.ListFlagsResponse, error) {
	list := &hoistv1.ListFlagsResponse{}
	request.PageSize = 1000
	defer a.Progress("listing flags")()
	for {
		page, err := n.Flags.List(ctx, request)
		if err != nil {
			return nil, err
		}
		list.Flags = append(list.Flags, page.GetFlags()...)
		list.Position = page.GetPosition()
		request.PageToken = page.GetNextPageToken()
		if request.PageToken == "" {
			return list, nil
		}
	}
}

func flagsView(list *hoistv1.ListFlagsResponse) output.View {
	v := output.View{Message: list,
		Header: []string{"KEY", "TYPE", "STATE", "SERVES", "REVISION", "OWNER", "TAGS", "UPDATED", "OVERRIDES"}, Wide: 4}
	for _, s := range list.GetFlags() {
		f := s.GetFlag()
		v.Names = append(v.Names, f.GetKey())
		v.Rows = append(v.Rows, []string{f.GetKey(), typeText(f), s.GetStatus(), servesText(s), output.Revision(s.GetRevision()),
			f.GetOwner(), strings.Join(f.GetTags(), ","), output.Time(s.GetUpdatedAt()), overridesText(s)})
	}
	return v
}

// flagListView is flagsView with a mark on the flags that have a held plan. A terminal shows the last change including overrides, whereas
// scripts keep the time of the definition.
func flagListView(ctx context.Context, a *command.App, n *remote.Node, list *hoistv1.ListFlagsResponse) output.View {
	v := flagsView(list)
	if a.ShowsTable() {
		held, column := fetchFlagsWithHeldPlans(ctx, n), slices.Index(v.Header, "SERVES")
		for i, key := range v.Names {
			if held[key] {
				v.Rows[i][column] += " (plan held)"
			}
		}
	}
	if output.IsTerminal(a.Stdout) {
		column := slices.Index(v.Header, "UPDATED")
		v.Header[column] = "CHANGED"
		for i, s := range list.GetFlags() {
			v.Rows[i][column] = output.Time(cmp.Or(s.GetChangedAt(), s.GetUpdatedAt()))
		}
	}
	return v
}

// fetchFlagsWithHeldPlans returns no keys if the plans cannot be read, because the mark is optional.
func fetchFlagsWithHeldPlans(ctx context.Context, n *remote.Node) map[string]bool {
	list, _ := n.Schedules.List(ctx, &hoistv1.ListSchedulesRequest{Environment: n.Environment, Status: string(model.ScheduleHeld)})
	keys := map[string]bool{}
	for _, s := range list.GetSchedules() {
		keys[s.GetFlag()] = true
	}
	for _, w := range list.GetPlannedWrites() {
		for _, key := range w.GetFlags() {
			keys[key] = true
		}
	}
	return keys
}

func typeText(f *hoistv1.Flag) string {
	if f.GetKind() == "config" {
		return "config " + f.GetType()
	}
	return f.GetType()
}

// servesText returns the server's phrase for what a flag serves, with the day of a launch in the local time zone. For a killed flag
// it names the variant instead, because the server's phrase only repeats the state.
func servesText(s *hoistv1.FlagState) string {
	if s.GetStatus() == statusKilled {
		variant := s.GetFlag().GetOff()
		if defersEdit(s) {
			variant = killOf(s).GetServedVariant()
		}
		if variant == "" {
			return "The caller's default"
		}
		return variant + " for everyone"
	}
	if s.GetServesFrom() != nil {
		return serving.LaunchPhrase(s.GetServesFrom().AsTime().Local(), time.Now())
	}
	return s.GetServes()
}

// warnOfFailingWrites prints a warning for each write of a flag that is failing and still live.
func warnOfFailingWrites(ctx context.Context, a *command.App, n *remote.Node, key string) {
	guards, err := command.ListFailingWrites(ctx, n, n.Environment)
	if err != nil {
		a.Notef("note: the guards of the flag were not checked: %s", failure.From(err).Message)
	}
	for _, g := range guards {
		if slices.Contains(g.GetObjects(), itemnode.Flag(key)) {
			a.Notef("warning: a write of this flag is failing and still live; see hoist guard get %s%s", g.GetId(), a.Target.Options)
		}
	}
}

// overridesText lists the overrides of a flag, such as "kill, schedule/s4 (held)".
func overridesText(s *hoistv1.FlagState) string {
	var owners []string
	for _, x := range s.GetExposures() {
		text := x.GetOwner()
		if strings.HasPrefix(text, "schedule/") && x.GetReason() != "" {
			text += " (" + x.GetReason() + ")"
		} else if x.ServedVariant != nil {
			text += " (defers an edit)"
		}
		owners = append(owners, text)
	}
	return strings.Join(owners, ", ")
}

func flagGetCommand(a *command.App) *cobra.Command {
	var allEnvironments bool
	c := &cobra.Command{
		Use:     "get KEY",
		Short:   "Show a flag: its rules, upcoming changes, usage and last change",
		Long:    "Show a flag: its rules, upcoming changes, usage and last change. In a pipe it prints one row, unless you add -o wide.",
		Example: "  hoist flag get new-checkout\n  hoist flag get new-checkout -o wide | less\n  hoist flag get new-checkout -o yaml",
		Args:    command.Takes("KEY"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			if allEnvironments {
				return showFlagInAllEnvironments(ctx, a, n, args[0])
			}
			response, err := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: n.Environment, Key: args[0]})
			if err != nil {
				return err
			}
			if a.ShowsTable() {
				omitOwnEndDates(response.GetTimeline(), args[0])
				defer warnOfFailingWrites(ctx, a, n, args[0])
			}
			if a.ShowsPages() {
				return showFlagPage(ctx, a, n, response)
			}
			v := flagsView(&hoistv1.ListFlagsResponse{Flags: []*hoistv1.FlagState{response.GetState()}})
			v.Message = response
			v.Wide-- // show the owner, which is the first wide column
			if err := a.Show(v); err != nil {
				return err
			}
			if a.Output == "wide" { // the row stays first, for scripts
				a.Print("\n")
				return showFlagPage(ctx, a, n, response)
			}
			if overrides := overridesText(response.GetState()); overrides != "" && a.Output == "table" {
				a.Notef("overrides: %s", overrides)
			}
			showEndDates(a, response.GetState().GetFlag().GetUntil())
			if kill := killOf(response.GetState()); kill != nil && a.ShowsTable() {
				a.Notef("%s", describeKill(kill, time.Now()))
			}
			showUpcoming(a, response.GetTimeline())
			return nil
		}),
	}
	c.Flags().BoolVarP(&allEnvironments, "all-envs", "A", false, "show one row for each environment that has the flag")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}
