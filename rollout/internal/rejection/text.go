// Package rejection handles the responses in which a metric source rejects a query: it extracts the source's explanation, and backs off
// while the source is throttling.
package rejection

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
)

const (
	maxBody    = 64 << 10 // bytes of a failed response that are read
	maxExcerpt = 200      // bytes of a response that are shown
)

// Status returns an error with the status and the explanation of a failed response. It reads the body and does not close it. Package access
// has already removed the credentials.
func Status(r *http.Response) error {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody))
	if err != nil {
		return fmt.Errorf("the server returned %s and an unreadable body: %w", r.Status, err)
	}
	if text := Explanation(body); text != "" {
		return fmt.Errorf("the server returned %s: %s", r.Status, text)
	}
	return fmt.Errorf("the server returned %s", r.Status)
}

// Explanation returns the error messages in a response, or else its beginning.
func Explanation(body []byte) string {
	if text := Messages(body); text != "" {
		return text
	}
	return excerpt(string(body))
}

// Messages returns the messages in the fields error and errors of a JSON response, at any depth, or "" if there are none.
func Messages(body []byte) string {
	var value any
	if json.Unmarshal(body, &value) != nil {
		return ""
	}
	return excerpt(strings.Join(appendMessages(nil, value, false), "; "))
}

// appendMessages appends the messages in a JSON value. isError reports that the value is that of an error field.
func appendMessages(list []string, value any, isError bool) []string {
	switch v := value.(type) {
	case string:
		if isError && v != "" {
			list = append(list, v)
		}
	case []any:
		for _, item := range v {
			list = appendMessages(list, item, isError)
		}
	case map[string]any:
		for _, field := range slices.Sorted(maps.Keys(v)) {
			list = appendMessages(list, v[field], field == "error" || field == "errors" ||
				isError && (field == "message" || field == "detail"))
		}
	}
	return list
}

func excerpt(text string) string {
	if text = strings.Join(strings.Fields(text), " "); len(text) > maxExcerpt {
		return strings.ToValidUTF8(text[:maxExcerpt], "") + "…"
	}
	return text
}
