package operations

import (
	"context"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/warnings"
	"github.com/hoistflags/hoist/transport/source"
)

// Merge combines an edit of one flag or segment with the stored definition, for a caller that keeps its own record. It writes nothing.
func (m Manifests) Merge(
	ctx context.Context, state *fsm.State, caller auth.Caller, r *hoistv1.MergeRequest,
) (*hoistv1.MergeResponse, error) {
	scope := caller.Scope(r.GetEnvironment())
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	edit, err := decodeDeclaredEdit(ctx, r)
	if err != nil {
		return nil, err
	}
	_, _, notFound := FindItem(state, ItemRef{Scope: scope, Object: edit.Kind, Key: edit.Key})
	exists, isCreation := notFound == nil, edit.Base.Definition == nil
	if exists && isCreation {
		return nil, &model.Error{Kind: model.KindExists, Op: "merge", Target: string(edit.Kind) + " " + edit.Key,
			Detail: "it exists, so the merge needs a base"}
	}
	merged, items := state.MergeDeclared(env, edit, changereview.CurrentTime(state).UnixMilli())
	isWritten := map[string]bool{}
	var named []string
	for i := range items {
		named = append(named, items[i].NamedPaths...)
		isWritten[items[i].Node] = merged != nil
		items[i].IsEdited = true // the report then names each kept write, instead of counting the items that have any
	}
	options := drift.Options{Applier: fsm.DeclaredApplier}
	return &hoistv1.MergeResponse{
		Merged:    merged,
		Warnings:  warnings.NewDriftReport(state, env, options, items, isWritten).Warnings(fsm.Content{}),
		IsDeleted: !exists && len(env.History(edit.Kind, edit.Key)) > 0,
		Position:  m.Position(state),

		IsOverridden: edit.Kind == model.ObjectFlag && len(env.Overrides(edit.Key)) > 0,
		NamedPaths:   named,
	}, nil
}

// decodeDeclaredEdit decodes and validates the two definitions of a merge.
func decodeDeclaredEdit(ctx context.Context, r *hoistv1.MergeRequest) (edit fsm.DeclaredEdit, err error) {
	edit.Kind = model.ObjectKind(r.GetObject())
	if edit.Kind != model.ObjectFlag && edit.Kind != model.ObjectSegment {
		return edit, FieldProblem("/object", "manifest.options", "invalid object: expected flag or segment")
	}
	err = reserveUpload(ctx, func(e *memoryEstimate) {
		e.add(decodedSize(r.GetDefinition()))
		e.add(decodedSize(r.GetBase()))
	})
	if err != nil {
		return edit, err
	}
	edit.Key, edit.Definition, err = decodeItem(edit.Kind, "/definition", r.GetDefinition())
	if err != nil {
		return edit, err
	}
	if problems := edit.CheckUnmanagedKeys(); len(problems) > 0 {
		return edit, PrefixProblems("/definition", problems)
	}
	if len(r.GetBase()) == 0 {
		return edit, nil
	}
	baseKey, base, err := decodeItem(edit.Kind, "/base", r.GetBase())
	if err != nil {
		return edit, err
	}
	if baseKey != edit.Key {
		return edit, FieldProblem("/base/key", "manifest.options", "the base must have the key of the definition")
	}
	edit.Base = drift.Base{Definition: base, Revision: r.GetBaseRevision(), IsImported: r.GetBaseIsImported()}
	return edit, nil
}

// decodeItem returns the key and the canonical JSON of a valid flag or segment. Its problems begin with path.
func decodeItem(kind model.ObjectKind, path string, record []byte) (key string, canonical []byte, err error) {
	var problems evaluator.Problems
	if kind == model.ObjectSegment {
		segment, err := evaluator.DecodeSegment(record)
		if err != nil {
			return "", nil, PrefixProblems(path, AsProblems(err))
		}
		key, canonical, problems = segment.Key, segment.Canonical(), segment.Check()
	} else {
		flag, err := evaluator.DecodeFlag(record)
		if err != nil {
			return "", nil, PrefixProblems(path, AsProblems(err))
		}
		key, canonical, problems = flag.Key, flag.Canonical(), flag.Check()
	}
	if len(problems) > 0 {
		return "", nil, PrefixProblems(path, problems)
	}
	return key, canonical, nil
}
