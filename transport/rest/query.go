package rest

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
)

// writeParameters are the query parameters that writes accept. Others are rejected, because a misspelled dryRun would apply the write and a
// misspelled environment would change the wrong one.
var writeParameters = []string{"environment", "minRevision", "dryRun", "defaults", "supersede"}

// checkWriteQuery rejects unknown query parameters of a write. For reads, see checkSpelling.
func checkWriteQuery(r *http.Request) error {
	known := writeParameters
	if r.URL.Path == "/api/v1/rollouts" || r.URL.Path == "/api/v1/rollouts/from-template" { // a write to a flag must not ignore ?enable
		known = append(slices.Clip(known), "enable")
	}
	query := r.URL.Query()
	for name := range query {
		if !slices.Contains(known, name) {
			return Malformed("?"+name, "unknown query parameter; remove it, or use one of "+strings.Join(known, ", "))
		}
	}
	if query.Has("environment") && query.Get("environment") == "" { // a script's variable is probably not set
		return Malformed("?environment", "is empty; name an environment, or remove the parameter to use the default")
	}
	return nil
}

// Bool parses a boolean query parameter. An absent parameter is false, and so is an empty one in a read, which HTML forms send.
func Bool(r *http.Request, name string) (bool, error) {
	texts := r.URL.Query()[name]
	if len(texts) == 0 || len(texts) == 1 && texts[0] == "" && isRead(r) {
		return false, nil
	}
	value, ok := parseBool(texts[0])
	if !ok || len(texts) > 1 {
		return false, Malformed(name, "must be true or false, given once")
	}
	return value, nil
}

// parseBool accepts the common spellings of booleans in any case, such as Python's True.
func parseBool(text string) (value, ok bool) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "1", "t", "yes", "on":
		return true, true
	case "false", "0", "f", "no", "off":
		return false, true
	}
	return false, false
}

// Has reports whether a parameter that needs no value is present and not explicitly false.
func Has(q url.Values, name string) bool {
	value, ok := parseBool(q.Get(name))
	return q.Has(name) && (value || !ok)
}

const (
	defaultPage = 100
	maxPage     = 1000
)

// PageSize validates a requested page size and returns the default for 0. field is the name to use in errors.
func PageSize(field string, permissions int32) (int, error) {
	switch {
	case permissions == 0:
		return defaultPage, nil
	case permissions < 0 || permissions > maxPage:
		return 0, &model.Error{Kind: model.KindMalformed, Op: "read", Target: field, Detail: "must be between 1 and 1000"}
	}
	return int(permissions), nil
}

// Limit returns the page size from the limit query parameter.
func Limit(r *Call) (int, error) {
	text := r.HTTP.URL.Query().Get("limit")
	if text == "" {
		return PageSize("limit", 0)
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n <= 0 {
		return 0, Malformed("limit", "must be between 1 and 1000")
	}
	return PageSize("limit", int32(n))
}
