package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/rollout/argo"
)

// rolloutConvertCommand needs no server and starts nothing. What it prints is an ordinary plan, for people to read before they use it.
func rolloutConvertCommand(a *command.App) *cobra.Command {
	var in argo.Input
	providers := map[string]string{}
	c := &cobra.Command{
		Use: "convert -f ROLLOUT", Annotations: command.Subject("ROLLOUT", "file"), Short: "Turn an Argo Rollout with its AnalysisTemplates into a plan",
		Long: `Turn an Argo Rollout and the AnalysisTemplates of the same file into a plan on standard output. What has no meaning for flags is refused
with file, line, field and reason; with --lenient, what is about pods is left out with a note. A metric whose provider is not known here gets
one with --provider METRIC=FILE, where FILE holds prometheus, web or burnRate, and other fields of a metric to replace, as in a plan;
--arg NAME=VALUE gives an argument that comes from a field or a secret.`,
		Example: "  hoist rollout convert -f rollout.yaml --flag new-checkout --variant on --lenient > plan.yaml",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if in.File == "" || in.Flag == "" || in.Variant == "" {
				return failure.Usage(cmd, "-f, --flag and --variant are needed: an Argo Rollout names no flag")
			}
			return convert(a, in, providers)
		},
	}
	f := c.Flags()
	f.StringVarP(&in.File, "file", "f", "", "the Rollout, with its AnalysisTemplates in the same file")
	f.StringVar(&in.Rollout, "rollout", "", "which Rollout, when the file has several")
	f.StringVar(&in.Flag, "flag", "", "the flag that is rolled out")
	f.StringVar(&in.Variant, "variant", "", "the variant it shall serve in the end")
	f.StringVar(&in.Seat, "controls", "", "what the rollout controls: default, or rule:ID")
	command.OldName(f, "controls", "seat")
	f.StringSliceVar(&in.Preview, "preview", nil, "segments that see a blue-green candidate first")
	f.BoolVar(&in.Lenient, "lenient", false, "leave out what is about pods, with a note")
	f.StringToStringVar(&in.Args, "arg", nil, "NAME=VALUE of an argument, repeatable")
	f.StringToStringVar(&providers, "provider", nil, "METRIC=FILE with the source of a metric, repeatable")
	return c
}

// convert prints the plan on standard output and notes about what was left out on standard error, so that the plan can be redirected to a
// file.
func convert(a *command.App, in argo.Input, providers map[string]string) error {
	var err error
	if in.Data, err = os.ReadFile(in.File); err != nil {
		return failure.New("another -f FILE", "the Rollout cannot be read: %v", err)
	}
	in.Providers = map[string][]byte{}
	for metric, path := range providers {
		if in.Providers[metric], err = os.ReadFile(path); err != nil {
			return failure.New("--provider "+metric+"=FILE", "the provider of %s cannot be read: %v", metric, err)
		}
	}
	plan, notes, err := argo.Convert(in)
	for _, note := range notes {
		a.Talk("note: %s", note)
	}
	if err != nil {
		try := "correct the Rollout, or see docs/rollout-plans.md for what converts"
		if refused := (argo.Refusals)(nil); errors.As(err, &refused) {
			try = "hoist rollout convert --help says how to give what is missing"
		}
		return &failure.Error{Code: failure.ExitUsage, Message: err.Error(), Try: try}
	}
	data, err := json.Marshal(plan)
	if err != nil {
		return fmt.Errorf("printing the plan: %w", err)
	}
	return output.YAML(a.Stdout, data)
}
