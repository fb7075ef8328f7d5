package flagcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Route returns the "hoist route" command.
func Route(a *command.App) *cobra.Command {
	return command.Noun("route", "Manage routes: traffic splits that proxies apply according to a flag",
		"  hoist route status shop", []string{"routes"},
		routePutCommand(a, "create", "Create a route"),
		routePutCommand(a, "set", "Change the targets of a route, or create it"),
		routeListCommand(a), routeGetCommand(a), routeSetSplitCommand(a),
		routeStatusCommand(a), routeDeleteCommand(a))
}

// routePutCommand returns "hoist route create" or "hoist route set".
func routePutCommand(a *command.App, verb, short string) *cobra.Command {
	r := &hoistv1.Route{}
	var to string
	var matches []string
	var noMatches bool
	var w *command.Writing
	c := &cobra.Command{
		Use:   verb + " KEY",
		Short: short,
		Long: short + `.

Through a route, proxies send the users of each variant of a flag to a separate target. The weights come from the flag, so
rollouts, experiments and the kill switch all shift the traffic.

Each variant that the flag's default serves needs a target. Also list the off variant, whose target gets all traffic after a kill.

--match assigns a variant to requests with a given header or cookie, regardless of the weights. The first match wins. Matches are ignored while
the flag is killed or disabled. An existing route keeps its matches unless --match or --no-matches is given.`,
		Example: `  hoist route ` + verb + ` shop --flag checkout --user cookie:uid --to stable=shop-v1,canary=shop-v2
  hoist route ` + verb + ` shop --flag checkout --user X-User --to off=v1,on=v2 --match X-Canary=always:on --match cookie:beta=no:off`,
		Args: command.Takes("KEY"),
	}
	f := c.Flags()
	f.StringVar(&r.Flag, "flag", "", "flag that selects the target")
	f.StringVar(&r.User, "user", "", "source of a request's user key: a header such as X-User, or a cookie such as cookie:uid")
	f.StringVar(&to, "to", "", "target of each variant, by its name in the proxy: stable=shop-v1,canary=shop-v2")
	f.StringArrayVar(&matches, "match", nil, "HEADER=VALUE:VARIANT or cookie:NAME=VALUE:VARIANT; repeat for more")
	f.BoolVar(&noMatches, "no-matches", false, "remove the matches of an existing route")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if noMatches && len(matches) > 0 {
			return failure.Usage(cmd, "use only one of --match and --no-matches")
		}
		r.Key, r.Targets, r.Matches = args[0], nil, nil
		for _, match := range matches {
			on, rest, _ := strings.Cut(match, "=")
			value, variant, ok := strings.Cut(rest, ":")
			if !ok {
				return failure.Usage(cmd, "invalid --match %q: expected HEADER=VALUE:VARIANT, such as X-Canary=always:canary", match)
			}
			r.Matches = append(r.Matches, &hoistv1.RouteMatch{On: on, Value: value, Variant: variant})
		}
		for part := range strings.SplitSeq(to, ",") {
			variant, target, ok := strings.Cut(part, "=")
			if !ok {
				return failure.Usage(cmd, "invalid --to %q: expected VARIANT=TARGET", part)
			}
			r.Targets = append(r.Targets, &hoistv1.RouteTarget{Variant: strings.TrimSpace(variant), Target: strings.TrimSpace(target)})
		}
		n, err := a.Connect()
		if err != nil {
			return err
		}
		w.ForbidReplacing(cmd)
		if len(matches) == 0 && !noMatches {
			r.Matches, err = storedMatches(cmd.Context(), n, r.GetKey())
			if err != nil {
				return err
			}
		}
		return command.Write(cmd.Context(), a, n, w, "route "+r.GetKey()+" saved",
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.RouteReceipt, error) {
				return n.Routes.Put(ctx, &hoistv1.PutRouteRequest{Environment: n.Environment, Route: r, Write: o})
			})
	}
	c, w = a.Changing(command.Required(command.Required(command.Required(c, "to"), "user"), "flag"), fsm.PutRoute{})
	return c
}

// storedMatches returns the matches of a route, or none if the route does not exist.
func storedMatches(ctx context.Context, n *remote.Node, key string) ([]*hoistv1.RouteMatch, error) {
	response, err := n.Routes.Get(ctx, &hoistv1.GetRouteRequest{Environment: n.Environment, Key: key,
		Read: &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}})
	if connect.CodeOf(err) == connect.CodeNotFound {
		return nil, nil
	}
	return response.GetRoute().GetMatches(), err
}

