package flagcmd

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// A segment can have any number of versions, each of several megabytes.
func TestRestore_FetchesOnlyTwoVersions(t *testing.T) {
	sent := 0
	history := func(_ context.Context, r *hoistv1.HistoryRequest) (*hoistv1.HistoryResponse, error) {
		out := &hoistv1.HistoryResponse{}
		for revision := uint64(5000); revision > 0 && len(out.Versions) < int(r.GetLimit()); revision -= 2 {
			if r.GetBefore() == 0 || revision < r.GetBefore() {
				out.Versions = append(out.Versions, &hoistv1.Version{Revision: revision})
				sent++
			}
		}
		return out, nil
	}
	now, then, err := fetchRestoreVersions(t.Context(), history, "dev", "segment", "staff", 10)
	require.NoError(t, err)
	require.Equal(t, []uint64{5000, 10}, []uint64{now.GetRevision(), then.GetRevision()})
	require.Equal(t, 2, sent)
	for _, none := range []uint64{0, 11, 6000} {
		_, _, err = fetchRestoreVersions(t.Context(), history, "dev", "segment", "staff", none)
		require.ErrorContains(t, err, "has no version at revision")
	}
}

// fixedHistory is a flag service that only lists versions.
type fixedHistory struct {
	hoistv1connect.FlagServiceClient
	versions []*hoistv1.Version
}

func (h fixedHistory) History(context.Context, *hoistv1.HistoryRequest) (*hoistv1.HistoryResponse, error) {
	return &hoistv1.HistoryResponse{Versions: slices.Clone(h.versions)}, nil
}

func TestUndo_RecognizesExpiryOfVersion7(t *testing.T) {
	check := func(revision uint64, remainingKeys string) error {
		n := &remote.Node{}
		n.Flags = fixedHistory{versions: []*hoistv1.Version{
			targetsVersion(3, "schedule.move", remainingKeys),
			targetsVersion(2, "flag.put", `"acme","globex"`),
			targetsVersion(1, "flag.put", `"acme"`),
		}}
		last := &hoistv1.AuditRow{Revision: revision, Verb: "schedule.move"}
		return checkUndoIsIntended(t.Context(), &command.App{}, n, &command.Writing{}, "f", last)
	}
	var rejection *failure.Error
	require.ErrorAs(t, check(3, `"globex"`), &rejection)
	require.Contains(t, rejection.Message, "follows from an end date")
	require.Contains(t, rejection.Try, "restore f --revision 1")
	require.NoError(t, check(3, `"acme","globex"`), "a schedule with another action")
	require.NoError(t, check(4, `"globex"`), "a later run that wrote no version")
}

func targetsVersion(revision uint64, verb, keys string) *hoistv1.Version {
	record := `{"key":"f","type":"boolean","rules":[{"id":"targets-on",` +
		`"if":[{"attribute":"targetingKey","operator":"in","values":[` + keys + `]}],"then":{"variant":"on"}}]}`
	return &hoistv1.Version{Revision: revision, Verb: verb, At: &timestamppb.Timestamp{Seconds: 1}, Record: []byte(record)}
}

func TestRestore_DiffKeepsDatesOfVersion7(t *testing.T) {
	diff := func(versions ...*hoistv1.Version) string {
		var out strings.Builder
		first := targetsVersion(1, "flag.put", `"acme","globex"`)
		target := withScheduledEnds(first, append(versions, first))
		require.NoError(t, showRestoreDiff(&command.App{Stdout: &out, Output: "table"}, versions[0], target, "flag"))
		return out.String()
	}
	expiry, dated := targetsVersion(2, "schedule.move", `"globex"`), targetsVersion(3, "flag.migrate", `"globex"`)
	dated.Record = flagOfVersion(dated).WithDates(map[string]string{"globex": "2999-01-01T00:00:00Z"}).Canonical()
	require.Empty(t, diff(expiry))
	require.Empty(t, diff(dated, expiry))
	require.Empty(t, diff(targetsVersion(3, "flag.put", `"acme","globex"`), expiry), "added again")
	require.Contains(t, diff(targetsVersion(2, "flag.put", `"globex"`)), "acme")
	dated.Verb = "flag.put"
	require.Contains(t, diff(dated, expiry), "(none)")
}
