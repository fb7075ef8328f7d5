package operations_test

import (
	"testing"
	"time"

	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/source"
)

type nodeWithTimeOffset struct {
	source.Node
	offset time.Duration
}

func (n nodeWithTimeOffset) TimeOffset() (time.Duration, bool) { return n.offset, true }

func TestScheduledWrite_WarnsOfWrongClusterTime(t *testing.T) {
	t.Parallel()
	for offset, want := range map[time.Duration]string{time.Second: "", time.Hour: "1h ahead of", -time.Hour: ""} {
		f := newFixture(t, func(c *operations.Config) { c.Node = nodeWithTimeOffset{c.Node, offset} })
		requireWarning(t, "", f.mustPut(dev, booleanFlag(t, "pay")), problem.ClusterTime)
		later := &writeOptions{StartAt: time.Now().Add(24 * time.Hour).Format(time.RFC3339)}
		requireLines(t, min(len(want), 1), warningsWithCode(f.mustSetEnabled(dev, "pay", false, later), problem.ClusterTime), want)
	}
}
