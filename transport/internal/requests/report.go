package requests

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/requesthealth"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Limits of a report.
const (
	maxEntries = 200
	maxLabel   = 256         // bytes
	maxCount   = 100_000_000 // far more than a process handles between two reports
)

// Check returns an error that names the first invalid field of a report.
func Check(report []*hoistv1.RequestCounts) error {
	if len(report) > maxEntries {
		return malformed("requests", "a report can have at most %d entries; send the rest in another report", maxEntries)
	}
	for i, entry := range report {
		if err := checkEntry(entry); err != nil {
			err.Target = fmt.Sprintf("requests[%d].%s", i, err.Target)
			return err
		}
	}
	return nil
}

func checkEntry(entry *hoistv1.RequestCounts) *model.Error {
	switch {
	case !evaluator.ValidKey(entry.GetFlag()):
		return malformed("flag", "expected the key of the evaluated flag")
	case !evaluator.ValidKey(entry.GetVariant()):
		return malformed("variant", "expected the variant of the evaluation result")
	case entry.GetLabel() == "" || len(entry.GetLabel()) > maxLabel:
		return malformed("label", "expected the label of the evaluation result, of at most %d bytes", maxLabel)
	case len(entry.GetGroups()) > requesthealth.Groups:
		return malformed("groups", "expected at most %d groups", requesthealth.Groups)
	case isTooLarge(entry.GetWithoutKey()):
		return malformed("withoutKey", countTooLarge, maxCount)
	}
	for i, g := range entry.GetGroups() {
		switch {
		case g.GetGroup() >= requesthealth.Groups:
			return malformed(fmt.Sprintf("groups[%d].group", i), "expected a number from 0 to %d", requesthealth.Groups-1)
		case len(g.GetDurations()) > requesthealth.Buckets:
			return malformed(fmt.Sprintf("groups[%d].durations", i), "expected at most %d buckets", requesthealth.Buckets)
		case isTooLarge(g.GetFailed()) || isTooLarge(g.GetHanging()) || slices.ContainsFunc(g.GetDurations(), isTooLarge):
			return malformed(fmt.Sprintf("groups[%d]", i), countTooLarge, maxCount)
		}
	}
	return nil
}

const countTooLarge = "expected counts of at most %d; send only the requests since the previous report"

func isTooLarge(count uint32) bool { return count > maxCount }

func malformed(field, format string, args ...any) *model.Error {
	return &model.Error{Kind: model.KindMalformed, Op: "read", Target: field, Detail: fmt.Sprintf(format, args...)}
}

// countsOf converts an entry that Check has accepted.
func countsOf(entry *hoistv1.RequestCounts, isCandidate bool) (c requesthealth.Counts) {
	c.WithoutKey = uint64(entry.GetWithoutKey())
	for _, g := range entry.GetGroups() {
		t := requesthealth.Tally{Hanging: uint64(g.GetHanging()), Failed: uint64(g.GetFailed())}
		for bucket, n := range g.GetDurations() {
			t.Durations[bucket] = uint64(n)
		}
		if isCandidate {
			c.Candidate[g.GetGroup()].Add(t)
		} else {
			c.Stable.Add(t)
		}
	}
	return c
}
