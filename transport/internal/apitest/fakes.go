package apitest

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	jsonv2 "github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
)

// CatchingUpNode is a node that lags behind its peers until the test ends its catch-up.
type CatchingUpNode struct {
	*Node
	Lagging atomic.Bool
	Ended   chan error
}

func (n *CatchingUpNode) Behind() bool { return n.Lagging.Load() }

func (n *CatchingUpNode) Waiting() string { return "catching up" }

func (n *CatchingUpNode) CaughtUp(context.Context) error { return <-n.Ended }

// DiscardWriter is a ResponseWriter for benchmarks that discards the body.
type DiscardWriter struct{ Headers http.Header }

func (w *DiscardWriter) Header() http.Header { return w.Headers }

func (w *DiscardWriter) Write(b []byte) (int, error) { return len(b), nil }

func (w *DiscardWriter) WriteHeader(int) {}

// JSONPlans reads plans and budgets as plain JSON.
type JSONPlans struct{}

func (JSONPlans) Parse(document []byte) (*model.Plan, []string, error) {
	p := &model.Plan{}
	return p, []string{"a warning"}, jsonv2.Unmarshal(document, p)
}

func (JSONPlans) ParseBudget(document []byte) (*model.Budget, error) {
	b := &model.Budget{}
	return b, jsonv2.Unmarshal(document, b)
}

// MidnightCalendar is a fake calendar. Every cron expression matches the next midnight UTC, and Berlin is UTC+1.
type MidnightCalendar struct{}

func (MidnightCalendar) Next(cron, zone string, t time.Time) (time.Time, error) {
	switch {
	case strings.HasSuffix(zone, "Nowhere"):
		return t, errors.New("no such time zone")
	case len(strings.Fields(cron)) != 5:
		return t, errors.New("five fields")
	}
	return t.Add(24 * time.Hour).Truncate(24 * time.Hour), nil
}

func (MidnightCalendar) Local(shown time.Time, zone string) (time.Time, error) {
	if zone == "Europe/Berlin" {
		return shown.Add(-time.Hour), nil
	}
	return shown, nil
}

// WithCalendars enables schedules, with MidnightCalendar.
func WithCalendars(c *transport.Config) { c.Calendars = MidnightCalendar{} }
