package client

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

// newTestReporter returns a reporter without a server, and a function that reports an exposure to it.
func newTestReporter(t *testing.T) (*Reporter, func(*evaluator.Context)) {
	definition, err := evaluator.DecodeFlag(
		[]byte(`{"key":"f","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"default":{"label":"experiment/x","split":{"weights":[{"variant":"on","weight":50000},{"variant":"off","weight":50000}]}}}`))
	require.NoError(t, err)
	flag, err := evaluator.Compile(definition)
	require.NoError(t, err)
	p := newReporter(evaluator.NewLive(evaluator.EmptySnapshot("")), nil, slog.New(slog.DiscardHandler))
	return p, func(c *evaluator.Context) {
		p.Exposed(flag, &evaluator.Result{Variant: "on", Label: "experiment/x"}, c)
	}
}

func TestReporter_CopiesIDsFromAParsedContext(t *testing.T) {
	p, expose := newTestReporter(t)
	buffer := []byte(`{"targetingKey":"user-1"}`)
	var c evaluator.Context
	require.NoError(t, evaluator.ParseContext(buffer, &c))
	expose(&c)
	p.Track("purchase", &c, 1)
	clear(buffer)
	batch, _ := p.nextBatch()
	require.Equal(t, "user-1", batch.GetExposures()[0].GetUnits()["targetingKey"])
	require.Equal(t, "user-1", batch.GetOutcomes()[0].GetUnits()["targetingKey"])
}

func TestReporter_ReportsADroppedExposureAtTheNextEvaluation(t *testing.T) {
	p, expose := newTestReporter(t)
	for i := range maxQueuedEvents {
		expose(evaluator.NewContext(fmt.Sprint("user-", i)))
	}
	late := evaluator.NewContext("late")
	expose(late) // the queue is full
	for more := true; more; {
		_, more = p.nextBatch()
	}
	expose(late)
	expose(late)
	expose(evaluator.NewContext("user-0"))
	batch, _ := p.nextBatch()
	require.Len(t, batch.GetExposures(), 1)
	require.Equal(t, "late", batch.GetExposures()[0].GetUnits()["targetingKey"])
}

func TestTrack_WarnsAfterClose(t *testing.T) {
	var log strings.Builder
	reporter, _ := newTestReporter(t)
	c := &Client{clientState: &clientState{events: reporter, warnings: newWarnings(slog.New(slog.NewTextHandler(&log, nil)))}}
	c.closed.Store(true)
	c.Track("purchase", evaluator.NewContext("ann"), 1)
	require.Contains(t, log.String(), errClosed.Error())
}

func TestReporter_WarnsOnceAboutDroppedEvents(t *testing.T) {
	var log strings.Builder
	reporter, _ := newTestReporter(t)
	reporter.logger, reporter.dropped = slog.New(slog.NewTextHandler(&log, nil)), 3
	reporter.nextBatch()
	reporter.nextBatch()
	require.Equal(t, 1, strings.Count(log.String(), "experiment events were dropped"))
	require.Contains(t, log.String(), "events=3")
}
