package changecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"google.golang.org/protobuf/proto"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Diff returns the "hoist diff" command.
func Diff(a *command.App) *cobra.Command {
	var src flagfiles.Source
	var options applyOptions
	var impact, check bool
	var base string
	c := &cobra.Command{
		Use:         "diff",
		Annotations: command.Subject("DIR|FILE", "file"),
		Short:       "Show what apply would change; exit code 8 if there are differences",
		Long: `Show what apply would change, one line per item. -o yaml and -o json print the full definitions before and after. The exit code is 8 if there
are differences, and 0 otherwise.
The comparison includes every acknowledged write; without a quorum it fails with exit code 9.
Warnings name the open requests that hold a difference, and the flags that a kill or a schedule without an end overrides.

If an apply would fail, the output begins with the reason, and the exit code is 5, or 6 if an item stays reverted. For a pull request, pass
the commit of its target branch as --base. The command then fails only for what has changed since that commit, and lists the other failures.

--impact also reports which percentage of recent contexts would get another result, by flag and rule. -o markdown prints a pull request comment.`,
		Example: "  hoist diff -f examples/shop\n  hoist diff -f examples/shop -e production --prune -o json\n" +
			"  hoist diff -f examples/shop -e production --impact -o markdown",
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := options.check(cmd); err != nil {
				return err
			}
			a.Target.Linearizable = true // scripts rely on the exit code, so it must not be stale
			n, l, err := connectAndLoad(cmd.Context(), a, &src, nil)
			if err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), a.Timeout)
			defer cancel()
			request := &hoistv1.DiffRequest{
				Environment:    n.Environment,
				Manifest:       l.Manifest(),
				Prune:          flagfiles.ShouldPrune(a, options.prune, l.Findings),
				Force:          options.force,
				KeepDrift:      options.isPipeline,
				OverwriteDrift: !options.keepDrift,
				Impact:         impact,
			}
			response, err := flagfiles.Diff(ctx, n, request)
			if err == nil && base != "" {
				err = baseCheck{app: a, node: n, source: src, commit: base}.excuseEarlierFailures(ctx, l, request, response)
			}
			if err != nil {
				return err
			}
			err = showDiff(cmd.Context(), a, n, response, l, src.Path)
			if check && (err == nil || failure.From(err).Code == failure.ExitDifferent) {
				return cmp.Or(rejectionError(response), flagfiles.WithheldError(response.GetWarnings()), err)
			}
			return err
		},
	}
	src.AddFlags(c)
	options.addFlags(c)
	c.Flags().BoolVar(&check, "check", true, "fail if an apply would fail, instead of exiting with 8")
	c.Flags().StringVar(&base, "base", "", "fail only for the items that differ from this git commit of the folder")
	c.Flags().BoolVar(&impact, "impact", false, "report which recent contexts would get another result; requires the role editor")
	return command.Required(a.PrintingEffect(a.Scoped(c), "table", "json", "yaml", "markdown"), "file")
}

// rejectionError returns an error if the server would reject the apply of a diff.
func rejectionError(response *hoistv1.DiffResponse) error {
	if response.GetRejection() == "" {
		return nil
	}
	return &failure.Error{Code: failure.ExitConflict, Message: "an apply of these files would be rejected, for the reason above",
		Try: "remove that edit from the files, or resolve the cause before you merge them"}
}

// withoutRejection omits the warning that repeats the rejection of a diff.
func withoutRejection(response *hoistv1.DiffResponse) []*hoistv1.ManifestWarning {
	return slices.DeleteFunc(slices.Clone(response.GetWarnings()), func(w *hoistv1.ManifestWarning) bool {
		return response.GetRejection() != "" && strings.HasSuffix(w.GetMessage(), response.GetRejection())
	})
}

// showDiff prints what apply would change. It returns ExitDifferent if there are changes, so that a pipeline need not parse the output.
func showDiff(ctx context.Context, a *command.App, n *remote.Node, response *hoistv1.DiffResponse, l *flagfiles.Loaded, path string) error {
	if response.GetRejection() != "" {
		a.Notef("an apply would fail: %s", response.GetRejection())
	}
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
	l.PrintFindingsOfChanges(a, response.GetChanges())
	if a.Output != "markdown" { // the comment has the warnings
		showApplyWarnings(a, withoutStoppedRequests(a, withoutRejection(response), response.GetEffect()))
	}
	if flagfiles.WithheldError(response.GetWarnings()) != nil {
		return &failure.Error{Code: failure.ExitDifferent}
	}
	if len(response.GetChanges()) == 0 && len(response.GetWarnings()) > 0 {
		a.Notef("there is nothing to apply to %s", n.Environment)
		return nil
	}
	if len(response.GetChanges()) == 0 {
		a.Notef("%s matches the %s in %s", n.Environment, l.Summary, path)
		return nil
	}
	a.Notef("%s between %s and %s", english.Plural(len(response.GetChanges()), "difference", ""), path, n.Environment)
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
		if merged := c.GetMerged(); len(merged) > 0 {
			entry.After = json.RawMessage(merged)
		} else if c.GetAction() != "delete" {
			entry.After = newDefinitions[name]
		}
		changes = append(changes, entry)
	}
	out := map[string]any{"changes": changes, "environmentRevision": response.GetEnvironmentRevision()}
	if response.GetRejection() != "" {
		out["rejection"] = response.GetRejection()
	}
	if len(response.GetWarnings()) > 0 {
		out["warnings"] = response.GetWarnings()
	}
	return out
}
