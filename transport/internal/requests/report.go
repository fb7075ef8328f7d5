package requests

import (
	"cmp"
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
	case isTooLarge(entry.GetWithoutKey()):
		return malformed("withoutKey", countTooLarge, maxCount)
	case isTooLarge(max(entry.GetOtherRequests(), entry.GetOtherFailed())):
		return malformed("otherRequests", countTooLarge, maxCount)
	}
	return cmp.Or(checkGroups("groups", entry.GetGroups()), checkGroups("keyless", entry.GetKeyless()))
}

func checkGroups(field string, groups []*hoistv1.RequestGroup) *model.Error {
	if len(groups) > requesthealth.Groups {
		return malformed(field, "expected at most %d groups", requesthealth.Groups)
	}
	for i, g := range groups {
		largest := max(g.GetFailed(), g.GetHanging(), g.GetClientErrors(), g.GetRedirects(), g.GetAbandoned())
		switch {
		case g.GetGroup() >= requesthealth.Groups:
			return malformed(fmt.Sprintf("%s[%d].group", field, i), "expected a number from 0 to %d", requesthealth.Groups-1)
		case len(g.GetDurations()) > requesthealth.Buckets:
			return malformed(fmt.Sprintf("%s[%d].durations", field, i), "expected at most %d buckets", requesthealth.Buckets)
		case isTooLarge(largest) || slices.ContainsFunc(g.GetDurations(), isTooLarge):
			return malformed(fmt.Sprintf("%s[%d]", field, i), countTooLarge, maxCount)
		}
	}
	return nil
}

const countTooLarge = "expected counts of at most %d; send only the requests since the previous report"

func isTooLarge(count uint32) bool { return count > maxCount }

func malformed(field, format string, args ...any) *model.Error {
	return &model.Error{Kind: model.KindMalformed, Op: "read", Target: field, Detail: fmt.Sprintf(format, args...)}
}
