package filecmd

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/format/sdkfile"
)

// conversion holds the options with which hoist export reads flag files instead of an environment.
type conversion struct {
	from          string
	allowExternal bool
}

func (c *conversion) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&c.from, "from", "", "sdk: convert this folder or file of flags, without a server")
	cmd.Flags().BoolVar(&c.allowExternal, "allow-external", false,
		"with --from: use placeholders for segments and prerequisites that the files do not define")
}

// checkOptions rejects options that the export to target would ignore, and a target that would damage the flag files.
func (c *conversion) checkOptions(cmd *cobra.Command, target *flagfiles.Source) error {
	switch {
	case !cmd.Flags().Changed("from") && !c.allowExternal:
		return nil
	case c.from == "" || target.Format != formatSDK:
		return failure.Usage(cmd, "to convert flag files, specify both --format sdk and --from FOLDER")
	case target.Path != "" && target.Path != "-" && isWithin(target.Path, c.from):
		return failure.Usage(cmd, "invalid --file %q: expected a path outside %s, because the result is not a flag file",
			target.Path, c.from)
	}
	return nil
}

// isWithin reports whether path, which need not exist, is root or lies below it.
func isWithin(path, root string) bool {
	rootInfo, err := os.Stat(root)
	if err != nil {
		return false // reading the files reports it
	}
	for path, err = filepath.Abs(path); err == nil && path != filepath.Dir(path); path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil && os.SameFile(info, rootInfo) {
			return true
		}
	}
	return false
}

// convert returns what an empty environment would serve once the files are applied to it. src provides standard input.
func (c *conversion) convert(ctx context.Context, a *command.App, src flagfiles.Source) (*sdkfile.File, error) {
	if err := a.Target.Resolve(a.Variables); err != nil {
		return nil, err
	}
	src.Path, src.Format = c.from, flagfiles.FormatHoist
	l, err := flagfiles.Read(a, &src)
	if err != nil {
		return nil, err
	}
	state, err := applyInMemory(ctx, a, l, c.allowExternal)
	if err != nil {
		return nil, err
	}
	if flagfiles.PrintFindings(a, l.Findings); state == nil {
		return nil, invalidFilesError(l, c.from, "hoist export", c.allowExternal)
	}
	env, _ := state.Environment(fsm.DefaultTenant, remote.DefaultEnvironment) // applyInMemory has written to it
	flags, err := flagsServedNow(ctx, state, env)
	if err != nil {
		return nil, err
	}
	file := &sdkfile.File{Environment: a.Target.Environment, Revision: 1, Flags: []json.RawMessage{}, Segments: []json.RawMessage{}}
	for _, f := range flags {
		file.Flags = append(file.Flags, f.Record())
	}
	for _, s := range env.Snapshot().Segments() {
		file.Segments = append(file.Segments, s.Record())
	}
	return file, nil
}

// flagsServedNow returns the flags of an environment after its due schedules have run, sorted by key.
func flagsServedNow(ctx context.Context, state *fsm.State, env *fsm.Environment) (flags []*evaluator.Compiled, err error) {
	now := time.Now()
	query := effect.ForecastQuery{User: &evaluator.Context{}, Now: now, At: now, Reserve: func(int) error { return nil }}
	_, err = effect.ForecastAt(ctx, state, env, query, func(forecast effect.FlagForecast) error {
		if forecast.Snapshot == nil {
			return failure.New("load the files with hoist dev, and export from that server",
				"the files have too many schedules to compute what flag %s serves now", forecast.Key)
		}
		if f, _, ok := forecast.Snapshot.Flag(forecast.Key); ok {
			flags = append(flags, f)
		}
		return nil
	})
	slices.SortFunc(flags, func(a, b *evaluator.Compiled) int { return strings.Compare(a.Key(), b.Key()) })
	return flags, err
}
