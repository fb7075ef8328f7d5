package client_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/counter"
)

func TestGetters_CountReturnedVariant(t *testing.T) {
	var counts counter.Counter
	c := newClientWithSampleFlags(t).CountInto(&counts)
	c.Bool("rule", false, proPlanUser)
	c.BoolDetails("rule", false, proPlanUser)
	c.Bool("rule", false, nil)
	c.Int("text", 0, proPlanUser)
	c.String("split", "", nil)
	c.String("dark", "", proPlanUser)
	c.Bool("nothing", false, proPlanUser)
	usage, _ := counts.Take()
	var got []string
	for _, n := range usage.GetCounts() {
		got = append(got, fmt.Sprintf("%s/%s %d", n.GetFlag(), n.GetVariant(), n.GetCount()))
	}
	require.Equal(t, []string{"dark/ 1", "rule/off 1", "rule/on 2", "split/ 1", "text/ 1"}, got)
	require.Len(t, usage.GetUnknownKeys(), 1)
	require.Equal(t, "nothing", usage.GetUnknownKeys()[0].GetKey())
}
