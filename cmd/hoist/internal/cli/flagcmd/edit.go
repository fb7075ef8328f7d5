// This file implements "hoist flag edit" and "hoist segment edit".

package flagcmd

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/manifest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/wire"
)

// editSession is one run of an edit command. Its contents hold exactly one flag or one segment.
type editSession struct {
	app       *command.App
	node      *remote.Node
	write     *command.Writing
	noun, key string
	terminal  io.Reader // nil in a script
	yes       bool
	resume    string // file with the text of an earlier run

	stored   fsm.Content
	original []byte // stored as text
	path     string // of the file that the editor opens
}

// editCommand returns the edit command of the noun "flag" or "segment".
func editCommand(a *command.App, noun, exampleKey string, sends fsm.Command) *cobra.Command {
	s := &editSession{app: a, noun: noun}
	c := &cobra.Command{
		Use:   "edit KEY",
		Short: "Edit a " + noun + " as YAML in your editor",
		Long: "Open a " + noun + ` in $VISUAL or $EDITOR, in the format of flag files. When you close the editor, hoist shows the effect and asks
before it writes. An empty text cancels the edit. The write fails if the ` + noun + ` was edited concurrently.

After an error or a conflict your text is kept in a file, and --resume continues with it.`,
		Example: fmt.Sprintf("  hoist %[1]s edit %[2]s\n  hoist %[1]s edit %[2]s -e production --change \"Add Austria\"", noun, exampleKey),
		Args:    command.Takes("KEY"),
	}
	c.Flags().BoolVarP(&s.yes, "yes", "y", false, "write without asking")
	c.Flags().StringVar(&s.resume, "resume", "", "continue with the file that a failed edit kept; requires --if-revision")
	c.RunE = func(cmd *cobra.Command, args []string) (err error) {
		s.key, s.terminal = args[0], a.Terminal(cmd)
		if s.terminal == nil && !s.yes && !s.write.DryRun {
			return failure.Usage(cmd, "there is no terminal at which to confirm the write; add --yes or --dry-run")
		}
		if s.resume != "" && !s.write.Conditional && s.write.EditChange == "" {
			return failure.Usage(cmd, "--resume requires --if-revision, so that it cannot overwrite a later edit")
		}
		s.node, err = a.Connect()
		if err != nil {
			return err
		}
		return s.run(cmd.Context())
	}
	c, s.write = a.Changing(command.KeepingPlans(c), sends)
	return c
}

func (s *editSession) run(ctx context.Context) (err error) {
	s.stored, err = s.load(ctx)
	if err != nil {
		return err
	}
	s.original, err = s.encode(s.stored)
	if err != nil {
		return err
	}
	s.path = s.resume
	if s.path == "" {
		s.path, err = writeTempFile("hoist-"+s.key+"-*.yaml", s.original)
		if err != nil {
			return err
		}
	}
	edited, err := s.editUntilValid(ctx)
	if err == nil && edited != nil && !s.write.DryRun && !s.yes {
		err = s.app.AskToContinue(ctx, s.terminal, "")
	}
	if err == nil && edited != nil {
		err = s.send(ctx, *edited)
	}
	text, _ := os.ReadFile(s.path) // a file that cannot be read is kept
	switch unchanged := bytes.Equal(text, s.original); {
	case err != nil && !unchanged && !s.write.Written: // after the write, only a wait or a guard can fail
		return s.keepText(ctx, err)
	case edited != nil && s.write.DryRun:
		s.app.Notef("your text is kept; to write it: %s", s.resumeCommand())
	case s.resume == "":
		_ = os.Remove(s.path) // a leftover temporary file is harmless
	}
	return err
}

func writeTempFile(pattern string, content []byte) (path string, err error) {
	file, err := os.CreateTemp("", pattern)
	if err == nil {
		_ = file.Close() // nothing was written yet
		path, err = file.Name(), os.WriteFile(file.Name(), content, 0o600)
	}
	if err != nil {
		return "", failure.New("another folder in TMPDIR", "cannot create a file to edit: %v", err)
	}
	return path, nil
}