// routeSetSplitCommand writes to the flag, because a route has no weights of its own. Approvals, freezes and rollouts therefore apply as
// for any flag edit.
func routeSetSplitCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:   "set-split KEY WEIGHTS",
		Short: "Set the weights of a route manually",
		Args:  command.Takes("KEY", "WEIGHTS"),
		Long: `Set the weights by variant or by target. They become the default of the route's flag, so they also apply to SDKs and to the flag's other routes.
As few users as possible are reassigned. Requests without a user keep their target until it has 0%.`,
		Example: "  hoist route set-split shop stable=90%,canary=10%\n  hoist route set-split shop shop-v2=100%",
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		weights, err := input.ParseWeights(args[1])
		if err != nil {
			return failure.Usage(c, "WEIGHTS: %s", err)
		}
		response, err := n.Routes.Get(ctx, &hoistv1.GetRouteRequest{Environment: n.Environment, Key: args[0]})
		if err != nil {
			return err
		}
		flag, err := readFlagForEdit(ctx, n, w, response.GetRoute().GetFlag())
		if err != nil {
			return err
		}
		for _, weight := range weights {
			weight.Variant, err = resolveVariant(response.GetRoute(), flag, weight.GetVariant())
			if err != nil {
				return failure.Usage(c, "WEIGHTS: %s", err)
			}
		}
		setWeights(flag, weights)
		if onlyVariant := soleVariant(flag.GetDefault().GetSplit()); onlyVariant != "" {
			flag.Default = &hoistv1.Serve{Variant: onlyVariant}
		}
		write := putFlagWith(flag, "changed for route "+args[0], true)
		write.singleVariant = true
		if err := writeFlag(ctx, a, n, w, flag.GetKey(), write); err != nil {
			return err
		}
		if a.Output == "table" && !w.DryRun && !w.GoesIntoRequest() {
			reportAnonymousTarget(ctx, a, n, args[0])
		}
		return nil
	})
	c, w = a.Changing(c, fsm.PutFlag{})
	return c
}

// reportAnonymousTarget prints where a route sends requests without a user after a write. A failure does not fail the write.
func reportAnonymousTarget(ctx context.Context, a *command.App, n *remote.Node, key string) {
	response, err := n.Routes.Get(ctx, &hoistv1.GetRouteRequest{Environment: n.Environment, Key: key,
		Read: &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}})
	if err != nil {
		a.Notef("note: cannot read the target of requests without a user: %s", failure.From(err).Message)
		return
	}
	printAnonymousTarget(a, response.GetRoute())
}

// printAnonymousTarget prints nothing for a route without a split.
func printAnonymousTarget(a *command.App, r *hoistv1.Route) {
	if r.GetAnonymousTarget() != "" {
		a.Print("requests without %s go to %s\n", r.GetUser(), r.GetAnonymousTarget())
	}
}

// soleVariant returns the variant that has 100% of a split, or "" if there is none or the split has settings to preserve. Serving that
// variant directly also covers requests without a user, and lets a rollout start from it.
func soleVariant(split *hoistv1.Split) string {
	served := slices.DeleteFunc(slices.Clone(split.GetWeights()), func(w *hoistv1.Weight) bool { return w.GetWeight() == 0 })
	if len(served) != 1 || model.Percent(served[0].GetWeight()) != model.All || split.GetBy()+split.GetHash()+split.GetMissing() != "" {
		return ""
	}
	return served[0].GetVariant()
}

// resolveVariant interprets name as a variant of the flag, or else as the target of exactly one variant.
func resolveVariant(r *hoistv1.Route, flag *hoistv1.Flag, name string) (string, error) {
	if slices.ContainsFunc(flag.GetVariants(), func(v *hoistv1.Variant) bool { return v.GetKey() == name }) {
		return name, nil
	}
	var variants, known []string
	for _, t := range r.GetTargets() {
		known = append(known, t.GetVariant()+"="+t.GetTarget())
		if t.GetTarget() == name {
			variants = append(variants, t.GetVariant())
		}
	}
	switch len(variants) {
	case 0:
		return "", fmt.Errorf("%q is neither a variant nor a target; the route has %s", name, strings.Join(known, ", "))
	case 1:
		return variants[0], nil
	}
	return "", fmt.Errorf("target %q serves the variants %s; specify the variants instead", name, strings.Join(variants, ", "))
}

func routeListCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List the routes of an environment",
		Args: command.Takes(), Example: "  hoist route list",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
			response, err := n.Routes.List(ctx, &hoistv1.ListRoutesRequest{Environment: n.Environment})
			if err != nil {
				return err
			}
			v := output.View{Message: response, Header: []string{"KEY", "FLAG", "DESIRED", "PROXIES", "USER"}}
			for _, r := range response.GetRoutes() {
				v.Names = append(v.Names, r.GetKey())
				v.Rows = append(v.Rows, []string{
					r.GetKey(), r.GetFlag(), routeWeightsText(r.GetWanted()), appliedProxiesText(r), r.GetUser(),
				})
			}
			return a.ShowList(v, "No routes found in %s.", n.Environment)
		}),
	}
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// appliedProxiesText counts the proxies that have applied the desired split.
func appliedProxiesText(r *hoistv1.Route) string {
	applied := 0
	for _, o := range r.GetOutputs() {
		if o.GetProblem() == "" {
			applied++
		}
	}
	return fmt.Sprintf("%d of %d in effect", applied, len(r.GetOutputs()))
}

