package program

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/client"
)

// withoutStaleOption holds the commands, with their subcommands, whose consistency does not depend on the output format.
var withoutStaleOption = []string{
	"hoist eval", // evaluations never need a quorum
	"hoist cluster",
	"hoist doctor",
	"hoist clients",
	"hoist metric sources",
	"hoist whoami", // these describe the servers, also during an outage
	"hoist audit tail",
	"hoist rollout watch", // these outlast an outage
	"hoist diff",
	"hoist promotion diff",
	"hoist token bootstrap", // these always need a quorum
	"hoist bench",
}

// addStaleOption makes every read command below parent linearizable while it prints for a script, and gives it --allow-stale to opt out.
func addStaleOption(a *command.App, parent *cobra.Command) {
	for _, c := range parent.Commands() {
		if slices.Contains(withoutStaleOption, c.CommandPath()) {
			continue
		}
		addStaleOption(a, c)
		if !readsForScripts(c) {
			continue
		}
		acceptsStale := c.Flags().Bool(command.AllowStaleOption, false,
			"without a quorum, print possibly outdated data with a warning, as tables do, instead of failing")
		inner := c.RunE
		c.RunE = func(cmd *cobra.Command, args []string) error {
			if *acceptsStale || printsTable(cmd) || isWatching(cmd) {
				return inner(cmd, args)
			}
			a.Target.Linearizable = true
			return withStaleHint(inner(cmd, args))
		}
	}
}

// readsForScripts reports whether a command only reads from a server, and has an output format other than tables.
func readsForScripts(c *cobra.Command) bool {
	f := c.Flags()
	if f.Lookup("addr") == nil || f.Lookup("dry-run") != nil {
		return false
	}
	format := f.Lookup("output")
	if format == nil {
		return c.CommandPath() == "hoist flag manifest" // it always prints JSON
	}
	return slices.ContainsFunc(format.Annotations[command.ChoicesKey], func(name string) bool { return !command.IsTable(name) })
}

func printsTable(c *cobra.Command) bool {
	format := c.Flags().Lookup("output")
	switch {
	case format == nil:
		return false
	case format.Changed:
		return command.IsTable(format.Value.String())
	}
	return command.IsTable(format.DefValue) // all commands share the variable, but each has its own default
}

func isWatching(c *cobra.Command) bool {
	watch := c.Flags().Lookup("watch")
	return watch != nil && watch.Value.String() == "true"
}

// withStaleHint names --allow-stale in the error of a server that could not confirm that its data is current.
func withStaleHint(err error) error {
	kind := model.Kind(client.Info(err).GetCode())
	if _, isLocal := errors.AsType[*failure.Error](err); isLocal || kind != model.KindNoQuorum && kind != model.KindNotLeader {
		return err
	}
	f := failure.From(err)
	f.Try = "hoist cluster status; or add --allow-stale to accept data that may lack recent writes, such as a kill"
	return f
}
