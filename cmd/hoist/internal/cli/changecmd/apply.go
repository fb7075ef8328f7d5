package changecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/message"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"google.golang.org/protobuf/proto"
)

// Apply returns the "hoist apply" command. The server diffs the files against its current state, so no concurrent edit is lost
// silently.
func Apply(a *command.App) *cobra.Command {
	var w *command.Writing
	var src flagfiles.Source
	var prune, force, supersede bool
	c := &cobra.Command{
		Use:         "apply",
		Annotations: command.Subject("DIR|FILE", "file"),
		Short:       "Atomically write the flags of a folder or file to an environment",
		Long: `Atomically write the flags, segments and templates of a folder or file to an environment. Objects that are not in the files are kept, unless
--prune is set. Templates are pruned only if a file has a templates list.
If any file has errors, nothing is written, unless --skip-invalid is set.

Changes by a rollout, an experiment or a schedule since the last apply are kept, with a warning, unless the file changed the same part.
"hoist export" copies them to the files, and --force overwrites them. Manual edits are overwritten, with a warning.

A warning also names each open change request that would move the environment away from the files. With --change TITLE --supersede, a
pipeline keeps at most one open request: other content replaces it, the same content keeps it, and files without differences cancel it.`,
		Example: "  hoist apply -f examples/shop\n  hoist apply -f examples/shop -e staging --prune --dry-run\n" +
			"  hoist apply -f examples/shop -e production --prune --change \"Shop flags\" --supersede\n" +
			"  hoist apply -f examples/cloudbees --format cloudbees",
		Args: command.Takes(),
	}
	src.AddFlags(c)
	addPruneFlag(c, &prune)
	addForceFlag(c, &force)
	history := c.Flags().Bool("history", false,
		"apply each new git commit of the folder in order, and record its author and message in the audit log")
	since := c.Flags().String("since", "", "with --history: start after this commit instead of the last applied one")
	c.Flags().BoolVar(&supersede, "supersede", false, "with --change: cancel your other open change requests that have this title")
	c.RunE = func(cmd *cobra.Command, _ []string) error {
		if supersede && (w.Change == "" || w.EditChange != "") {
			return failure.Usage(cmd, "--supersede needs --change TITLE, and cannot be combined with --edit-change")
		}
		if *history {
			return (&historyApply{app: a, write: w, files: src, prune: prune, force: force}).run(cmd, *since)
		} else if *since != "" {
			return failure.Usage(cmd, "--since needs --history")
		}
		n, l, err := connectAndLoad(cmd.Context(), a, &src, w)
		if err != nil {
			return err
		}
		content, prune := flagfiles.Manifest(l.Content), flagfiles.ShouldPrune(a, prune, l.Findings)
		if len(content.GetFlags()) >= 500 { // a large apply takes noticeable time
			a.Notef("applying %s …", l.Summary)
		}
		w.Quiet = supersede // supersedeRequests prints the warnings that still apply
		response, err := sendManifest(cmd.Context(), a, n, w, &hoistv1.ApplyRequest{Manifest: content, Prune: prune, Force: force})
		if err != nil {
			return err
		}
		var notSuperseded error
		if supersede {
			notSuperseded = supersedeRequests(cmd.Context(), a, n, w, response)
		}
		showApplyWarnings(a, response.GetWarnings())
		return cmp.Or(a.Report(cmd.Context(), n, w, response, flagfiles.Applied(response)+" in "+n.Environment), notSuperseded)
	}
	c, w = a.Changing(c, fsm.Batch{})
	return command.Required(a.Confirming(c, w, func() bool { return prune && !*history }), "file")
}

// sendManifest sends an apply to the environment of n, and prints what it changes.
func sendManifest(
	ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, r *hoistv1.ApplyRequest,
) (*hoistv1.ApplyResponse, error) {
	response, err := command.Send(ctx, a, w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ApplyResponse, error) {
		r.Environment, r.Write = n.Environment, o
		return n.Manifest.Apply(ctx, r)
	})
	if err == nil {
		if w.Quiet && a.Output == "table" {
			a.NoteEffect(response.GetReceipt())
		}
		flagfiles.ShowChanges(a, response.GetChanges())
	}
	return response, err
}

func addPruneFlag(c *cobra.Command, prune *bool) {
	c.Flags().BoolVar(prune, "prune", false, "delete objects that are not in the files")
}

func addForceFlag(c *cobra.Command, force *bool) {
	c.Flags().BoolVar(force, "force", false, "also overwrite changes made by a rollout or schedule since the last apply")
}

// showApplyWarnings prints the warnings of an apply or a diff.
func showApplyWarnings(a *command.App, list []*hoistv1.ManifestWarning) {
	for _, w := range list {
		a.Notef("warning: %s", w.GetMessage())
	}
}

// connectAndLoad connects and reads the files. A single file of a CloudBees tree may refer to flags and groups in other files; these are
// looked up in the environment instead. w is nil if nothing will be written.
func connectAndLoad(
	ctx context.Context, a *command.App, src *flagfiles.Source, w *command.Writing,
) (*remote.Node, *flagfiles.Loaded, error) {
	n, err := a.Connect()
	if err != nil {
		return nil, nil, err
	}
	src.Environment = n.Environment
	src.Known = func() (fsm.Content, error) { return flagfiles.Declared(ctx, a, n) }
	l, err := flagfiles.Load(a, src)
	if err == nil {
		err = src.InheritFrom(ctx, n, l.Content, w)
	}
	if err == nil && l.Content.StatesTemplates {
		err = remote.RequireTemplates(ctx, n)
	}
	return n, l, err
}

