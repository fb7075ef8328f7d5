package program

import (
	"runtime"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/build"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/fsm"
)

func versionCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "version", Short: "Print the version of this binary", Example: "  hoist version -o json", Args: command.Takes(),
		RunE: func(*cobra.Command, []string) error {
			if a.Output == "table" {
				a.Print("hoist %s (commit %s, %s, %s/%s, state version %d)\n",
					build.Version, build.Commit, runtime.Version(), runtime.GOOS, runtime.GOARCH, fsm.StateVersion)
				return nil
			}
			return a.ShowJSON(struct {
				Version      string `json:"version"`
				Commit       string `json:"commit"`
				Go           string `json:"go"`
				StateVersion int    `json:"law"`
			}{build.Version, build.Commit, runtime.Version(), fsm.StateVersion})
		},
	}
	return a.Printing(c, "table", "json", "yaml")
}
