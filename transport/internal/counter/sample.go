package counter

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hoistflags/hoist/evaluator"
)

const (
	maxContexts     = 100
	maxContextBytes = 2 << 10 // the impact preview's limit
	sampleAttempts  = 2000    // evaluations after each Take that may pay for sampling
	oversizeCost    = 100     // attempts that a context costs if it is too large
)

// contextSample holds the contexts of the first distinct users after each Take. The choice does not depend on the variant served, which
// would bias the impact preview.
type contextSample struct {
	attempts atomic.Int32 // remaining until the next Take

	mu       sync.Mutex
	enabled  bool
	contexts map[string][]byte // canonical JSON by targeting key, or by itself if there is none
}

// SampleContexts makes Take return some of the evaluated contexts, with their values.
func (c *Counter) SampleContexts() {
	s := &c.sample
	s.mu.Lock()
	defer s.mu.Unlock()
	s.enabled, s.contexts = true, map[string][]byte{}
	s.attempts.Store(sampleAttempts)
}

func (s *contextSample) record(about *evaluator.Context) {
	if about == nil || about.TargetingKey == "" && len(about.Attributes) == 0 || s.attempts.Add(-1) < 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, sampled := s.contexts[about.TargetingKey]; sampled || len(s.contexts) >= maxContexts {
		return
	}
	text := about.AppendCanonical(nil)
	if len(text) > maxContextBytes {
		s.attempts.Add(-oversizeCost)
		return
	}
	id := strings.Clone(about.TargetingKey)
	if id == "" {
		id = string(text)
	}
	s.contexts[id] = text
	if len(s.contexts) == maxContexts {
		s.attempts.Store(0)
	}
}

func (s *contextSample) take() [][]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.enabled {
		return nil
	}
	contexts := slices.SortedFunc(maps.Values(s.contexts), slices.Compare)
	clear(s.contexts)
	s.attempts.Store(sampleAttempts)
	return contexts
}
