package flagfiles

import (
	"context"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
)

// Inherit copies the owners and schemas of existing objects to content from another system, whose format cannot express them. It reports
// whether it copied any.
func Inherit(present, imported fsm.Content) (copied bool) {
	flags, owners := map[string]*evaluator.Flag{}, map[string]string{}
	for _, f := range present.Flags {
		flags[f.Key] = f
	}
	for _, s := range present.Segments {
		owners[s.Key] = s.Owner
	}
	for _, f := range imported.Flags {
		if old := flags[f.Key]; old != nil {
			f.Owner, f.Schema = old.Owner, old.Schema
			copied = copied || f.Owner != "" || f.Schema != nil
		}
	}
	for _, s := range imported.Segments {
		s.Owner = owners[s.Key]
		copied = copied || s.Owner != ""
	}
	return copied
}

// InheritFrom applies Inherit to the content of a CloudBees tree, and does nothing for hoist's own format. If it copies a field, it makes
// a direct write conditional, so that the copy cannot overwrite a concurrent edit. w is nil if nothing will be written.
func (s *Source) InheritFrom(ctx context.Context, n *remote.Node, content fsm.Content, w *command.Writing) error {
	if s.Format != FormatCloudBees {
		return nil
	}
	present, revision, err := DeclaredAt(ctx, n)
	if err != nil {
		return err
	}
	if Inherit(present, content) && w != nil && !w.Conditional && !w.GoesIntoRequest() {
		w.Conditional, w.IfRevision = true, revision
	}
	return nil
}
