package rolloutcmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/rollout"
	"github.com/hoistflags/hoist/rollout/argo"
)

// rolloutConvertCommand needs no server and starts nothing. It prints an ordinary plan, to be reviewed before use.
func rolloutConvertCommand(a *command.App) *cobra.Command {
	var in argo.Input
	var files []string
	providers := map[string]string{}
	c := &cobra.Command{
		Use:         "convert -f ROLLOUT",
		Annotations: command.Subject("ROLLOUT", "file"),
		Short:       "Convert an Argo Rollout and its AnalysisTemplates to a plan",
		Long: `Convert an Argo Rollout and its AnalysisTemplates to a plan on standard output. -f takes a file, a folder or - for standard input, and can
be repeated. Unsupported fields are rejected with file, line and reason; --lenient leaves out pod and connection settings with a note.
--provider METRIC=FILE replaces the provider of a metric; FILE contains prometheus, web or burnRate, and other metric fields, as in a plan.
--arg NAME=VALUE sets an argument that comes from a secret or from the cluster.`,
		Example: "  hoist rollout convert -f rollout.yaml --flag new-checkout --variant on --lenient > plan.yaml",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(files) == 0 || in.Flag == "" || in.Variant == "" {
				return failure.Usage(cmd, "-f, --flag and --variant are required: an Argo Rollout does not specify a flag")
			}
			sources, err := readManifests(cmd, files)
			if err != nil {
				return failure.New("another -f FILE", "cannot read the Rollout: %v", err)
			}
			in.File, in.Data, in.More = sources[0].Name, sources[0].Data, sources[1:]
			return convertRollout(a, in, providers)
		},
	}
	f := c.Flags()
	f.StringArrayVarP(&files, "file", "f", nil,
		"file or folder with the Rollout and its AnalysisTemplates, or - for standard input; repeatable")
	f.StringVar(&in.Rollout, "rollout", "", "name of the Rollout, if the input has several")
	f.StringVar(&in.Flag, "flag", "", "flag to roll out")
	f.StringVar(&in.Variant, "variant", "", "candidate variant")
	f.StringVar(&in.Controls, "controls", "", "what the rollout controls: default, or rule:ID")
	f.StringSliceVar(&in.Preview, "preview", nil, "segments that see a blue-green candidate first")
	f.BoolVar(&in.Lenient, "lenient", false, "omit pod and connection settings, with a note")
	f.StringToStringVar(&in.Args, "arg", nil, "NAME=VALUE of an argument, repeatable")
	f.StringToStringVar(&providers, "provider", nil, "METRIC=FILE with the source of a metric, repeatable")
	return c
}

// readManifests reads files, standard input and folders, and returns at least one source. Like kubectl, it reads the YAML and JSON
// files of a folder and does not descend into subfolders, which often hold overlays with the same names.
func readManifests(cmd *cobra.Command, arguments []string) (sources []manifest.Source, err error) {
	var paths []string
	for _, path := range arguments {
		if info, err := os.Stat(path); path == "-" || err != nil || !info.IsDir() {
			paths = append(paths, path)
			continue
		}
		entries, err := os.ReadDir(path)
		if err != nil {
			return nil, err
		}
		before := len(paths)
		for _, entry := range entries {
			if !entry.IsDir() && slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(entry.Name()))) {
				paths = append(paths, filepath.Join(path, entry.Name()))
			}
		}
		if len(paths) == before {
			return nil, fmt.Errorf("folder %s has no YAML or JSON file", path)
		}
	}
	for i, path := range paths {
		if slices.ContainsFunc(paths[:i], func(earlier string) bool { return filepath.Clean(earlier) == filepath.Clean(path) }) {
			continue
		}
		data, err := input.ReadFile(cmd, path)
		if err != nil {
			return nil, err
		}
		sources = append(sources, manifest.Source{Name: path, Data: data})
	}
	return sources, nil
}

// convertRollout prints the plan to standard output and notes about omitted fields to standard error, so that the plan can be redirected to
// a file.
func convertRollout(a *command.App, in argo.Input, providers map[string]string) error {
	var err error
	in.Providers = map[string][]byte{}
	for metric, path := range providers {
		in.Providers[metric], err = os.ReadFile(path)
		if err != nil {
			return failure.New("--provider "+metric+"=FILE", "cannot read the provider of %s: %v", metric, err)
		}
	}
	plan, notes, err := argo.Convert(in)
	for _, note := range notes {
		a.Notef("note: %s", note)
	}
	if err != nil {
		hint := "correct the Rollout, or see docs/reference/rollout-plans.md#migrating-from-argo-rollouts for what is not supported"
		if rejected := (argo.FieldErrors)(nil); errors.As(err, &rejected) {
			hint = "hoist help rollout convert shows how to supply the missing values"
		}
		return &failure.Error{Code: failure.ExitUsage, Message: err.Error(), Try: hint}
	}
	for _, warning := range rollout.Warnings(plan) {
		a.Notef("warning: %s", warning)
	}
	data, err := json.Marshal(plan)
	if err != nil {
		return fmt.Errorf("printing the plan: %w", err)
	}
	return output.YAML(a.Stdout, data)
}
