package operations_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// divergingRequests returns the warnings of a diff about the open requests of an environment.
func (f *fixture) divergingRequests(scope model.Scope, files ...*evaluator.Flag) []string {
	f.t.Helper()
	out, err := f.Manifests.Diff(f.t.Context(), f.state(), f.admin,
		&hoistv1.DiffRequest{Environment: scope.Environment, Manifest: manifestOfFlags(files...), OverwriteDrift: true})
	require.NoError(f.t, err)
	return linesWith(manifestWarningLines(out.GetWarnings()), "request: ")
}

func TestManifestDiff_NamesRequestsThatDivergeFromFiles(t *testing.T) {
	t.Parallel()
	const remedy = "; make the same edit in the files, or run: hoist change cancel ID"
	put := func(flag *evaluator.Flag) fsm.Command { return fsm.PutFlag{Scope: dev, Flag: flag} }
	turnOff := put(flagServing(t, "pay", "off"))
	for name, c := range map[string]struct {
		open func(f *fixture) string
		want string
	}{
		"pending": {func(f *fixture) string { return f.openChangeOf(dev, turnOff) },
			`request: open change request ID ("setup") would make flag pay differ from the files` + remedy},
		"scheduled": {func(f *fixture) string { return f.scheduleRequest(1, turnOff) },
			`request: open change request ID ("later") would make flag pay differ from the files at ` +
				hoursAhead(1).Format(time.RFC3339) + remedy},
		"promotion": {func(f *fixture) string {
			f.putFlags(staging, flagServing(f.t, "pay", "off"))
			f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{"staging"}}})
			return f.promoteAll(staging, dev)
		}, `request: open promotion ID ("forced full promotion from staging to dev") would make flag pay differ from the files; ` +
			"make the same edit in the files, or run: hoist promotion cancel ID"},
		"cancelled": {func(f *fixture) string {
			id := f.openChangeOf(dev, turnOff)
			f.moveChange(f.admin, id, fsm.ChangeActionCancel)
			return id
		}, ""},
		"review of an emergency change": {func(f *fixture) string {
			f.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Protected: new(true)}})
			f.mustSetEnabled(dev, "pay", false, &writeOptions{Comment: "incident"})
			review := f.env(dev).Changes()[0]
			require.Equal(f.t, fsm.ChangeReview, review.Kind)
			return review.ID
		}, ""},
		"flag outside the files": {func(f *fixture) string { return f.openChangeOf(dev, put(booleanFlag(f.t, "cart"))) }, ""},
		"edit that matches the files": {func(f *fixture) string {
			f.apply(turnOff)
			return f.openChangeOf(dev, put(booleanFlag(f.t, "pay")))
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.putFlags(dev, booleanFlag(t, "pay"))
			id := c.open(f)
			require.Equal(t, strings.ReplaceAll(c.want, "ID", id), strings.Join(f.divergingRequests(dev, booleanFlag(t, "pay")), "\n"))
		})
	}
}

func TestManifestDiff_LimitsDivergingRequestsAndItems(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var files []*evaluator.Flag
	var commands []fsm.Command
	for _, key := range strings.Fields("a b c d e f") {
		files, commands = append(files, booleanFlag(t, key)), append(commands, fsm.SetEnabled{Scope: dev, Key: key})
	}
	f.putFlags(dev, files...)
	f.openChangeOf(dev, commands...)
	requireLines(t, 1, f.divergingRequests(dev, files...), "would make flag a, flag b, flag c, flag d, flag e and 1 more differ")
	requireLines(t, 1, f.divergingRequests(dev, files[:5]...), "flag d, flag e differ")

	for range 21 {
		f.openChangeOf(dev, commands[0])
	}
	require.Equal(t, []string{"request: further open requests differ from the files; to list all open requests: hoist change list --open"},
		f.divergingRequests(dev, files...)[20:])
}

func TestManifestApply_DoesNotWarnOfRequestThatItReplaces(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustApplyFiles(dev, manifestOfFlags(booleanFlag(t, "pay")))
	id := f.openChangeOf(dev, fsm.SetEnabled{Scope: dev, Key: "pay"})
	require.Empty(t, f.mustApplyFiles(dev, manifestOfFlags(flagServing(t, "pay", "off")), &writeOptions{ChangeId: id}).GetWarnings())
}