// load returns the definition to edit, and makes the write conditional on its revision.
func (s *editSession) load(ctx context.Context) (fsm.Content, error) {
	if s.noun == "flag" {
		flag, err := loadFlag(ctx, s.node, s.write, s.key)
		return fsm.Content{Flags: []*evaluator.Flag{flag}}, err
	}
	if s.write.ExtendsChange() {
		record, err := recordInChangeRequest(ctx, s.node, s.write.EditChange, s.key, fsm.ItemSegment)
		if err != nil {
			return fsm.Content{}, err
		}
		if record != nil {
			segment, err := evaluator.DecodeSegment(record)
			return fsm.Content{Segments: []*evaluator.Segment{segment}}, err
		}
	}
	response, err := getSegment(ctx, s.node, s.key)
	if err != nil {
		return fsm.Content{}, err
	}
	if s.write.EditChange == "" {
		s.write.RequireRevision(response.GetState().GetRevision())
	}
	segment, err := wire.DecodeSegment(response.GetState().GetSegment())
	return fsm.Content{Segments: []*evaluator.Segment{segment}}, err
}

func (s *editSession) encode(content fsm.Content) (text []byte, err error) {
	if s.noun == "flag" {
		text, err = encodeShortForm(content.Flags[0])
	} else {
		text, err = manifest.Export(content)
	}
	header := fmt.Sprintf("# %s %s in %s. Save and close the editor to see the effect.\n", s.noun, s.key, s.node.Environment)
	return append([]byte(header), text...), err
}

// editUntilValid opens the editor until the server accepts the text in a dry run, or the user gives up. It prints the effect. The content
// is nil if nothing was changed.
func (s *editSession) editUntilValid(ctx context.Context) (*fsm.Content, error) {
	for {
		opened := time.Now()
		if err := s.app.RunEditor(s.path); err != nil {
			return nil, err
		}
		returnedAtOnce := time.Since(opened) < time.Second
		if s.isEmptied() {
			s.app.Notef("the text is empty, so the edit is cancelled; nothing was written")
			return nil, nil
		}
		edited, err := s.parse()
		if err == nil && sameContent(edited, s.stored) {
			s.app.Notef("%s %s is unchanged; nothing was written", s.noun, s.key)
			if returnedAtOnce {
				s.app.Notef("note: the editor returned immediately; if it opens a window, make it wait, as in VISUAL='code --wait'")
			}
			return nil, nil
		}
		correctable := err != nil
		if err == nil {
			err = s.preview(ctx, edited)
			correctable = connect.CodeOf(err) == connect.CodeInvalidArgument
		}
		if err == nil {
			return &edited, nil
		}
		if !correctable || s.terminal == nil {
			return nil, err
		}
		s.app.Notef("%s", failure.From(err).Lines())
		if !s.app.Ask(ctx, s.terminal, "Edit again?") {
			return nil, failure.New("", "nothing was written")
		}
	}
}

// isEmptied reports whether the edited file has only comments and blank lines.
func (s *editSession) isEmptied() bool {
	text, err := os.ReadFile(s.path) // parse reports the error
	for line := range bytes.Lines(text) {
		if line = bytes.TrimSpace(line); len(line) > 0 && line[0] != '#' {
			return false
		}
	}
	return err == nil
}

func sameContent(a, b fsm.Content) bool {
	return slices.EqualFunc(a.Flags, b.Flags, func(a, b *evaluator.Flag) bool { return bytes.Equal(a.Canonical(), b.Canonical()) }) &&
		slices.EqualFunc(a.Segments, b.Segments, func(a, b *evaluator.Segment) bool { return bytes.Equal(a.Canonical(), b.Canonical()) })
}

// parse reads the edited file and prints its errors. The server reports the warnings.
func (s *editSession) parse() (fsm.Content, error) {
	text, err := os.ReadFile(s.path)
	content, findings := manifest.Parse(manifest.Source{Name: filepath.Base(s.path), Data: text, Err: err})
	findings = slices.DeleteFunc(findings, func(f manifest.Finding) bool { return f.Severity != manifest.SeverityError })
	if len(findings) > 0 {
		flagfiles.PrintFindings(s.app, findings)
		return content, failure.New("", "the text has %s", english.Plural(len(findings), "error", ""))
	}
	switch count := len(content.Flags) + len(content.Segments) + len(content.Schedules) + len(content.Templates); {
	case count == 1 && s.noun == "flag" && len(content.Flags) == 1 && content.Flags[0].Key == s.key:
		content.Flags[0] = restoreLayout(content.Flags[0], s.stored.Flags[0])
	case count == 1 && s.noun == "segment" && len(content.Segments) == 1 && content.Segments[0].Key == s.key:
	default:
		return content, failure.New("", "the text must define the %s %s and nothing else; a key cannot be changed", s.noun, s.key)
	}
	return content, nil
}

