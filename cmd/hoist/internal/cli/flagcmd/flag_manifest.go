package flagcmd

import (
	"encoding/json"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/flagmanifest"
)

func flagManifestCommand(a *command.App) *cobra.Command {
	src := flagfiles.Source{Format: flagfiles.FormatHoist}
	var scope []string
	var clientVisible bool
	c := &cobra.Command{
		Use:         "manifest",
		Annotations: command.Subject("ENV", "env"),
		Short:       "Print the flag manifest from which the OpenFeature CLI generates typed accessors",
		Long: `Print the key, type, default value and description of each flag and config, in the JSON format of the OpenFeature CLI. The default value
is a config's value, or that of a flag's off variant. A number is an integer if its schema has "type": "integer".
Warnings name the flags for which a generator would produce invalid code.`,
		Example: "  hoist flag manifest -e production > flags.json\n  hoist flag manifest -f examples/shop --scope owner:payments",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if problems := model.Selector(scope).Check(""); len(problems) > 0 {
				return failure.Usage(cmd, "--scope: %s", problems[0].Message)
			}
			flags, err := manifestFlags(cmd, a, &src)
			if err != nil {
				return err
			}
			manifest := flagmanifest.Of(slices.DeleteFunc(flags, func(f *evaluator.Flag) bool {
				return clientVisible && !f.ClientVisible || len(scope) > 0 && !model.Selector(scope).Matches(f.Key, f.Owner)
			}))
			if len(manifest.Flags) == 0 {
				a.Notef("warning: the manifest has no flags")
			}
			for _, warning := range manifest.Warnings() {
				a.Notef("warning: %s", warning)
			}
			out := json.NewEncoder(a.Stdout)
			out.SetIndent("", "  ")
			out.SetEscapeHTML(false)
			return out.Encode(manifest)
		},
	}
	f := c.Flags()
	f.StringVarP(&src.Path, "file", "f", "", "read a folder or file of flags instead of a server")
	f.StringSliceVar(&scope, "scope", nil, "only flags that match key:PATTERN or owner:NAME, repeatable or separated by commas")
	f.BoolVar(&clientVisible, "client-visible", false, "only flags that browsers and mobile apps can evaluate")
	return a.Scoped(c)
}

// manifestFlags returns the flags of the files, or else those of the server.
func manifestFlags(cmd *cobra.Command, a *command.App, src *flagfiles.Source) ([]*evaluator.Flag, error) {
	if cmd.Flags().Changed("file") {
		l, err := flagfiles.Read(a, src)
		if err != nil {
			return nil, err
		}
		flagfiles.PrintFindings(a, l.Findings)
		if n := l.Findings.Errors(); n > 0 {
			return nil, failure.New("correct the lines named above", "%s in %s", english.Plural(n, "error", ""), src.Path)
		}
		return l.Content.Flags, nil
	}
	n, err := a.Connect()
	if err != nil {
		return nil, err
	}
	content, err := flagfiles.Declared(cmd.Context(), a, n)
	return content.Flags, err
}
