package counter

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

// groupSalt makes a user's group independent of the user's bucket in any split.
const groupSalt = "requests"

// labelIndex holds the counted labels of one snapshot. It is immutable.
type labelIndex struct {
	of     *evaluator.Snapshot
	byFlag map[*evaluator.Compiled][]*countedLabel
	all    []*countedLabel
}

type labelKey struct{ flag, label string }

// countedLabel is a counted label of one client. It keeps its address for as long as the flag has the label.
type countedLabel struct {
	labelKey
	logBudget
	by, candidate string
	counter       *RequestCounter
	firstSeen     time.Time
}

// Needed reports whether a flag of the current snapshot has a counted label. Only the first call after a change reads the flags, and
// concurrent calls meanwhile return the previous result.
func (c *RequestCounter) Needed() bool {
	x := c.currentIndex()
	return x == nil || len(x.all) > 0
}

func (c *RequestCounter) currentLabels() []*countedLabel {
	if x := c.currentIndex(); x != nil {
		return x.all
	}
	return nil
}

// currentIndex returns nil while another goroutine builds the first index.
func (c *RequestCounter) currentIndex() *labelIndex {
	x := c.index.Load()
	if x != nil && x.of == c.Flags.Snapshot() || !c.indexing.TryLock() {
		return x
	}
	defer c.indexing.Unlock()
	x = &labelIndex{of: c.Flags.Snapshot(), byFlag: map[*evaluator.Compiled][]*countedLabel{}}
	for _, flag := range x.of.Flags() {
		if labels := c.labelsOf(flag); len(labels) > 0 {
			x.byFlag[flag], x.all = labels, append(x.all, labels...)
		}
	}
	for key, label := range c.labels.Range {
		if !slices.Contains(x.all, label.(*countedLabel)) {
			c.labels.Delete(key)
		}
	}
	c.index.Store(x)
	c.evaluatedFlag.Store(nil)
	c.warnedFlag.Store(nil)
	return x
}

// findLabel returns a counted label of a flag, or nil.
func (c *RequestCounter) findLabel(flag *evaluator.Compiled, label string) *countedLabel {
	for _, l := range c.labelsOf(flag) {
		if l.label == label {
			return l
		}
	}
	return nil
}

// labelsOf returns the counted labels of a flag. It decodes a flag that is not in the index, because a compiled split has no weights.
func (c *RequestCounter) labelsOf(flag *evaluator.Compiled) (labels []*countedLabel) {
	if x := c.index.Load(); x != nil {
		if known, ok := x.byFlag[flag]; ok {
			return known
		}
	}
	if flag.Constant() != nil || !bytes.Contains(flag.Record(), []byte(CountedSuffix+`"`)) {
		return nil
	}
	f, err := evaluator.DecodeFlag(flag.Record())
	if err != nil {
		return nil // the record of a compiled flag is valid
	}
	for _, rule := range append(f.Rules, evaluator.Rule{Then: *f.Default}) {
		if serve := rule.Then; serve.Split != nil && strings.HasSuffix(serve.Label, CountedSuffix) {
			key := labelKey{flag.Key(), serve.Label}
			stored, _ := c.labels.LoadOrStore(key, &countedLabel{
				labelKey: key, by: serve.Split.By, candidate: serve.Split.Weights[0].Variant, counter: c, firstSeen: time.Now(),
			})
			if label := stored.(*countedLabel); !slices.Contains(labels, label) {
				labels = append(labels, label)
			}
		}
	}
	return labels
}

// assign returns the assignment of a context that got a variant under the label.
func (l *countedLabel) assign(about *evaluator.Context, variant string) assignment {
	if key, ok := about.Key(l.by); ok {
		return assignment{countedLabel: l, variant: variant, group: uint8(evaluator.Bucket(groupSalt, key) >> 28)}
	}
	return assignment{countedLabel: l, variant: variant, group: rand.N[uint8](RequestGroups), keyless: true}
}
