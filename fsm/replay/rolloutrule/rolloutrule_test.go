package rolloutrule

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRules_KeepStoredStrings(t *testing.T) {
	require.Equal(t,
		[]string{"D1", "D2", "D3", "D4", "D5", "D6", "D7", "D8", "D9", "D10", "D11"},
		[]string{Ended, Failure, Deadline, Inconclusive, Paused, Blocked, StepPending, EvidenceMissing, EarlyAdvance, Complete, Advance})
}
