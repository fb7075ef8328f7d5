package counter

import (
	"bytes"
	"math/rand/v2"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// groupSalt makes a user's group independent of the user's bucket in any split.
const groupSalt = "requests"

// splitIndex holds the splits of one snapshot that have a counted label. It is immutable.
type splitIndex struct {
	of     *evaluator.Snapshot
	byFlag map[*evaluator.Compiled][]countedSplit
}

type countedSplit struct{ label, by, candidate string }

// Needed reports whether a flag of the current snapshot has a counted label. Only the first call after a change reads the flags, and
// concurrent calls meanwhile return the previous result.
func (c *RequestCounter) Needed(live *evaluator.Live) bool {
	x := c.splits.Load()
	if (x == nil || x.of != live.Snapshot()) && c.indexing.TryLock() {
		defer c.indexing.Unlock()
		x = &splitIndex{of: live.Snapshot(), byFlag: map[*evaluator.Compiled][]countedSplit{}}
		for _, flag := range x.of.Flags() {
			if splits := c.splitsOf(flag); len(splits) > 0 {
				x.byFlag[flag] = splits
			}
		}
		c.splits.Store(x)
	}
	return x == nil || len(x.byFlag) > 0
}

// splitsOf returns the counted splits of a flag. It decodes a flag that is not in the index, because a compiled split has no weights.
func (c *RequestCounter) splitsOf(flag *evaluator.Compiled) (splits []countedSplit) {
	if x := c.splits.Load(); x != nil {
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
			splits = append(splits, countedSplit{label: serve.Label, by: serve.Split.By, candidate: serve.Split.Weights[0].Variant})
		}
	}
	return splits
}

// groupOf returns the group of a context that got a variant from the split, or noGroup.
func (s countedSplit) groupOf(about *evaluator.Context, variant string) int {
	if key, ok := about.Key(s.by); ok {
		return int(evaluator.Bucket(groupSalt, key) >> 28)
	}
	if variant == s.candidate {
		return rand.IntN(RequestGroups)
	}
	return noGroup
}
