// Package cli holds the commands that are clients of the API: one file per command or noun. None of them knows a way into a server that
// other clients do not have. A function such as flagListCommand makes one subcommand, and the one named after its noun, Flag, lists them.
//
// What all of them promise, beyond their help:
//
//   - A write happens once, however often it has to be sent (command.Send). When it returns, the server that was asked shows it; with
//     --wait every server does.
//   - A command that reads, edits and writes back, such as "flag set", fails if somebody else wrote in between.
//   - Data goes to standard output, everything else to standard error, so output can always be piped.
package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Flag is "hoist flag" with everything about single flags, schedules too.
func Flag(a *command.App) *cobra.Command {
	return command.Noun("flag", "Create, change, kill and look at flags", "  hoist flag list", []string{"flags"},
		flagListCommand(a), flagGetCommand(a), flagCreateCommand(a), flagSetCommand(a),
		flagSwitchCommand(a, "enable", "Enable a flag: serve it by its rules", true),
		flagSwitchCommand(a, "disable", "Disable a flag: serve its off variant to everybody", false),
		flagKillCommand(a), flagUnkillCommand(a), flagArchiveCommand(a), flagDeleteCommand(a),
		flagHistoryCommand(a), flagRestoreCommand(a), flagUndoCommand(a), flagStaleCommand(a), scheduleCommand(a),
	)
}

// flagListCommand reads the flags page after page. Some that change meanwhile may be newer than the rest, so the list is no snapshot of
// one revision; "hoist export" is.
func flagListCommand(a *command.App) *cobra.Command {
	var watch, killed bool
	request := &hoistv1.ListFlagsRequest{}
	c := &cobra.Command{
		Use: "list [FILTER...]", Aliases: []string{"ls"}, Short: "List the flags of an environment",
		Long: `List the flags of an environment, sorted by key. A filter is key:PATTERN (* any characters, ? one), tag:TAG, owner:OWNER,
kind:flag or kind:config; a word without a colon is looked for in key, name and description. All filters have to hold.`,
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
				return failure.Usage(cmd, "there is no kind %q; use flag or config", kind)
			}
			if killed {
				request.Killed = &killed
			}
			if watch && !proto.Equal(request, &hoistv1.ListFlagsRequest{}) {
				return failure.Usage(cmd, "--watch shows every change of the environment; leave the filters out")
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			request.Environment = n.Environment
			if watch {
				return watchFlags(cmd.Context(), a, n)
			}
			all, err := listFlags(cmd.Context(), a, n, request)
			if err != nil {
				return err
			}
			return a.Show(flagsView(all))
		},
	}
	f := c.Flags()
	f.StringVar(&request.Query, "query", "", "only flags with this text in key, name or description")
	f.StringArrayVar(&request.Tags, "tag", nil, "only flags with this tag; repeat for more")
	f.StringVar(&request.Owner, "owner", "", "only flags of this owner")
	f.StringVar(&request.Kind, "kind", "", "only this kind: flag or config")
	f.BoolVar(&killed, "killed", false, "only killed flags")
	f.BoolVar(&request.IncludeArchived, "archived", false, "archived flags too")
	f.BoolVarP(&watch, "watch", "w", false, "keep running, and print a line (or JSON object) for every change of the environment")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// addFilter reads one filter of the command line into the request.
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
		return failure.Usage(cmd, "%q is no filter; use key:, tag:, owner: or kind:", filter)
	case *to != "":
		return failure.Usage(cmd, "there are two filters for %s", name)
	default:
		*to = text
	}
	return nil
}

// listFlags walks all pages.
func listFlags(ctx context.Context, a *command.App, n *remote.Node, request *hoistv1.ListFlagsRequest) (*hoistv1.ListFlagsResponse, error) {
	all := &hoistv1.ListFlagsResponse{}
	request.PageSize = 1000
	for {
		page, err := n.Flags.List(ctx, request)
		if err != nil {
			return nil, err
		}
		all.Flags = append(all.Flags, page.GetFlags()...)
		all.Position = page.GetPosition()
		request.PageToken = page.GetNextPageToken()
		if request.PageToken == "" {
			return all, nil
		}
	}
}

func flagsView(all *hoistv1.ListFlagsResponse) output.View {
	v := output.View{Message: all, Header: []string{"KEY", "TYPE", "STATE", "SERVES", "REVISION", "OWNER", "TAGS", "UPDATED"}, Wide: 3}
	for _, s := range all.GetFlags() {
		f := s.GetFlag()
		v.Names = append(v.Names, f.GetKey())
		v.Rows = append(v.Rows, []string{f.GetKey(), typeText(f), stateText(s), servesText(s), output.Revision(s.GetRevision()),
			f.GetOwner(), strings.Join(f.GetTags(), ","), output.Time(s.GetUpdatedAt())})
	}
	return v
}

func typeText(f *hoistv1.Flag) string {
	if f.GetKind() == "config" {
		return "config " + f.GetType()
	}
	return f.GetType()
}

// stateText is the state in one word. The order matters: an archived or killed flag may be enabled all the same.
func stateText(s *hoistv1.FlagState) string {
	switch {
	case s.GetFlag().GetArchived():
		return "archived"
	case s.GetKilled():
		return "killed"
	case s.GetFlag().GetKind() == "config":
		return "on"
	case s.GetFlag().GetEnabled():
		return "on"
	}
	return "off"
}

// servesText sums up in one cell what most contexts get: what the flag declares, and which overrides may serve something else, such as
// "off + rollout/checkout-42".
func servesText(s *hoistv1.FlagState) string {
	text := declaredText(s)
	for _, x := range s.GetExposures() {
		if !s.GetKilled() {
			text += " + " + x.GetOwner()
		}
	}
	return text
}