// preview validates the edit in a dry run, and prints what changes and its effect on users.
func (s *editSession) preview(ctx context.Context, edited fsm.Content) error {
	dryRun := *s.write
	dryRun.DryRun, dryRun.WaitForClients, dryRun.Quiet = true, false, true
	var receipt *hoistv1.Receipt
	var err error
	if s.noun == "flag" {
		put := putFlag(s.encodeFlag(edited), "")
		var response *hoistv1.FlagReceipt
		response, err = command.Send(ctx, s.app, &dryRun, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
			return put.call(ctx, s.node, s.key, o)
		})
		receipt = response.GetReceipt()
	} else {
		var response *hoistv1.SegmentReceipt
		response, err = command.Send(ctx, s.app, &dryRun, s.putSegment(edited))
		receipt = response.GetReceipt()
	}
	if err != nil {
		return err
	}
	for _, line := range manifest.Describe(s.stored, edited, false) {
		s.app.Notef("~ %s", line)
	}
	s.app.NoteEffect(receipt)
	s.write.EffectShown, s.write.ShownWarnings = true, output.WarningTexts(output.Warnings(receipt, s.app.ScopedOptions()))
	for _, warning := range s.write.ShownWarnings {
		s.app.Notef("warning: %s", warning)
	}
	return nil
}

// encodeFlag returns the edited flag with a removal for each end date that the user has deleted.
func (s *editSession) encodeFlag(edited fsm.Content) *hoistv1.Flag {
	flag := wire.EncodeFlag(edited.Flags[0])
	flag.Until = enddate.Dates(flag.GetUntil()).Replacing(s.stored.Flags[0].Until)
	return flag
}

func (s *editSession) putSegment(edited fsm.Content) func(context.Context, *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error) {
	segment := wire.EncodeSegment(edited.Segments[0])
	segment.Until = enddate.Dates(segment.GetUntil()).Replacing(s.stored.Segments[0].Until)
	return func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.SegmentReceipt, error) {
		return s.node.Segments.Put(ctx, &hoistv1.PutSegmentRequest{Environment: s.node.Environment, Segment: segment, Write: o})
	}
}

func (s *editSession) send(ctx context.Context, edited fsm.Content) error {
	if s.write.EditChange != "" { // a change request has no revision on which the write could depend
		current, err := s.load(ctx)
		if err != nil {
			return err
		}
		if !sameContent(current, s.stored) {
			return &failure.Error{Code: failure.ExitConflict,
				Message: fmt.Sprintf("%s %s was edited in the meantime; hoist change get %s shows it", s.noun, s.key, s.write.EditChange)}
		}
	}
	if s.noun == "flag" {
		return writeFlag(ctx, s.app, s.node, s.write, s.key, putFlag(s.encodeFlag(edited), "changed"))
	}
	return writeSegment(ctx, s.app, s.node, s.write, s.key, "changed", s.putSegment(edited))
}

// keepText adds to an error how to continue with the user's text.
func (s *editSession) keepText(ctx context.Context, err error) error {
	kept := *failure.From(err)
	kept.Message += "\n  your text is kept in " + s.path
	switch code := model.Kind(client.Info(err).GetCode()); {
	case code == model.KindConflict && s.write.Conditional:
		s.write.Conditional = false
		if _, err := s.load(ctx); err != nil { // it takes the new revision
			return &kept
		}
		kept.Message += "\n  --resume does not merge: copy the other edit into your text, or it is overwritten"
		kept.Try = fmt.Sprintf("to see the other edit: hoist %s history %s -e %s; to continue: %s",
			s.noun, s.key, s.node.Environment, s.resumeCommand())
	case code == model.KindProtected && s.write.Change == "":
		kept.Try = s.resumeCommand() + " --change TITLE"
	case kept.Try == "":
		kept.Try = s.resumeCommand()
	default:
		kept.Try += "; to continue: " + s.resumeCommand()
	}
	return &kept
}

// resumeCommand returns the command line that continues with the edited file.
func (s *editSession) resumeCommand() string {
	line := fmt.Sprintf("hoist %s edit %s -e %s%s --resume %s", s.noun, s.key, s.node.Environment, s.node.Options, s.path)
	line += s.write.StartOption()
	switch {
	case s.write.EditChange != "":
		if s.write.ReplaceChange {
			line += " --replace-change"
		}
		return line + " --edit-change " + s.write.EditChange
	case s.write.Change != "":
		line += fmt.Sprintf(" --change %q", s.write.Change)
	}
	return fmt.Sprintf("%s --if-revision %d", line, s.write.IfRevision)
}
