package collector

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// declaresAttributes reports whether the subject has a covariate or a breakdown.
func (s *subject) declaresAttributes() bool {
	return s.experiment != nil && (s.experiment.Covariate != "" || len(s.experiment.Breakdown) > 0)
}

// readAttributes returns the declared attributes of an exposure, or nil if it has none. lookup returns "" for a missing attribute. An
// unusable value counts as missing, and problem describes the first.
func (s *subject) readAttributes(lookup func(name string) string) (_ *outcomes.Attributes, problem string) {
	if !s.declaresAttributes() {
		return nil, ""
	}
	var a outcomes.Attributes
	if name := s.experiment.Covariate; name != "" {
		if text := lookup(name); text != "" {
			if x, err := strconv.ParseFloat(text, 64); err == nil && math.Abs(x) <= maxValue {
				a.HasCovariate, a.Covariate = true, int64(math.Round(x*1e6))
			} else {
				problem = fmt.Sprintf("invalid covariate %q of %s: expected a number between -1e9 and 1e9", name, s.name)
			}
		}
	}
	for i, name := range s.experiment.Breakdown {
		if value := lookup(name); len(model.CheckText("", value, model.MaxBreakdownValueBytes)) == 0 &&
			!strings.ContainsAny(value, "\n\t") {
			a.Breakdown[i] = value
		} else if problem == "" {
			problem = fmt.Sprintf("invalid breakdown attribute %q of %s: expected at most %d bytes without control characters",
				name, s.name, model.MaxBreakdownValueBytes)
		}
	}
	if a == (outcomes.Attributes{}) {
		return nil, problem
	}
	return new(a), problem
}

// attributes returns the declared attributes of a reported exposure, and reports unusable ones.
func (in *ingestion) attributes(s *subject, e *Exposure) *outcomes.Attributes {
	a, problem := s.readAttributes(func(name string) string { return e.Attributes[name] })
	if problem != "" {
		in.reject(s, BadAttribute)
		in.addFinding(BadAttribute, 1, "%s; the exposure counts without it", problem)
	}
	return a
}

// contextAttributes returns the declared attributes of a context that this server evaluated. The result does not point into the context.
func (s *subject) contextAttributes(context *evaluator.Context) *outcomes.Attributes {
	a, problem := s.readAttributes(func(name string) string {
		for _, attribute := range context.Attributes {
			switch v := attribute.Value; {
			case attribute.Name != name || v.Kind() == evaluator.KindNull:
			case v.Kind() == evaluator.KindString:
				return strings.Clone(v.AsString())
			default:
				return string(v.AppendJSON(nil))
			}
		}
		return ""
	})
	if problem != "" {
		s.intake.badAttributes.Add(1)
	}
	return a
}

// An attribute record is an exposure record of its own kind, followed by:
//
//	has a covariate (1 byte), covariate in millionths (8), and three times: length (1), value of a breakdown attribute
//
// Only experiments of state version 4 have such records, so no earlier release meets one.
const attributeRecord = 3

// keepAttributes stores the attributes of an exposure that the account has seen, and appends a record if they are new. The caller holds
// Collector.mu.
func (e *exposure) keepAttributes(kept *recordChunks) {
	a := e.attributes
	if a == nil || !e.subject.account.SetAttributes(e.Exposure, *a) {
		return
	}
	var hasCovariate byte
	if a.HasCovariate {
		hasCovariate = 1
	}
	last := kept.last()
	b := appendRecord(*last, attributeRecord, e.subject.id, e.User, e.At, e.Arm)
	b = binary.BigEndian.AppendUint64(append(b, hasCovariate), uint64(a.Covariate))
	for _, value := range a.Breakdown {
		b = append(append(b, byte(len(value))), value...)
	}
	*last = b
}

// cutAttributes decodes the end of an attribute record and returns the following records. It reports false if the record is truncated.
func cutAttributes(b []byte) (a outcomes.Attributes, rest []byte, ok bool) {
	if len(b) < 1+8 {
		return a, nil, false
	}
	a.HasCovariate, a.Covariate, b = b[0] == 1, int64(binary.BigEndian.Uint64(b[1:])), b[1+8:]
	for i := range a.Breakdown {
		if len(b) == 0 || len(b) <= int(b[0]) {
			return a, nil, false
		}
		end := 1 + int(b[0])
		a.Breakdown[i], b = string(b[1:end]), b[end:]
	}
	return a, b, true
}

// applyAttributes counts an attribute record. It may arrive before the record of its exposure. The caller holds Collector.mu.
func (s *subject) applyAttributes(e outcomes.Exposure, a outcomes.Attributes) {
	// After a restart the journal also has the attributes of all users who are counted already. They would only take memory.
	if !e.At.Before(countedUntil(s.metrics, e.At.Add(time.Millisecond))) {
		s.account.Expose(e)
		s.account.SetAttributes(e, a)
	}
}
