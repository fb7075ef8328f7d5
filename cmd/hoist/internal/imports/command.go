// Package imports implements "hoist import", which migrates flags from other systems and verifies that they evaluate as before.
package imports

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/importer"
	"github.com/hoistflags/hoist/internal/importer/flagd"
	"github.com/hoistflags/hoist/internal/importer/flagsmith"
	"github.com/hoistflags/hoist/internal/importer/goff"
	"github.com/hoistflags/hoist/internal/importer/growthbook"
	"github.com/hoistflags/hoist/internal/importer/launchdarkly"
	"github.com/hoistflags/hoist/internal/importer/unleash"
)

var systems = []*importer.System{launchdarkly.System, unleash.System, flagd.System, growthbook.System, flagsmith.System, goff.System}

func systemNames() (names []string) {
	for _, s := range systems {
		names = append(names, s.Name)
	}
	return names
}

// job is one run of the command.
type job struct {
	*command.App
	writing *command.Writing
	from    string
	system  *importer.System
	source  string // a file, a URL, or -
	options importer.Options

	prune, force, skipInvalid bool
	contexts, listen, ofrep   string
	rehashed                  []string
	owner                     string
}

// Command returns the "hoist import" command.
func Command(a *command.App) *cobra.Command {
	j := &job{App: a}
	c := &cobra.Command{
		Use:   "import [FILE|URL]",
		Short: "Migrate flags from another system, and report where users' variants would change",
		Long: `Read another system's export or SDK payload and write it atomically to an environment. Each flag keeps that system's hash function and
comparison semantics. A table shows which items were imported exactly, which with differences, and which were left out.
Importing again applies the changes since the last import, like "hoist apply". The token for a URL is read from HOIST_IMPORT_TOKEN.

--compare writes nothing. It compares the results of both systems for each line of a file, and exits with code 8 if they disagree.
--listen does the same for lines that running services post, until Ctrl-C. Unless it listens on loopback, they must send HOIST_COMPARE_TOKEN.
--rehash switches imported flags to hoist's own hash, and shows the percentage of users who are reassigned.`,
		Example: "  hoist import --from flagd examples/import/flagd.json --dry-run\n  hoist import --from flagd examples/import/flagd.json\n" +
			"  hoist import --from flagd --compare examples/import/answers.jsonl\n  hoist import --rehash search-ranking --dry-run",
		Args: command.Between(0, "FILE|URL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				j.source = args[0]
			}
			return j.run(cmd.Context(), cmd)
		},
	}
	f := c.Flags()
	f.StringVar(&j.from, "from", "", "source system: "+strings.Join(systemNames(), ", "))
	f.StringVar(&j.options.Dialect, "dialect", "",
		"version of the source's evaluation engine; flagd: v1, v2 (default), v3; growthbook: v1 (default), v2")
	f.StringVar(&j.options.Environment, "source-env", "", "environment to import from a file that has several")
	f.StringVar(&j.options.Project, "project", "", "import only this Unleash project or flagd flag set")
	f.StringVar(&j.options.Resource, "resource", "",
		"import only this FeatureFlag or ConfigMap file of a Kubernetes manifest: [NAMESPACE/]NAME[/FILE]")
	f.StringVar(&j.owner, "owner", "", "owner of the imported flags and segments that have none yet")
	f.BoolVar(&j.skipInvalid, "skip-invalid", false, "skip items that cannot be imported")
	f.BoolVar(&j.prune, "prune", false, "delete the objects of earlier imports that this one lacks; with --force, all that it lacks")
	f.BoolVar(&j.force, "force", false, "also overwrite flags that were not imported, and changes made by a rollout or schedule")
	f.StringVar(&j.contexts, "compare", "", "file with one context or recorded result per line, or - for standard input")
	f.StringVar(&j.listen, "listen", "", "compare the lines that running services post to this address, such as 127.0.0.1:4780")
	f.StringVar(&j.ofrep, "ofrep", "", "with --compare or --listen: OFREP address of the old system")
	f.StringSliceVar(&j.rehashed, "rehash", nil, "keys of imported flags or segments to switch to hoist's own hash")
	command.SetChoices(c, "from", systemNames()...)
	c, j.writing = a.Changing(command.WithOutboundCA(c, "the source URL and --ofrep"), fsm.Batch{})
	return c
}

func (j *job) run(ctx context.Context, cmd *cobra.Command) error {
	if err := j.checkOptions(cmd); err != nil {
		return err
	}
	if len(j.rehashed) > 0 {
		return j.rehash(ctx)
	}
	var result *importer.Result
	if j.source != "" {
		var err error
		if result, err = j.translate(ctx, cmd.InOrStdin()); err != nil {
			return err
		}
	}
	if j.compares() {
		return j.compare(ctx, cmd.InOrStdin(), result)
	}
	return j.write(ctx, result)
}

func (j *job) compares() bool { return j.contexts != "" || j.listen != "" }

// checkOptions rejects options that conflict or would have no effect.
func (j *job) checkOptions(cmd *cobra.Command) error {
	without := func(mode string, options ...string) error {
		for _, name := range options {
			if cmd.Flags().Changed(name) {
				return failure.Usage(cmd, "--%s cannot be used %s", name, mode)
			}
		}
		return nil
	}
	for _, s := range systems {
		if strings.EqualFold(s.Name, j.from) {
			j.system = s
		}
	}
	switch {
	case len(j.rehashed) > 0 && j.source != "":
		return failure.Usage(cmd, "--rehash changes flags that were already imported and takes no file; separate several keys with commas")
	case len(j.rehashed) > 0:
		return without("with --rehash", "from", "dialect", "source-env", "project", "resource",
			"owner", "skip-invalid", "prune", "compare", "listen", "ofrep")
	case strings.EqualFold(j.from, "cloudbees"):
		return &failure.Error{
			Code:    failure.ExitUsage,
			Message: "CloudBees trees are read by hoist apply",
			Try:     "hoist apply DIR --format cloudbees",
		}
	case j.system == nil:
		return failure.Usage(cmd, "--from needs one of %s", strings.Join(systemNames(), ", "))
	case j.source == "" && (!j.compares() || j.options != importer.Options{}):
		return failure.Usage(cmd, "specify the file or URL to import")
	case !j.compares(): // an empty variable in a script must not turn a comparison into a write
		return cmp.Or(without("when it is empty", "compare", "listen"), without("without --compare or --listen", "ofrep"))
	case j.contexts != "" && j.listen != "":
		return failure.Usage(cmd, "specify either --compare with a file or --listen with an address")
	case j.source == "-" && j.contexts == "-":
		return failure.Usage(cmd, "only one of the flags and the contexts can be read from standard input")
	}
	return without("with --compare or --listen, which write nothing",
		"owner", "skip-invalid", "prune", "force", "change", "edit-change", "if-revision", "wait", "wait-for", "comment")
}
