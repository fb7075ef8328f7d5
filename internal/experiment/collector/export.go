package collector

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// Events are exported after validation and before counting. So the export has every counted event, the users that sampling leaves out, and
// the batches that a client sends again.

// exportExposure queues a valid exposure for the export.
func (in *ingestion) exportExposure(s *subject, e *Exposure, at time.Time) {
	if in.c.cfg.Export == nil {
		return
	}
	attributes, _ := s.readAttributes(func(name string) string { return e.Attributes[name] }) // ingestion.attributes reports the problem
	in.exported.Exposures = append(in.exported.Exposures, s.exportedExposure(s.unit(e.Units), e.Variant, at, attributes))
}

// exportedExposure returns an exposure that has only the subject's unit and declared attributes.
func (s *subject) exportedExposure(unit, variant string, at time.Time, a *outcomes.Attributes) Exposure {
	e := Exposure{Flag: s.flag, Variant: variant, Label: s.label, Units: map[string]string{s.attribute(): unit}, At: at}
	if a == nil {
		return e
	}
	e.Attributes = map[string]string{}
	if a.HasCovariate {
		e.Attributes[s.experiment.Covariate] = strconv.FormatFloat(float64(a.Covariate)/1e6, 'f', -1, 64)
	}
	for i, name := range s.experiment.Breakdown {
		if a.Breakdown[i] != "" {
			e.Attributes[name] = a.Breakdown[i]
		}
	}
	return e
}

// exportOutcome queues a valid outcome for the export. Clients may send a whole context as units, so it keeps only the targeting key and
// the IDs that an experiment or rollout splits by.
func (in *ingestion) exportOutcome(o *Outcome, at time.Time) {
	if in.c.cfg.Export == nil {
		return
	}
	row := *o
	row.At, row.ID, row.Units = at, o.exportID(), map[string]string{}
	if id := o.Units["targetingKey"]; id != "" {
		row.Units["targetingKey"] = id
	}
	for _, s := range in.running.byScope[in.scope] {
		if id := s.unit(o.Units); id != "" {
			row.Units[s.attribute()] = id
		}
	}
	if len(row.Units) > 0 {
		in.exported.Outcomes = append(in.exported.Outcomes, row)
	}
}

// exportID returns an ID that is equal for two outcomes of a user exactly if dedupKey treats them as duplicates.
func (o *Outcome) exportID() string {
	switch {
	case o.ID != "":
		return o.ID
	case !o.At.IsZero():
		return fmt.Sprintf("auto:%d:%g", o.At.UnixNano(), o.Value)
	}
	return "auto:" + rand.Text()
}

func (in *ingestion) export() {
	if len(in.exported.Exposures)+len(in.exported.Outcomes) > 0 {
		in.c.cfg.Export(in.scope, in.now, &in.exported)
	}
}

// maxRecentlyExported bounds recentExports to about 5 MB.
const maxRecentlyExported = 200_000

// recentExports remembers the exposures that this server's own evaluations have exported. Without it, every evaluation would be a row.
type recentExports struct {
	mu   sync.Mutex
	keys map[uint64]struct{}
}

// exportEvaluated exports the exposures of this server's own evaluations. One that is dropped is exported at the user's next evaluation.
func (c *Collector) exportEvaluated(exposures []exposure) {
	if c.cfg.Export == nil {
		return
	}
	recent := &c.recentExports
	recent.mu.Lock()
	defer recent.mu.Unlock()
	if recent.keys == nil || len(recent.keys) > maxRecentlyExported {
		recent.keys = map[uint64]struct{}{}
	}
	rows, keys := map[model.Scope][]Exposure{}, map[model.Scope][]uint64{}
	for _, e := range exposures {
		s, key := e.subject, e.User+uint64(e.Arm) // the user's hash differs per subject
		if _, ok := recent.keys[key]; ok {
			continue
		}
		recent.keys[key], keys[s.scope] = struct{}{}, append(keys[s.scope], key)
		rows[s.scope] = append(rows[s.scope], s.exportedExposure(e.unit, s.arms[e.Arm], e.At, e.attributes))
	}
	for scope := range rows {
		if !c.cfg.Export(scope, c.cfg.Now(), &Events{Exposures: rows[scope]}) {
			for _, key := range keys[scope] {
				delete(recent.keys, key)
			}
		}
	}
}
