package unleash

import (
	"cmp"
	"net/http"
	"sync"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/bridge"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

// toggleMetrics is how often an SDK found a feature enabled and disabled. Variants counts the calls of getVariant among those.
type toggleMetrics struct {
	Yes, No  uint64
	Variants map[string]uint64
}

// application returns the caller's application. name is the one in the request body, if any.
func (c call) application(name string) usage.Application {
	a := usage.ApplicationOf(c.caller.Record(), c.Header)
	a.Name = usage.EscapeName(cmp.Or(name, c.Header.Get("Unleash-Appname"), a.Name))
	return a
}

// metrics counts the evaluations that an SDK reports. The report has no ID, so one that is sent twice counts twice.
func (h *handler) metrics(w http.ResponseWriter, c call) error {
	var body struct {
		AppName string
		Bucket  struct{ Toggles map[string]toggleMetrics }
	}
	if err := c.read(&body); err != nil {
		return err
	}
	document, err := h.catalog.Of(c.env)
	if err != nil {
		return err
	}
	all, served := h.Environments.Source.Live(c.env.Scope.Tenant, c.env.Scope.Environment)
	if !served {
		return h.Environments.Source.Missing(c.env.Scope)
	}
	snapshot, application := document.Snapshot, c.application(body.AppName)
	add := func(key, variant string, n uint64) {
		if document.Omits(key) { // the SDK did not have the flag, and used the default in its code
			variant = ""
		}
		if _, _, known := snapshot.Flag(key); !known && c.env.Filtered() {
			if _, _, exists := all.Snapshot().Flag(key); exists {
				return // a scoped token adds no usage to a flag outside its scope
			}
		}
		c.env.Usage.Add(application, key, variant, n)
	}
	renamed := sync.OnceValue(func() map[string]string { return renamedFeatures(snapshot) })
	for key, counts := range body.Bucket.Toggles {
		if !evaluator.ValidKey(key) {
			key = cmp.Or(renamed()[key], key)
		}
		if flag, _, ok := snapshot.Flag(key); ok {
			c.env.Use.Named(flag)
		}
		t := &translator{bridge.Translation{Snapshot: snapshot}}
		t.count(key, counts, add)
	}
	c.env.Usage.Reported(application)
	w.WriteHeader(http.StatusAccepted)
	return nil
}

// renamedFeatures returns the keys of the flags whose feature name is not a valid key, by that name.
func renamedFeatures(s *evaluator.Snapshot) map[string]string {
	keys := map[string]string{}
	for _, flag := range s.Flags() {
		// a companion sorts after its flag
		if name, ok := evaluator.Object(flag.Metadata()).Field(metadataName); ok && keys[name.AsString()] == "" {
			keys[name.AsString()] = flag.Key()
		}
	}
	return keys
}

// count attributes the metrics of a feature to the variants of its flag and of the flag's companion. Counts that identify no variant get
// the empty one.
func (t *translator) count(key string, m toggleMetrics, add func(key, variant string, n uint64)) {
	d := t.read(key)
	switch {
	case d == nil:
		add(key, "", m.Yes+m.No)
	case d.Type == evaluator.TypeBoolean:
		add(key, d.booleanVariant(true), m.Yes)
		add(key, d.booleanVariant(false), m.No)
		if companion := t.read(key + variantSuffix); t.mainOf(companion) != nil {
			companion.countVariants(m, add)
		}
	default:
		add(key, "", m.Yes+m.No-min(d.countVariants(m, add), m.Yes+m.No))
	}
}

// booleanVariant returns the key of the only variant that has a value, or "" if there is none or several.
func (d *definition) booleanVariant(value bool) (key string) {
	for _, v := range d.Variants {
		if v.Value != nil && v.Value.AsBool() == value {
			if key != "" {
				return ""
			}
			key = v.Key
		}
	}
	return key
}

// countVariants counts the calls of getVariant and returns their number.
func (d *definition) countVariants(m toggleMetrics, add func(key, variant string, n uint64)) (calls uint64) {
	keys := map[string]string{}
	for _, v := range d.Variants {
		keys[d.variantName(v.Key)] = v.Key
	}
	for name, n := range m.Variants {
		add(d.Key, keys[name], n)
		calls += n
	}
	return calls
}
