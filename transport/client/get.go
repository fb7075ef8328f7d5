package client

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/internal/counter"
)

// Details is an evaluation result with its variant, reason and data age.
type Details[T any] struct {
	Key       string
	Value     T // the caller's default when Err is not nil, and when the flag serves no value
	Variant   string
	Reason    evaluator.Reason
	RuleID    string // the rule that matched; empty for the default
	Label     string // the override that applied, such as a rollout or "kill"
	ErrorCode evaluator.ErrorCode
	Detail    string // human-readable error message
	Revision  uint64 // revision of the evaluated snapshot
	Age       time.Duration
	Stale     bool                  // the data is older than Config.StaleAfter
	Metadata  []evaluator.Attribute // the flag's metadata, sorted by name; shared, so it must not be modified
}

// Err returns the evaluation error, or nil.
func (d Details[T]) Err() error {
	if d.ErrorCode == "" {
		return nil
	}
	return fmt.Errorf("flag %q: %s: %s", d.Key, d.ErrorCode, d.Detail)
}

// Exposure describes one evaluation by a getter. It is passed to Config.Hooks.
type Exposure struct {
	Key       string
	Context   *evaluator.Context // the caller's context; a hook that retains it must copy it
	Value     evaluator.Value    // null when the caller's default was served
	Variant   string
	Reason    evaluator.Reason
	RuleID    string
	Label     string
	ErrorCode evaluator.ErrorCode
	Revision  uint64
}

// Bool evaluates a boolean flag for evalContext, which may be nil. It returns defaultValue if the evaluation fails or yields no value.
func (c *Client) Bool(key string, defaultValue bool, evalContext *evaluator.Context) bool {
	return get(c, key, defaultValue, evalContext, asBool, nil)
}

// String evaluates a string flag. It returns defaultValue if the evaluation fails or yields no value.
func (c *Client) String(key, defaultValue string, evalContext *evaluator.Context) string {
	return get(c, key, defaultValue, evalContext, asString, nil)
}

// Int evaluates a number flag. It returns defaultValue if the evaluation fails or does not yield an integer.
func (c *Client) Int(key string, defaultValue int64, evalContext *evaluator.Context) int64 {
	return get(c, key, defaultValue, evalContext, asInt, nil)
}

// Float evaluates a number flag. It returns defaultValue if the evaluation fails or yields no value.
func (c *Client) Float(key string, defaultValue float64, evalContext *evaluator.Context) float64 {
	return get(c, key, defaultValue, evalContext, asFloat, nil)
}

// Object evaluates an object flag. It returns defaultValue if the evaluation fails or yields no value.
func (c *Client) Object(key string, defaultValue evaluator.Value, evalContext *evaluator.Context) evaluator.Value {
	return get(c, key, defaultValue, evalContext, asObject, nil)
}

// ObjectAs evaluates an object flag, and decodes its value into a new T as encoding/json does. It returns defaultValue if the evaluation
// fails or yields no value. A value that does not fit T is a type mismatch.
func ObjectAs[T any](c *Client, key string, defaultValue T, evalContext *evaluator.Context) T {
	return get(c, key, defaultValue, evalContext, func(v evaluator.Value) (decoded T, ok bool) {
		ok = v.Kind() == evaluator.KindObject && json.Unmarshal(v.AppendJSON(nil), &decoded) == nil
		return decoded, ok
	}, nil)
}

// BoolDetails is like Bool but returns the evaluation details.
func (c *Client) BoolDetails(key string, defaultValue bool, evalContext *evaluator.Context) Details[bool] {
	return getDetails(c, key, defaultValue, evalContext, asBool)
}

// StringDetails is like String but returns the evaluation details.
func (c *Client) StringDetails(key, defaultValue string, evalContext *evaluator.Context) Details[string] {
	return getDetails(c, key, defaultValue, evalContext, asString)
}

// IntDetails is like Int but returns the evaluation details.
func (c *Client) IntDetails(key string, defaultValue int64, evalContext *evaluator.Context) Details[int64] {
	return getDetails(c, key, defaultValue, evalContext, asInt)
}

// FloatDetails is like Float but returns the evaluation details.
func (c *Client) FloatDetails(key string, defaultValue float64, evalContext *evaluator.Context) Details[float64] {
	return getDetails(c, key, defaultValue, evalContext, asFloat)
}

// ObjectDetails is like Object but returns the evaluation details.
func (c *Client) ObjectDetails(key string, defaultValue evaluator.Value, evalContext *evaluator.Context) Details[evaluator.Value] {
	return getDetails(c, key, defaultValue, evalContext, asObject)
}

// Error messages are constants, so that a failed evaluation does not allocate.
const (
	detailNotReady   = "no flags have arrived yet"
	detailNotFound   = "flag not found"
	detailUnreadable = "this release of the SDK cannot read the flag; upgrade it"
	detailKey        = "the flag has a split, but the context has no targeting key"
	detailContext    = "the flag has a split, but its bucketing attribute is missing or is not a string, integer or boolean"
	detailType       = "the flag serves a value of another type"
	detailStale      = "the flag data is older than Config.StaleAfter"
)

// The results of calls that evaluate no flag.
var (
	resultNotReady     = &evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorProviderNotReady}
	resultNotFound     = &evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorFlagNotFound}
	resultStaleError   = &evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorGeneral}
	resultStaleDefault = &evaluator.Result{Reason: evaluator.ReasonDefault}
)

// reader converts a flag's value to T. It reports false for a value of another type.
type reader[T any] func(evaluator.Value) (T, bool)

