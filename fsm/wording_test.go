package fsm_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

func TestReword(t *testing.T) {
	t.Parallel()
	for stored, shown := range map[string]string{
		`the seat rule:beta of flag "f" belongs to rollout/r-1; end that first`: `rollout/r-1 controls the rule:beta of flag "f"; end that first`,
		"its seat enabled belongs to schedule/s2 now; end that first":           "schedule/s2 controls the on/off switch now; end that first",
		"the tenant is frozen until somebody unfreezes it by ann: outage":       "the tenant is frozen by ann until somebody unfreezes it: outage",
		"the seat default belonged to rollout/r-1":                              "rollout/r-1 controlled the default",
		"ILLEGAL: rollout.skip: it is the last step; what follows is landing":   "ILLEGAL: rollout.skip: it is the last step; after it the rollout completes",
		`there is no flag "seat-map" on the landing page`:                       `there is no flag "seat-map" on the landing page`,
	} {
		require.Equal(t, shown, fsm.Reword(stored))
		require.Equal(t, shown, fsm.Reword(shown), "a text may be reworded twice on its way")
	}
}

func TestNoOldWordReachesPeople(t *testing.T) {
	t.Parallel()
	literal := regexp.MustCompile(`"(?:[^"\\\n]|\\.)*"`)
	old := regexp.MustCompile(`\b(seats?|land|landed|landings?|drives|exposures?|pilot|courier|thaw|grave)\b`)
	reworded := 0
	for _, pattern := range []string{"*.go", "model/*.go"} {
		files, err := filepath.Glob(pattern)
		require.NoError(t, err)
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			for _, text := range literal.FindAllString(string(source), -1) {
				if strings.Contains(text, " ") && old.MatchString(text) {
					reworded++
					require.NotRegexp(t, old, fsm.Reword(text), "%s: a released text gets a row in wording.go, a new one says it plainly", file)
				}
			}
		}
	}
	require.Positive(t, reworded)
}
