package flagcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/coderefs"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/definitions/cleanup"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	maxRefsDays = 3650
	// maxPossibleUses is the number of possible uses that the table shows for a flag. A key that is a common word has thousands.
	maxPossibleUses = 10
)

// refsReport is the output of "flag refs".
type refsReport struct {
	Environment string            `json:"environment"`
	Files       int               `json:"files"`
	UsageDays   int32             `json:"usageDays"`
	Warnings    []string          `json:"warnings,omitempty"`
	Flags       []coderefs.Advice `json:"flags"`
}

func flagRefsCommand(a *command.App) *cobra.Command {
	var days int32
	var all bool
	var options coderefs.Options
	c := &cobra.Command{
		Use:   "refs DIR...",
		Short: "Find flag keys in source code, and list the flags that can be removed",
		Long: `Search source files for an environment's flags, and join the references with the verdicts of "hoist flag stale". For each flag that can
be removed from the code, list the files, the lines and the value to keep. No source code is uploaded.

The search finds keys, constants that hold them, and names in any case style. Deletion is never advised while a possible use remains, or
a tracked path could not be searched. Untracked files that git ignores are skipped.

The result describes one environment, so name production with -e.`,
		Example: "  hoist flag refs . -e production\n  hoist flag refs web api --exclude '*.md' --alias 'can{key}' --all -o json",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return failure.Usage(cmd, "DIR is missing")
			}
			if days < 0 || days > maxRefsDays {
				return failure.Usage(cmd, "invalid --days %d: expected 0 to %d", days, maxRefsDays)
			}
			return nil
		},
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, dirs []string) error {
			report, err := buildRefsReport(ctx, a, n, days, dirs, options)
			if err != nil {
				return err
			}
			return showRefsReport(a, report, all)
		}),
	}
	c.Flags().Int32Var(&days, "days", 30, "days without a change after which a flag can be removed")
	c.Flags().BoolVar(&all, "all", false, "also list the flags to keep")
	c.Flags().StringArrayVar(&options.Excludes, "exclude", nil, "skip paths that match this pattern in .gitignore syntax; repeatable")
	c.Flags().StringArrayVar(&options.Aliases, "alias", nil,
		"another name of a flag in the code: KEY=NAME, or a pattern with {key}; repeatable")
	return a.Printing(a.Scoped(c), "table", "json", "yaml", "name")
}

// fetchAllVerdicts returns a verdict for every flag. With a server that computes none, each flag is to be reviewed or kept.
func fetchAllVerdicts(ctx context.Context, a *command.App, n *remote.Node, days int32) (*hoistv1.StaleResponse, error) {
	verdicts, err := n.Flags.Stale(ctx,
		&hoistv1.StaleRequest{Environment: n.Environment, Days: max(days, 1), All: true, IncludeRecent: days == 0})
	if err != nil || verdicts.GetCountedDays() > 0 {
		return verdicts, err
	}
	flags, err := listFlags(ctx, a, n, &hoistv1.ListFlagsRequest{Environment: n.Environment, IncludeArchived: true})
	if err != nil {
		return nil, err
	}
	stale := map[string]bool{}
	for _, f := range verdicts.GetFlags() {
		stale[f.GetKey()] = true
	}
	for _, state := range flags.GetFlags() {
		if f := state.GetFlag(); !stale[f.GetKey()] {
			verdicts.Flags = append(verdicts.Flags, &hoistv1.StaleFlag{Key: f.GetKey(), Owner: f.GetOwner(), Verdict: string(cleanup.Keep)})
		}
	}
	return verdicts, nil
}

