package program

import (
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/server"
	"github.com/hoistflags/hoist/internal/format/schema"
)

// schemaCommand is "hoist schema". It is in this package because it covers the files of both the client and the server.
func schemaCommand(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "schema [flags|plan|settings]",
		Short: "Print the JSON Schema of flag files, rollout plans or server settings",
		Long: `Print a JSON Schema for completion and validation in an editor. Without an argument, the schema accepts all three kinds of file.
It checks fields and types only: hoist validate, hoist rollout start --dry-run and hoist config check find the remaining errors.`,
		Example:               "  hoist schema flags > flags/.schema/flags.json\n  hoist schema plan > plan.schema.json",
		Args:                  command.Between(0, "FORMAT"),
		ValidArgs:             []string{"flags", "plan", "settings"},
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			formats := map[string]schema.File{"flags": schema.Flags(), "plan": schema.Plan(), "settings": server.SettingsSchema()}
			title, files := "hoist", []schema.File{formats["flags"], formats["plan"], formats["settings"]}
			if len(args) == 1 {
				name := args[0]
				if name == "plans" {
					name = "plan"
				}
				file, ok := formats[name]
				if !ok {
					return failure.Usage(cmd, "invalid format %q: expected flags, plan or settings", name)
				}
				title, files = "hoist "+name, []schema.File{file}
			}
			document, err := schema.Document(title, files...)
			if err != nil {
				return err
			}
			_, err = a.Stdout.Write(document)
			return err
		},
	}
}
