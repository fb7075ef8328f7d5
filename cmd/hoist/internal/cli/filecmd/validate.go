package filecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/patternlimit"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/internal/format/valueschema"
	"github.com/hoistflags/hoist/internal/manifest"
)

// validateFiles prints the findings about the files, and fails if any is an error.
func validateFiles(ctx context.Context, a *command.App, src *flagfiles.Source, allowExternal bool) error {
	l, err := flagfiles.Read(a, src)
	if err != nil {
		return err
	}
	if _, err := applyInMemory(ctx, a, l, allowExternal); err != nil {
		return err
	}
	if a.Output != "table" {
		if err := a.ShowJSON(map[string]any{"findings": append(manifest.Findings{}, l.Findings...), "errors": l.Findings.Errors(),
			"flags": len(l.Content.Flags), "segments": len(l.Content.Segments), "schedules": len(l.Content.Schedules),
			"templates": len(l.Content.Templates)}); err != nil {
			return err
		}
	}
	for _, f := range l.Findings {
		mayBeUsedElsewhere := allowExternal && f.Rule == phrase.CodeUnusedSegment
		if a.Output == "table" && !mayBeUsedElsewhere {
			a.Print("%s\n", f.String())
		}
	}
	if l.Findings.Errors() > 0 {
		if src.Format == flagfiles.FormatHoist && resemblesCloudBeesTree(src.Path) {
			a.Notef("note: if these are CloudBees files, add --format cloudbees")
		}
		return invalidFilesError(l, src.Path, "hoist validate", allowExternal)
	}
	if a.Output == "table" {
		a.Print("%s: %s, all valid\n", src.Path, l.Summary)
	}
	return nil
}

// applyInMemory applies the files to an empty state, so that they pass the same checks as on a server, and adds to their findings. The
// state is nil if the files have errors, and for a single file of a CloudBees tree, whose references cannot be resolved.
func applyInMemory(ctx context.Context, a *command.App, l *flagfiles.Loaded, allowExternal bool) (*fsm.State, error) {
	if l.Findings.Errors() > 0 || l.Partial {
		return nil, nil
	}
	content := l.Content
	if allowExternal {
		var warnings manifest.Findings
		content, warnings = l.WithPlaceholders()
		l.Findings = append(l.Findings, warnings...)
		l.Findings.Sort()
	}
	defer a.Progress("validating")()
	state, err := dryRunContent(ctx, content)
	if err == nil {
		return state, nil
	}
	found := l.FindingsOf(err)
	if len(found) == 0 {
		return nil, explainRejection(err)
	}
	l.Findings = append(l.Findings, found...)
	l.Findings.Sort()
	return nil, nil
}

// invalidFilesError returns the error of a command that has printed the errors in its files.
func invalidFilesError(l *flagfiles.Loaded, path, commandName string, allowExternal bool) error {
	try := "correct the lines named above; hoist export shows the format"
	isMissingReference := func(f manifest.Finding) bool { return flagfiles.IsMissingReference(f.Rule) }
	if !allowExternal && slices.ContainsFunc(l.Findings, isMissingReference) {
		try = "correct the keys; if they are defined elsewhere, run " + commandName + " with --allow-external"
	}
	if folder := l.FolderOfDuplicate(); folder != "" {
		try = "if each folder is an environment, name one at a time: " + commandName + " " + folder
	}
	return failure.New(try, "%s in %s", english.Plural(l.Findings.Errors(), "error", ""), path)
}

// dryRunContent applies the content to an empty environment and returns the resulting state, or the state machine's error.
func dryRunContent(ctx context.Context, content fsm.Content) (*fsm.State, error) {
	state, err := bootstrapState()
	if err != nil {
		return nil, err
	}
	environment, ok := state.Environment(fsm.DefaultTenant, remote.DefaultEnvironment)
	if !ok {
		return nil, fmt.Errorf("a fresh state has no environment %q", remote.DefaultEnvironment)
	}
	scope := model.Scope{Tenant: fsm.DefaultTenant, Environment: remote.DefaultEnvironment}
	content.Templates = nil // they were checked when they were read, and may refer to metrics that only a real environment has
	command := fsm.Batch{Scope: scope, Commands: fsm.Diff(scope, environment, content, false)}
	if len(command.Commands) == 0 {
		return state, nil
	}
	if err := fsm.Check(command); err != nil {
		return nil, err
	}
	if err := patternlimit.Check(nil, command); err != nil {
		return nil, err
	}
	encoded, err := fsm.EncodeCommand(command)
	if err != nil {
		return nil, err
	}
	proposal := &fsm.Proposal{RequestID: "validate", Actor: model.Actor{Kind: "system"}, Command: encoded}
	var after *fsm.State
	err = state.SubmitValidated(proposal, valueschema.Compiler(ctx), func(validated *fsm.Proposal) (err error) {
		after, _, err = state.Simulate(validated)
		return err
	})
	return after, err
}

// bootstrapState returns the state of a cluster that has just elected its first leader.
func bootstrapState() (*fsm.State, error) {
	store := fsm.NewStore()
	for i, c := range fsm.BootstrapCommands("validate", "validate", "validate") {
		command, err := fsm.EncodeCommand(c)
		if err != nil {
			return nil, err
		}
		proposal := fsm.Proposal{Actor: model.Actor{Kind: "system"}, Command: command}
		if outcome := store.Apply([]fsm.Entry{{Index: uint64(i + 1), Term: 1, Data: proposal.Encode()}})[0]; outcome.Err != nil {
			return nil, outcome.Err
		}
	}
	return store.State(), nil
}

// explainRejection formats an error of the state machine with one line per field.
func explainRejection(err error) error {
	var e *model.Error
	if !errors.As(err, &e) {
		return err
	}
	text := e.Detail
	if e.Target != "" {
		text = e.Target + ": " + text
	}
	text = output.Escaped(text, "")
	for _, p := range e.Problems {
		text += "\n  " + output.Problem(p.Field, p.Message)
	}
	return failure.New("correct the fields named above", "%s", output.Lines(text))
}

// Validate returns the "hoist validate" command, which needs no server.
func Validate(a *command.App) *cobra.Command {
	var src flagfiles.Source
	var allowExternal bool
	c := &cobra.Command{
		Use:         "validate",
		Annotations: command.Subject("DIR|FILE", "file"),
		Short:       "Validate a folder or file of flags without a server",
		Long: `Validate a folder or file of flags as a server would: structure, values and their schemas, weights, expressions, references and cycles.
Nothing is sent to a server. Each finding is one line: file:line:column: severity rule: message.`,
		Example: "  hoist validate -f examples/shop\n  hoist validate -f examples/cloudbees --format cloudbees -o json",
		Args:    command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return validateFiles(cmd.Context(), a, &src, allowExternal)
		},
	}
	src.AddFileFlags(c)
	c.Flags().BoolVar(&allowExternal, "allow-external", false,
		"only warn about segments and prerequisites that the files do not define, such as those of other teams")
	return command.Required(a.Printing(c, "table", "json", "yaml"), "file")
}

// resemblesCloudBeesTree reports whether a folder has the layout of either CloudBees format.
func resemblesCloudBeesTree(folder string) bool {
	info, err := os.Stat(filepath.Join(folder, "experiments"))
	return err == nil && info.IsDir() || flagfiles.IsUnify(folder)
}
