package cluster_test

import (
	"crypto/rand"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
)

func TestReadBackupFile_RejectsEndlessFileOfAnotherKind(t *testing.T) {
	_, err := cluster.ReadBackupFile(rand.Reader)
	require.ErrorContains(t, err, "invalid backup file")
}
