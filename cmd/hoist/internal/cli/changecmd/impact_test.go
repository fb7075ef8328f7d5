package changecmd

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestFormatPercentage_NeverRoundsToNoneOrAll(t *testing.T) {
	for part, want := range map[uint32]string{0: "0%", 1: "<0.1%", 2500: "25%", 9999: ">99.9%", 10_000: "100%"} {
		require.Equal(t, want, formatPercentage(part, 10_000))
	}
}

func TestDescribeImpact_ListsNewFlagsLast(t *testing.T) {
	p := &hoistv1.PreviewResponse{People: 2}
	for i := range maxImpactRows {
		p.Flags = append(p.Flags, &hoistv1.PreviewedFlag{Key: fmt.Sprint("a", i), Change: "added", People: 2})
	}
	p.Flags = append(p.Flags, &hoistv1.PreviewedFlag{Key: "payments", Change: "modified", People: 1})
	require.Equal(t, "payments", describeImpact(p, func(text string) string { return text }).rows[0][0])
}
