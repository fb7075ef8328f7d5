// Package hoisttest provides flags for tests without a server. [Flags] wraps a real client.Client around values that the test sets, so the
// code under test uses the same evaluator as in production.
//
// A value is visible to all getters as soon as Set returns. Separate Flags share no state.
//
//	flags := hoisttest.New(t).Load("flags.json").Set("new-checkout", true)
//	shop := NewShop(flags.Client)
//	…
//	flags.Set("new-checkout", false) // seen by the next evaluation
package hoisttest

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/shortform"
	"github.com/hoistflags/hoist/transport/client"
)

// Flags is an in-memory client for tests. It is safe for concurrent use.
type Flags struct {
	*client.Client
	t    failureReporter
	live *evaluator.Live

	mu    sync.Mutex
	shown []client.Exposure

	hasFile atomic.Bool // Load has been called
	loaded  sync.Map    // the *evaluator.Compiled of each flag from a file, by key
	added   sync.Map    // the keys that Set and Define have written
}

// failureReporter is the part of testing.TB that reports invalid input.
type failureReporter interface {
	Helper()
	Fatalf(format string, args ...any)
}

type panicReporter struct{}

func (panicReporter) Helper()                           {}
func (panicReporter) Fatalf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }

// New returns an empty set of flags for one test, which fails if a method gets invalid input.
func New(t testing.TB) *Flags { return newFlags(t) }

// NewShared returns an empty set of flags that belongs to no test, as in TestMain. Its methods panic on invalid input. A value that one
// test sets stays for the following tests.
func NewShared() *Flags { return newFlags(panicReporter{}) }

func newFlags(t failureReporter) *Flags {
	f := &Flags{t: t, live: evaluator.NewLive(evaluator.EmptySnapshot("test"))}
	f.Client = client.Serving(f.live, func(e client.Exposure) {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.shown = append(f.shown, e)
	})
	return f
}

// Load adds the flags and segments of a file from hoist export --format sdk.
func (f *Flags) Load(path string) *Flags {
	f.t.Helper()
	if path == "" {
		f.t.Fatalf("hoisttest: invalid path: expected a file from hoist export --format sdk")
	}
	offline, err := client.Open(context.Background(), client.Config{OfflineFile: path})
	if err != nil {
		f.t.Fatalf("hoisttest: %v", err)
	}
	s := offline.Snapshot()
	f.hasFile.Store(true)
	for _, flag := range s.Flags() {
		f.loaded.Store(flag.Key(), flag)
	}
	return f.change(evaluator.Changes{Flags: s.Flags(), Segments: s.Segments()})
}

// Set makes the flag serve value to all users, as the variant "set". value is a bool, a string, a number, or anything that encoding/json
// encodes as an object. The flag is client-visible.
//
// A flag from Load keeps its type, its visibility, and the name of the variant with that value, which prerequisites refer to. After
// Load, the key must be in the file, or have been defined before, so that a misspelled key fails the test.
func (f *Flags) Set(key string, value any) *Flags {
	f.t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		f.t.Fatalf("hoisttest: %s: %v", key, err)
	}
	var v evaluator.Value
	if err := json.Unmarshal(text, &v); err != nil {
		f.t.Fatalf("hoisttest: %s: %v", key, err)
	}
	types := map[evaluator.ValueKind]evaluator.Type{
		evaluator.KindBool: evaluator.TypeBoolean, evaluator.KindString: evaluator.TypeString,
		evaluator.KindNumber: evaluator.TypeNumber, evaluator.KindObject: evaluator.TypeObject,
	}
	if types[v.Kind()] == "" {
		f.t.Fatalf("hoisttest: %s: no flag serves %s; use a bool, a string, a number or an object", key, text)
	}
	name, visible := "set", true
	if loaded := f.loadedFlag(key); loaded != nil {
		if loaded.Type != types[v.Kind()] {
			f.t.Fatalf("hoisttest: %s: invalid value %s: expected the type %s, as in the loaded file", key, text, loaded.Type)
		}
		visible = loaded.ClientVisible
		if i := slices.IndexFunc(loaded.Variants, func(x evaluator.Variant) bool { return x.Value != nil && x.Value.Equal(v) }); i >= 0 {
			name = loaded.Variants[i].Key
		}
	} else if _, isAdded := f.added.Load(key); f.hasFile.Load() && !isAdded {
		f.t.Fatalf("hoisttest: flag %s not found in the loaded file: check the key, or add the flag with Define", key)
	}
	variants := []evaluator.Variant{{Key: name, Value: &v}}
	if v.Kind() == evaluator.KindBool { // a boolean flag needs both variants
		opposite := evaluator.Bool(!v.AsBool())
		variants = append(variants, evaluator.Variant{Key: "opposite", Value: &opposite})
	}
	return f.put(&evaluator.Flag{
		Key:           key,
		Type:          types[v.Kind()],
		Enabled:       true,
		ClientVisible: visible,
		Variants:      variants,
		Default:       &evaluator.Serve{Variant: name},
	})
}

// Define sets a flag of any shape, given as the JSON of its definition, in the short or the long form of flag files.
func (f *Flags) Define(definition string) *Flags {
	f.t.Helper()
	flag, _, err := shortform.DecodeFlag([]byte(definition))
	if err != nil {
		f.t.Fatalf("hoisttest: %v", err)
	}
	return f.put(flag)
}

// Remove removes a flag.
func (f *Flags) Remove(key string) *Flags {
	return f.change(evaluator.Changes{RemovedFlags: []string{key}})
}

// Exposures returns all evaluations by getters so far, oldest first.
func (f *Flags) Exposures() []client.Exposure {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]client.Exposure{}, f.shown...)
}

// loadedFlag returns the definition that Load has read for a key, or nil.
func (f *Flags) loadedFlag(key string) *evaluator.Flag {
	f.t.Helper()
	compiled, ok := f.loaded.Load(key)
	if !ok {
		return nil
	}
	flag, err := evaluator.FlagOf(compiled.(*evaluator.Compiled).Record())
	if err != nil {
		f.t.Fatalf("hoisttest: %s: %v", key, err)
	}
	return flag
}

func (f *Flags) put(flag *evaluator.Flag) *Flags {
	f.t.Helper()
	compiled, err := evaluator.Compile(flag)
	if err != nil {
		f.t.Fatalf("hoisttest: %s: %v", flag.Key, err)
	}
	f.added.Store(flag.Key, true)
	return f.change(evaluator.Changes{Flags: []*evaluator.Compiled{compiled}})
}

func (f *Flags) change(c evaluator.Changes) *Flags {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.live.Snapshot()
	c.Revision, c.At = now.Revision()+1, time.Now().UnixMilli()
	f.live.Publish(now.With(c))
	return f
}