func routeWeightsText(shares []*hoistv1.RouteShare) string {
	var all []string
	for _, s := range shares {
		all = append(all, s.GetTarget()+" "+sentence.PercentCell(s.GetPercent()))
	}
	return strings.Join(all, ", ")
}

func routeGetCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "get KEY", Aliases: []string{"show"}, Short: "Show the targets of a route",
		Args: command.Takes("KEY"), Example: "  hoist route get shop",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			response, err := n.Routes.Get(ctx, &hoistv1.GetRouteRequest{Environment: n.Environment, Key: args[0]})
			if err != nil {
				return err
			}
			r := response.GetRoute()
			v := output.View{Message: r, Header: []string{"VARIANT OF " + r.GetFlag(), "TARGET", "MATCHES"}}
			for _, t := range r.GetTargets() {
				var matches []string
				for _, m := range r.GetMatches() {
					if m.GetVariant() == t.GetVariant() {
						matches = append(matches, m.GetOn()+"="+m.GetValue())
					}
				}
				v.Rows = append(v.Rows, []string{t.GetVariant(), t.GetTarget(), strings.Join(matches, ", ")})
			}
			return a.Show(v)
		}),
	}
	return a.Printing(a.Scoped(c), "table", "json", "yaml")
}

// stickinessText returns the display name of a value of the API field keeps.
func stickinessText(keeps string) string {
	switch keeps {
	case model.KeepsUsers:
		return "users"
	case model.KeepsShare:
		return "none"
	}
	return cmp.Or(keeps, "unknown")
}

func routeStatusCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "status KEY", Short: "Show the desired split of a route and the split at each proxy",
		Args: command.Takes("KEY"), Example: "  hoist route status shop",
		Long: "Show the desired split of a route, the split that was read back from each proxy, and the reason for any difference.\n\n" +
			"STICKINESS is `users` if every user gets the same variant as in the SDKs, `sessions` if the proxy chooses a variant and remembers it,\n" +
			"and `none` if only the percentages match.",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			response, err := n.Routes.Get(ctx, &hoistv1.GetRouteRequest{Environment: n.Environment, Key: args[0]})
			if err != nil {
				return err
			}
			r := response.GetRoute()
			v := output.View{Message: r, Header: []string{"PROXY", "KIND", "STICKINESS", "APPLIED", "STATE"}}
			for _, o := range r.GetOutputs() {
				state := "in effect"
				if o.GetProblem() != "" {
					state = o.GetProblem()
				}
				if o.GetNote() != "" {
					state += " (" + o.GetNote() + ")"
				}
				v.Rows = append(v.Rows, []string{
					o.GetName(), o.GetKind(), stickinessText(o.GetKeeps()), routeWeightsText(o.GetApplied()), state,
				})
			}
			if a.Output == "table" {
				switch {
				case r.GetProblem() != "":
					a.Print("%s\n\n", r.GetProblem())
				default:
					a.Print("desired since revision %d: %s\n", r.GetWantedSince(), routeWeightsText(r.GetWanted()))
					printAnonymousTarget(a, r)
					a.Print("\n")
				}
				for _, warning := range r.GetWarnings() {
					a.Notef("warning: %s; %s: %s%s", warning.GetMessage(), warning.GetRemedy(), warning.GetCommand(), a.ScopedOptions())
				}
				if len(v.Rows) == 0 {
					a.Print(
						"no proxy has reported on this route; configure one through an edge: hoist edge --upstream URL --proxies-file FILE\n",
					)
					return nil
				}
			}
			return a.ShowList(v, "No proxy has reported this route.")
		}),
	}
	return a.Printing(a.Scoped(c), "table", "json", "yaml")
}

func routeDeleteCommand(a *command.App) *cobra.Command {
	var w *command.Writing
	var removed string
	c := &cobra.Command{
		Use: "delete KEY", Aliases: []string{"rm"}, Short: "Delete a route; its proxies keep their last split", Args: command.Takes("KEY"),
		Example: "  hoist route delete shop\n  hoist route delete shop --output-gone web-3",
	}
	c.Flags().StringVar(&removed, "output-gone", "", "keep the route, and forget this decommissioned proxy")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		description := "route " + args[0] + " deleted"
		if removed != "" {
			description = "route " + args[0] + " no longer waits for " + removed
		}
		return command.Write(ctx, a, n, w, description, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.RouteReceipt, error) {
			return n.Routes.Delete(ctx, &hoistv1.DeleteRouteRequest{Environment: n.Environment, Key: args[0], Output: removed, Write: o})
		})
	})
	c, w = a.Changing(c, fsm.DeleteRoute{})
	return c
}
