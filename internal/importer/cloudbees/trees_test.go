package cloudbees_test

import (
	"cmp"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/importer/cloudbees"
	"github.com/hoistflags/hoist/internal/manifest"
)

// realTree is one line of trees.json.
type realTree struct {
	Dir                           string
	Flags, TargetGroups           int
	ArchivedFlags                 int
	UnparsableFiles               int
	DuplicateNames                int
	FlagsDisabled                 int
	SplitValues, ScheduledValues  int
	UnknownTargetGroupsReferenced []string
	UnknownFlagsReferenced        []string
}

func realTrees(t testing.TB) []realTree {
	t.Helper()
	var list []realTree
	readJSON(t, sharedDataPath(t, "trees.json"), &list)
	require.NotEmpty(t, list)
	if testing.Short() { // parsing is single-threaded, so large trees add nothing under the slow race detector
		slices.SortFunc(list, func(a, b realTree) int { return cmp.Compare(a.Flags, b.Flags) })
		list = list[:min(4, len(list))]
	}
	return list
}

func importTree(t testing.TB, dir string) *cloudbees.Imported {
	t.Helper()
	imported, err := cloudbees.Import(os.DirFS(sharedDataPath(t, dir)), cloudbees.Options{})
	require.NoError(t, err)
	return imported
}

func TestImport_RealTreesHaveExpectedCounts(t *testing.T) {
	for _, want := range realTrees(t) {
		t.Run(want.Dir, func(t *testing.T) {
			got := importTree(t, want.Dir)
			for _, f := range got.Findings {
				require.NotEqual(t, manifest.SeverityError, f.Severity, f.String())
			}
			s := got.Summary
			require.Equal(t, want.Flags, s.Flags, "flags")
			require.Equal(t, want.TargetGroups, s.Groups, "target groups")
			require.Equal(t, want.ArchivedFlags, s.Archived, "archived flags")
			require.Equal(t, want.UnparsableFiles, s.Unparsable, "files that do not parse")
			require.Equal(t, want.DuplicateNames, s.Duplicates, "repeated names")
			require.Equal(t, want.FlagsDisabled, s.Disabled, "disabled flags")
			require.Equal(t, want.SplitValues, s.Splits, "splits")
			require.Equal(t, want.ScheduledValues, s.Schedules, "schedules")
			require.Equal(t, want.UnknownTargetGroupsReferenced, s.UnknownGroups)
			require.Equal(t, want.UnknownFlagsReferenced, s.UnknownFlags)
			require.Len(t, got.Content.Flags, want.Flags+want.ArchivedFlags)
			require.Len(t, got.Content.Segments, want.TargetGroups)
		})
	}
}
