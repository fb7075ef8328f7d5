package changecmd

import (
	"context"
	"reflect"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// baseCheck implements "hoist diff --base". Without it, one conflict on the main branch would fail every pull request, including one
// that disables another flag.
type baseCheck struct {
	app    *command.App
	node   *remote.Node
	source flagfiles.Source
	commit string
}

// excuseEarlierFailures turns the failures of a diff into warnings if the files have not caused them since the commit.
func (b baseCheck) excuseEarlierFailures(
	ctx context.Context, files *flagfiles.Loaded, request *hoistv1.DiffRequest, response *hoistv1.DiffResponse,
) error {
	base, err := flagfiles.ReadCommit(ctx, b.app, b.source, b.commit)
	if base == nil {
		return err
	}
	const kind, prefix = "earlier", "not caused by these edits: "
	before, isUnchanged := flagfiles.Definitions(base.Content), map[string]bool{}
	for name, definition := range flagfiles.Definitions(files.Content) {
		isUnchanged[flagfiles.NodeOf(name)] = reflect.DeepEqual(before[name], definition)
	}
	for name := range before {
		if _, remains := isUnchanged[flagfiles.NodeOf(name)]; !remains {
			isUnchanged[flagfiles.NodeOf(name)] = false
		}
	}
	for _, w := range response.GetWarnings() {
		if unchanged, isInEither := isUnchanged[w.GetItem()]; drift.IsWithheld(w.GetKind()) && (unchanged || !isInEither) {
			w.Kind, w.Message = kind, prefix+w.GetMessage()
		}
	}
	if response.GetRejection() == "" {
		return nil
	}
	request = proto.CloneOf(request)
	request.Manifest, request.Impact = base.Manifest(), false
	if earlier, err := flagfiles.Diff(ctx, b.node, request); err == nil && earlier.GetRejection() == response.GetRejection() {
		response.Warnings = append(withoutRejection(response),
			&hoistv1.ManifestWarning{Kind: kind, Message: prefix + "an apply would fail: " + response.GetRejection()})
		response.Rejection = ""
	}
	return nil
}
