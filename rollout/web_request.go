package rollout

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout/internal/condition"
)

// timePlaceholder matches {{time.FORMAT}} and {{time.FORMAT - DURATION}}, for APIs that need an absolute time range.
var timePlaceholder = regexp.MustCompile(`\{\{\s*time\.([^{}]*)\}\}`)

// expandTimes replaces the valid time placeholders of a web request. It returns an error for the first invalid one.
func expandTimes(text string, now time.Time) (expanded string, err error) {
	expanded = timePlaceholder.ReplaceAllStringFunc(text, func(placeholder string) string {
		format, offset, earlier := strings.Cut(timePlaceholder.FindStringSubmatch(placeholder)[1], "-")
		var ago model.Duration
		if !earlier || ago.UnmarshalText([]byte(strings.TrimSpace(offset))) == nil {
			switch at := now.Add(-ago.Of()); strings.TrimSpace(format) {
			case "unix":
				return strconv.FormatInt(at.Unix(), 10)
			case "unixMs":
				return strconv.FormatInt(at.UnixMilli(), 10)
			case "rfc3339":
				return at.UTC().Format(time.RFC3339)
			}
		}
		if err == nil {
			err = fmt.Errorf(
				"invalid placeholder %s: expected time.unix, time.unixMs or time.rfc3339, with an optional offset as in {{time.unix - 5m}}",
				placeholder)
		}
		return placeholder
	})
	return expanded, err
}

// checkWebRequest reports an invalid time placeholder, and a JSON body that is invalid once its placeholders are replaced.
func checkWebRequest(at string, p *model.Plan, m *model.Metric) evaluator.Problems {
	if m.Web == nil {
		return nil
	}
	request := m.Provider()
	_, addressErr := expandTimes(request.Address, time.Time{})
	body, bodyErr := expandTimes(request.Body, time.Unix(0, 0))
	if err := cmp.Or(addressErr, bodyErr); err != nil {
		return model.ProblemAt(at+"/web", "plan.argument", err.Error())
	}
	argument := regexp.MustCompile(argumentPattern)
	body = argument.ReplaceAllStringFunc(body, func(placeholder string) string {
		if value, ok := p.Analysis.Args[argument.FindStringSubmatch(placeholder)[1]]; ok {
			return value
		}
		return "1" // valid both inside and outside a string
	})
	if request.ContentType == "application/json" && body != "" && !json.Valid([]byte(body)) {
		return model.ProblemAt(at+"/web/body", "plan.body", "the body is not valid JSON; correct it, or set contentType")
	}
	return nil
}

// Select returns the part of a decoded JSON value that a path selects, or nil if the path matches nothing.
func Select(value any, path string) (any, error) { return condition.Select(value, path) }