func buildRefsReport(
	ctx context.Context, a *command.App, n *remote.Node, days int32, dirs []string, o coderefs.Options,
) (refsReport, error) {
	verdicts, err := fetchAllVerdicts(ctx, a, n, days)
	if err != nil {
		return refsReport{}, err
	}
	usageDays := max(verdicts.GetCountedDays(), 1)
	usage, err := n.Usage.List(ctx, &hoistv1.ListUsageRequest{
		Environment: n.Environment,
		Window:      fmt.Sprint(usageDays, "d"),
		Include:     []string{"unknown-keys"},
	})
	if err != nil {
		return refsReport{}, err
	}
	for _, f := range verdicts.GetFlags() {
		o.Keys = append(o.Keys, f.GetKey())
	}
	for _, unknown := range usage.GetUnknownKeys() {
		o.UnknownKeys = append(o.UnknownKeys, unknown.GetKey())
	}
	stop := a.Progress("searching the code")
	found, err := coderefs.Scan(ctx, dirs, o)
	stop()
	if err != nil {
		return refsReport{}, err
	}
	if found.Files == 0 && len(found.Unsearched) == 0 { // otherwise every unused flag would appear to have no references
		return refsReport{}, failure.New("another directory, or fewer --exclude patterns", "no text files found, apart from ignored ones")
	}
	report := refsReport{
		Environment: n.Environment,
		Files:       found.Files,
		UsageDays:   usageDays,
		Flags:       coderefs.Advise(verdicts, usage.GetUnknownKeys(), found),
		Warnings:    slices.Concat(verdicts.GetWarnings(), found.Warnings, describeUnsearched(found.Unsearched)),
	}
	for _, gap := range usage.GetCoverage().GetGaps() {
		report.Warnings = append(report.Warnings, "unknown keys may be missing: "+gap.GetMessage())
	}
	return report, nil
}

// describeUnsearched names the first few paths of each cause.
func describeUnsearched(paths []coderefs.Unsearched) (warnings []string) {
	const shown = 10
	counts := map[string]int{}
	for _, p := range paths {
		if counts[p.Cause]++; counts[p.Cause] <= shown {
			warnings = append(warnings, fmt.Sprintf("%s was not searched: %s, or skip it with --exclude", p.Path, p.Cause))
		}
	}
	if more := len(paths) - len(warnings); more > 0 {
		warnings = append(warnings, fmt.Sprintf("the search skipped %s for the same reasons", english.Plural(more, "more path", "")))
	}
	return warnings
}

func showRefsReport(a *command.App, report refsReport, all bool) error {
	total := len(report.Flags)
	if !all {
		report.Flags = slices.DeleteFunc(report.Flags, func(f coderefs.Advice) bool { return f.Action == coderefs.Keep })
	}
	for _, warning := range report.Warnings {
		a.Notef("warning: %s", warning)
	}
	switch a.Output {
	case "json", "yaml":
		return a.ShowJSON(report)
	case "name":
		for _, f := range report.Flags {
			a.Print("%s\n", f.Key)
		}
		return nil
	}
	for _, f := range report.Flags {
		if err := printAdvice(a, f, report.UsageDays); err != nil {
			return err
		}
	}
	summary := fmt.Sprintf("searched %s for the flags of %s", english.Plural(report.Files, "file", ""), report.Environment)
	if hidden := total - len(report.Flags); hidden > 0 {
		summary += fmt.Sprintf("; %d to keep, which --all lists", hidden)
	}
	a.Notef("%s", summary)
	return nil
}

func printAdvice(a *command.App, f coderefs.Advice, usageDays int32) error {
	step := map[coderefs.Action]string{coderefs.Delete: "delete the flag", coderefs.Unknown: "unknown key", coderefs.Review: "review",
		coderefs.Keep: "keep", coderefs.Remove: "remove from the code, and keep the default that the code passes"}[f.Action]
	if f.Keep != nil && !f.Keep.CodeDefault {
		value, err := json.Marshal(f.Keep.Value)
		if err != nil {
			return fmt.Errorf("encoding the value of %s: %w", f.Key, err)
		}
		step = fmt.Sprintf("remove from the code, and keep %s (variant %s)", value, f.Keep.Variant)
	}
	a.Print("%s: %s\n", f.Key, step)
	for _, reason := range f.Reasons {
		a.Print("  %s\n", reason)
	}
	if f.Evaluations > 0 {
		a.Print("  %s in the last %s\n", english.Plural(int(f.Evaluations), "evaluation", ""), english.Plural(int(usageDays), "day", ""))
	}
	possible := 0
	for _, at := range f.References {
		switch {
		case at.Possible:
			if possible++; possible <= maxPossibleUses {
				a.Print("    %s:%d (possible use: %s)\n", at.File, at.Line, at.Name)
			}
		case at.Name != "":
			a.Print("    %s:%d (%s)\n", at.File, at.Line, at.Name)
		default:
			a.Print("    %s:%d\n", at.File, at.Line)
		}
	}
	if possible > maxPossibleUses {
		a.Print("    %s, which -o json lists\n", english.Plural(possible-maxPossibleUses, "more possible use", ""))
	}
	return nil
}