// get evaluates a flag, counts the call and calls the hooks. On any error, it returns the caller's default. Unless details is nil, it
// receives all but the age of the data.
func get[T any](c *Client, key string, defaultValue T, evalContext *evaluator.Context, read reader[T], details *Details[T]) T {
	c = c.orEmpty()
	if evalContext == nil {
		evalContext = &c.emptyContext
	}
	if c.closed.Load() {
		c.warnIfStale()
	}
	s := c.evaluated.Snapshot()
	flag, _, known := s.Flag(key)
	r, evaluated := c.evaluate(s, flag, evalContext)
	value := defaultValue
	if r.HasValue {
		if typed, ok := read(r.Value); ok {
			value = typed
		} else {
			r = &evaluator.Result{Reason: evaluator.ReasonError, ErrorCode: evaluator.ErrorTypeMismatch, RuleID: r.RuleID, Label: r.Label}
		}
	}
	if known {
		c.counter.Evaluated(flag, r.Variant, evalContext)
	} else if r != resultNotReady {
		c.counter.Unknown(key, evalContext)
	}
	var detail string
	if r.ErrorCode != "" {
		detail = c.reportError(key, r)
	} else if evaluated { // after an error the user got the caller's default, not a variant
		c.recordExposure(s, flag, r, evalContext)
	}
	for _, hook := range c.hooks {
		hook(Exposure{
			Key: key, Context: evalContext, Value: r.Value, Variant: r.Variant, Reason: r.Reason, RuleID: r.RuleID,
			Label: r.Label, ErrorCode: r.ErrorCode, Revision: s.Revision(),
		})
	}
	if details != nil {
		*details = Details[T]{
			Key: key, Value: value, Variant: r.Variant, Reason: r.Reason, RuleID: r.RuleID,
			Label: r.Label, ErrorCode: r.ErrorCode, Detail: detail, Revision: s.Revision(),
		}
		if evaluated {
			details.Metadata = flag.Metadata()
		}
	}
	return value
}

// getDetails is like get but returns the evaluation details.
func getDetails[T any](c *Client, key string, defaultValue T, evalContext *evaluator.Context, read reader[T]) (d Details[T]) {
	get(c, key, defaultValue, evalContext, read, &d)
	status := c.Status()
	d.Age = status.Age()
	d.Stale = c == nil || c.staleAtAge(status, d.Age)
	return d
}

// recordExposure tells experiments and rollouts that the user was served r.
func (c *Client) recordExposure(s *evaluator.Snapshot, flag *evaluator.Compiled, r *evaluator.Result, evalContext *evaluator.Context) {
	c.events.Exposed(flag, r, evalContext)
	if c.request != nil {
		c.assignRequest(s, flag, r, evalContext)
	} else if strings.HasSuffix(r.Label, counter.CountedSuffix) {
		c.reports.Requests().EvaluatedOutside(flag, r)
	}
}

// reportError returns the message for the error of r, and logs it unless its cause is logged elsewhere.
func (c *Client) reportError(key string, r *evaluator.Result) string {
	if r == resultNotFound && c.isUnreadable(key) { // that was logged when the flag arrived
		return detailUnreadable
	}
	detail := errorDetail(r.ErrorCode)
	if r != resultNotReady && r != resultStaleError { // the stream's failure is logged instead
		c.warnings.evaluationFailed(key, r.ErrorCode, detail)
	}
	return detail
}

// evaluate returns a shared result, and whether it comes from the flag's definition. flag is nil for an unknown key.
func (c *Client) evaluate(
	s *evaluator.Snapshot,
	flag *evaluator.Compiled,
	evalContext *evaluator.Context,
) (r *evaluator.Result, evaluated bool) {
	switch {
	case s.Epoch() == "":
		return resultNotReady, false
	case c.whenStale != ServeStale && c.stale(c.Status()): // the default policy avoids the cost of reading the clock
		if c.whenStale == ServeDefault {
			return resultStaleDefault, false
		}
		return resultStaleError, false
	case flag == nil || flag.Archived():
		return resultNotFound, false
	}
	return s.Outcome(flag, evalContext), true
}

func (c *Client) isUnreadable(key string) bool {
	_, found := slices.BinarySearch(c.Unreadable(), key)
	return found
}

// errorDetail returns the message for an error code.
func errorDetail(code evaluator.ErrorCode) string {
	switch code {
	case evaluator.ErrorProviderNotReady:
		return detailNotReady
	case evaluator.ErrorGeneral:
		return detailStale
	case evaluator.ErrorFlagNotFound:
		return detailNotFound
	case evaluator.ErrorTypeMismatch:
		return detailType
	case evaluator.ErrorTargetingKeyMissing:
		return detailKey
	default:
		return detailContext
	}
}

func asBool(v evaluator.Value) (bool, bool) { return v.AsBool(), v.Kind() == evaluator.KindBool }
func asString(v evaluator.Value) (string, bool) {
	return v.AsString(), v.Kind() == evaluator.KindString
}
func asFloat(v evaluator.Value) (float64, bool) {
	return v.AsNumber(), v.Kind() == evaluator.KindNumber
}

func asObject(v evaluator.Value) (evaluator.Value, bool) { return v, v.Kind() == evaluator.KindObject }

// asInt accepts integers. Flags cannot hold integers beyond 2^53.
func asInt(v evaluator.Value) (int64, bool) {
	n := v.AsNumber()
	return int64(n), v.Kind() == evaluator.KindNumber && n == float64(int64(n))
}