// declaredText is what the flag itself declares, such as "2 rule(s), else on 10%, off 90%".
func declaredText(s *hoistv1.FlagState) string {
	f := s.GetFlag()
	if f.GetKind() == "config" {
		return output.Value(f.GetValue())
	}
	if s.GetKilled() || !f.GetEnabled() {
		return "off: " + orDefault(f.GetOff())
	}
	text := ""
	if count := len(f.GetRules()); count > 0 {
		text = fmt.Sprintf("%d rule(s), else ", count)
	}
	return text + serveText(f.GetDefault())
}

func orDefault(variant string) string {
	if variant == "" {
		return "(caller's default)"
	}
	return variant
}

func serveText(s *hoistv1.Serve) string {
	if s.GetSplit() == nil {
		return s.GetVariant()
	}
	var parts []string
	for _, w := range s.GetSplit().GetWeights() {
		parts = append(parts, fmt.Sprintf("%s %g%%", cmp.Or(w.GetVariant(), "next rule"), float64(w.GetWeight())/1000))
	}
	return strings.Join(parts, ", ")
}

func flagGetCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "get KEY", Short: "Show one flag", Example: "  hoist flag get new-checkout -o yaml", Args: command.Takes("KEY"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			got, err := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: n.Environment, Key: args[0]})
			if err != nil {
				return err
			}
			v := flagsView(&hoistv1.ListFlagsResponse{Flags: []*hoistv1.FlagState{got.GetState()}})
			v.Message = got
			return a.Show(v)
		}),
	}
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// flagHistoryCommand lists versions of the definition. A kill, and whatever overrides the flag for a time, makes no version; "hoist
// audit list --flag KEY" shows those too.
func flagHistoryCommand(a *command.App) *cobra.Command {
	var diff bool
	request := &hoistv1.HistoryRequest{}
	c := &cobra.Command{
		Use: "history KEY [FROM TO]", Short: "Show the versions of a flag, also of a deleted one, or how two differ",
		Long: `Show the versions of a flag or config, newest first, also of a deleted one. With --diff say how two of them differ: those of the revisions
FROM and TO, or the last two.`,
		Example: "  hoist flag history new-checkout\n  hoist flag history new-checkout -o json --limit 100\n  hoist flag history new-checkout --diff 12 15",
		Args:    command.Between(1, "KEY", "FROM", "TO"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !diff && len(args) > 1 || len(args) == 2 {
				return failure.Usage(cmd, "give both FROM and TO, together with --diff")
			}
			n, err := a.Connect()
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			request.Environment, request.Key = n.Environment, args[0]
			if diff {
				return showDifference(ctx, a, cmd, n, request, args[1:])
			}
			return showHistory(ctx, a, n.Flags.History, request, "flag")
		},
	}
	c.Flags().BoolVar(&diff, "diff", false, "say how two versions differ")
	historyFlags(c, request)
	return a.Printing(a.Scoped(c), "table", "json", "yaml")
}

func historyFlags(c *cobra.Command, request *hoistv1.HistoryRequest) {
	c.Flags().Int32Var(&request.Limit, "limit", 20, "at most this many versions, 1 to 1000")
	c.Flags().Uint64Var(&request.Before, "before", 0, "only versions before this revision")
}

// showHistory says what each version changed, the newest first; for programs it gives the definitions.
func showHistory(ctx context.Context, a *command.App, history historyCall, request *hoistv1.HistoryRequest, object string) error {
	most := int(request.GetLimit())
	if a.Output == "table" && most >= 0 && most < 1000 {
		request.Limit++ // the oldest version shown is compared with the one before it
	}
	got, err := history(ctx, request)
	if err != nil {
		return err
	}
	if a.Output != "table" {
		return showHistoryRecords(a, got)
	}
	// Each version is compared with the next in the list, and the first one ever with nothing.
	versions := append(got.GetVersions(), &hoistv1.Version{})
	v := output.View{Header: []string{"REVISION", "AT", "WHO", "WHAT", "CHANGES"}}
	for i, version := range versions[:min(most, len(versions)-1)] {
		lines, err := differences(object, versions[i+1], version)
		if err != nil {
			return err
		}
		for i, line := range lines {
			_, lines[i], _ = strings.Cut(line, ": ")
		}
		v.Rows = append(v.Rows, []string{output.Revision(version.GetRevision()), output.Time(version.GetAt()),
			actorText(version.GetActor()), version.GetVerb(), strings.Join(lines, "; ")})
	}
	return a.Show(v)
}

// showHistoryRecords prints what protojson would show as base64 as the JSON it is.
func showHistoryRecords(a *command.App, h *hoistv1.HistoryResponse) error {
	type row struct {
		Revision uint64          `json:"revision"`
		At       string          `json:"at"`
		Actor    string          `json:"actor"`
		Verb     string          `json:"verb"`
		Record   json.RawMessage `json:"record,omitempty"`
	}
	rows := []row{}
	for _, v := range h.GetVersions() {
		rows = append(rows, row{v.GetRevision(), v.GetAt().AsTime().Format("2006-01-02T15:04:05.000Z07:00"),
			actorText(v.GetActor()), v.GetVerb(), v.GetRecord()})
	}
	return a.ShowJSON(map[string]any{"versions": rows})
}

// actorText names whoever did something in full: the address of a person, or kind and id.
func actorText(actor *hoistv1.Actor) string {
	if who(actor) == "automatic" {
		return "automatic"
	}
	if actor.GetEmail() != "" {
		return actor.GetEmail()
	}
	if actor.GetId() != "" {
		return actor.GetKind() + ":" + actor.GetId()
	}
	return actor.GetKind()
}
