// This file connects the collector of exposures and outcomes to the API, the journal and Prometheus.

package server

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/journal"
	"github.com/hoistflags/hoist/cmd/hoist/internal/export"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/collector"
	promsource "github.com/hoistflags/hoist/rollout/provider/prometheus"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// events adapts the collector to the API.
type events struct {
	*collector.Collector
	store    *fsm.Store
	journal  *journal.Journal // nil for an in-memory server
	exporter *export.Exporter // nil: export is off
	stop     func()           // waits for the collector to exit
}

// startEvents starts the collector. It replays the journal in the background, so that startup does not wait for it.
func startEvents(c *Config, node *cluster.Node, store *fsm.Store) (*events, error) {
	meter, err := newEventMeter(c.Registry)
	if err != nil {
		return nil, err
	}
	e := &events{store: store}
	cfg := collector.Config{
		Store:        store,
		Cluster:      node,
		Meters:       meter,
		Logger:       c.Cluster.Logger,
		Now:          c.now,
		Counters:     promsource.New(c.Integrations),
		MemoryBudget: newEventBudget(store).bytes,
	}
	e.exporter, err = startExport(c, node)
	if err != nil {
		return nil, err
	}
	if e.exporter != nil {
		cfg.Export, cfg.ExportPeriods = e.exporter.Append, e.exporter.AppendPeriods
	}
	e.Collector = collector.New(cfg)
	if dir := c.Cluster.DataDir; dir != "" {
		e.journal, err = node.OpenEvents(filepath.Join(dir, "events"), e.Received)
		if err != nil {
			return nil, errors.Join(err, e.closeExport())
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if e.journal != nil {
			e.Open(e.journal)
		}
		e.Run(ctx)
	}()
	e.stop = func() { cancel(); <-done }
	return e, nil
}

// Close flushes pending events. It must be called before the node is closed.
func (e *events) Close() error {
	e.stop()
	if e.journal == nil {
		return e.closeExport()
	}
	return errors.Join(e.journal.Close(), e.closeExport())
}

// Record implements transport's service.Events.
func (e *events) Record(_ context.Context, scope model.Scope, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error) {
	if len(r.GetExposures())+len(r.GetOutcomes()) == 0 {
		return &hoistv1.RecordEventsResponse{DeclaredAttributes: declaredAttributes(e.store.State(), scope)}, nil
	}
	batch := collector.Events{SentAt: timeOf(r.GetSentAt()), FromClient: r.GetFromClient(), FromAnyone: r.GetFromAnyone()}
	for _, x := range r.GetExposures() {
		batch.Exposures = append(batch.Exposures, collector.Exposure{
			Flag:       x.GetFlag(),
			Variant:    x.GetVariant(),
			Label:      x.GetLabel(),
			Units:      x.GetUnits(),
			At:         timeOf(x.GetAt()),
			Attributes: x.GetAttributes(),
		})
	}
	for _, x := range r.GetOutcomes() {
		batch.Outcomes = append(batch.Outcomes, collector.Outcome{
			Event: x.GetEvent(),
			Units: x.GetUnits(),
			Value: x.GetValue(),
			ID:    x.GetId(),
			At:    timeOf(x.GetAt()),
		})
	}
	found, err := e.Ingest(scope, batch)
	if errors.Is(err, collector.ErrBusy) {
		return nil, &model.Error{
			Kind:   model.KindOverloaded,
			Op:     "record events",
			Detail: "this server is at its event ingestion limit; retry the batch on any server",
		}
	}
	out := &hoistv1.RecordEventsResponse{}
	for _, f := range found {
		out.Results = append(out.Results, &hoistv1.EventResult{Result: string(f.Result), Events: int32(f.Events), Detail: f.Detail})
	}
	return out, err
}

func declaredAttributes(state *fsm.State, scope model.Scope) (declared []*hoistv1.DeclaredAttributes) {
	for env, x := range state.Experiments() {
		if names := x.Attributes(); len(names) > 0 && env.Tenant() == scope.Tenant && env.Key() == scope.Environment {
			declared = append(declared, &hoistv1.DeclaredAttributes{Label: x.Owner(), Names: names})
		}
	}
	return declared
}

func timeOf(t *timestamppb.Timestamp) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.AsTime()
}

// eventMeter counts events by result.
type eventMeter struct{ *prometheus.CounterVec }

// newEventMeter registers the event counter. It returns nil if registry is nil.
func newEventMeter(registry *prometheus.Registry) (collector.Meters, error) {
	if registry == nil {
		return nil, nil //nolint:nilnil // nothing is measured
	}
	m := eventMeter{prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "hoist_events_total", Help: "Exposures and outcomes received by this server, by result."}, []string{"result"})}
	for _, r := range collector.Results() { // initialize every series, since one that appears late looks like a jump
		m.WithLabelValues(string(r))
	}
	return m, registry.Register(m)
}

func (m eventMeter) Counted(r collector.Result, events int) {
	m.WithLabelValues(string(r)).Add(float64(events))
}
