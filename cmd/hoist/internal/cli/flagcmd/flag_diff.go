package flagcmd

import (
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// showVersionDiff compares the versions of a flag at two revisions, or the last two versions.
func showVersionDiff(
	ctx context.Context, a *command.App, cmd *cobra.Command, n *remote.Node, request *hoistv1.HistoryRequest, revisions []string,
) error {
	var pair [2]*hoistv1.Version
	if len(revisions) == 0 {
		request.Limit = 2
		response, err := n.Flags.History(ctx, request)
		if err != nil {
			return err
		}
		if len(response.GetVersions()) < 2 {
			return failure.New("", "flag %s has only one version", request.GetKey())
		}
		pair[0], pair[1] = response.GetVersions()[1], response.GetVersions()[0]
	}
	for i, text := range revisions {
		revision, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return failure.Usage(cmd, "invalid revision %q: expected a number from hoist flag history", text)
		}
		// This returns the newest version up to the revision. Require an exact match, so that a typo does not compare the wrong version.
		response, err := n.Flags.History(ctx, &hoistv1.HistoryRequest{
			Environment: request.GetEnvironment(),
			Key:         request.GetKey(),
			Before:      revision + 1,
			Limit:       1,
		})
		if err != nil {
			return err
		}
		if versions := response.GetVersions(); len(versions) == 1 {
			pair[i] = versions[0]
		}
		if pair[i].GetRevision() != revision {
			return &failure.Error{
				Code:    failure.ExitNotFound,
				Message: fmt.Sprintf("flag %s has no version at revision %d", request.GetKey(), revision),
				Try:     "hoist flag history " + request.GetKey(),
			}
		}
	}
	if a.Output != "table" && a.Output != "wide" {
		return showHistoryRecords(a, &hoistv1.HistoryResponse{Versions: pair[:]})
	}
	lines, err := flagfiles.DiffVersions("flag", pair[0], pair[1])
	if err != nil {
		return err
	}
	a.Print("%s: revision %d (%s, %s) → %d (%s, %s)\n", request.GetKey(), pair[0].GetRevision(),
		output.Time(pair[0].GetAt()), output.Attribution(pair[0]),
		pair[1].GetRevision(), output.Time(pair[1].GetAt()), output.Attribution(pair[1]))
	if len(lines) == 0 {
		lines = []string{"the versions are identical"}
	}
	for _, line := range lines {
		a.Print("  %s\n", line)
	}
	return nil
}