// Diff returns the "hoist diff" command.
func Diff(a *command.App) *cobra.Command {
	var src flagfiles.Source
	var prune, force, impact bool
	c := &cobra.Command{
		Use:         "diff",
		Annotations: command.Subject("DIR|FILE", "file"),
		Short:       "Show what apply would change; exit code 8 if there are differences",
		Long: `Show what apply would change, one line per item. -o yaml and -o json print the full definitions before and after. The exit code is 8 if there
are differences, and 0 otherwise.
The comparison includes every acknowledged write; without a quorum it fails with exit code 9.

--impact also reports which percentage of recent contexts would get another result, by flag and rule. -o markdown prints a pull request comment.`,
		Example: "  hoist diff -f examples/shop\n  hoist diff -f examples/shop -e production --prune -o json\n" +
			"  hoist diff -f examples/shop -e production --impact -o markdown",
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			a.Target.Linearizable = true // scripts rely on the exit code, so it must not be stale
			n, l, err := connectAndLoad(cmd.Context(), a, &src, nil)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			response, err := n.Manifest.Diff(ctx, &hoistv1.DiffRequest{Environment: n.Environment, Manifest: flagfiles.Manifest(l.Content),
				Prune: flagfiles.ShouldPrune(a, prune, l.Findings), Force: force, Impact: impact})
			if err != nil {
				return err
			}
			return showDiff(cmd.Context(), a, n, response, l, src.Path)
		},
	}
	src.AddFlags(c)
	addPruneFlag(c, &prune)
	addForceFlag(c, &force)
	c.Flags().BoolVar(&impact, "impact", false, "report which recent contexts would get another result; requires the role editor")
	return command.Required(a.PrintingEffect(a.Scoped(c), "table", "json", "yaml", "markdown"), "file")
}

// showDiff prints what apply would change. It returns ExitDifferent if there are changes, so that a pipeline need not parse the output.
func showDiff(ctx context.Context, a *command.App, n *remote.Node, response *hoistv1.DiffResponse, l *flagfiles.Loaded, path string) error {
	switch a.Output {
	case "table":
		a.ShowEffect(response.GetEffect())
		flagfiles.ShowChanges(a, response.GetChanges())
		showImpact(a, response.GetImpact())
	case "markdown":
		fmt.Fprint(a.Stdout, diffComment(n.Environment, response).String())
	default:
		if err := showFullDiff(ctx, a, n, response, l.Content); err != nil {
			return err
		}
	}
	showApplyWarnings(a, response.GetWarnings())
	if len(response.GetChanges()) == 0 && len(response.GetWarnings()) > 0 {
		a.Notef("there is nothing to apply to %s", n.Environment)
		return nil
	}
	if len(response.GetChanges()) == 0 {
		a.Notef("%s matches the %s in %s", n.Environment, l.Summary, path)
		return nil
	}
	a.Notef("%s; run hoist apply to write them", message.Counted(len(response.GetChanges()), "difference"))
	return &failure.Error{Code: failure.ExitDifferent}
}

// diffEntry is one difference in JSON or YAML output. Before is omitted for a creation, and After for a deletion.
type diffEntry struct {
	Action string   `json:"action"`
	Object string   `json:"object"`
	Key    string   `json:"key"`
	Lines  []string `json:"lines,omitempty"`
	Before any      `json:"before,omitempty"`
	After  any      `json:"after,omitempty"`
}

// showFullDiff prints the differences with their definitions as JSON or YAML.
func showFullDiff(ctx context.Context, a *command.App, n *remote.Node, response *hoistv1.DiffResponse, after fsm.Content) error {
	before, err := flagfiles.Declared(ctx, a, n)
	if err != nil {
		return err
	}
	out := buildFullDiff(response, before, after)
	for name, m := range map[string]proto.Message{"effect": response.GetEffect(), "impact": response.GetImpact()} {
		if !m.ProtoReflect().IsValid() {
			continue
		}
		encoded, err := output.MessageJSON(m)
		if err != nil {
			return err
		}
		out[name] = json.RawMessage(encoded)
	}
	return a.ShowJSON(out)
}

func buildFullDiff(response *hoistv1.DiffResponse, before, after fsm.Content) map[string]any {
	oldDefinitions, newDefinitions := flagfiles.Definitions(before), flagfiles.Definitions(after)
	changes := []diffEntry{}
	for _, c := range response.GetChanges() {
		name := c.GetObject() + " " + c.GetKey()
		entry := diffEntry{Action: c.GetAction(), Object: c.GetObject(), Key: c.GetKey(), Lines: c.GetLines(), Before: oldDefinitions[name]}
		if c.GetAction() != "delete" {
			entry.After = newDefinitions[name]
		}
		changes = append(changes, entry)
	}
	out := map[string]any{"changes": changes, "environmentRevision": response.GetEnvironmentRevision()}
	if len(response.GetWarnings()) > 0 {
		out["warnings"] = response.GetWarnings()
	}
	return out
}
