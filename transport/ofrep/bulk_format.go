package ofrep

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// bulkFormatHeader selects the format of a bulk response. It is a header because providers let an application set headers.
const bulkFormatHeader = "Hoist-Bulk-Format"

// bulkFormat is the set of fields in a bulk response.
type bulkFormat int

const (
	fullFormat bulkFormat = iota
	minimalFormat
)

// bulkFormatOf returns the format that a request selects, or a *requestError.
func bulkFormatOf(r *http.Request) (bulkFormat, error) {
	switch value := strings.Join(r.Header[bulkFormatHeader], ","); value {
	case "":
		return fullFormat, nil
	case "minimal":
		return minimalFormat, nil
	default:
		detail := fmt.Sprintf(`invalid %s %.40q: expected "minimal", or omit the header`, bulkFormatHeader, value)
		return fullFormat, &requestError{http.StatusBadRequest, evaluator.ErrorGeneral, detail}
	}
}

// minimalBulk lists the fields of the minimal format. OpenFeature's Kotlin provider rejects a whole response that has an unknown field,
// so never add one. Flags have no metadata, because that provider also rejects the response if any metadata is a fraction.
type minimalBulk struct {
	Flags []struct {
		Key          string          `json:"key"`
		Value        json.RawMessage `json:"value,omitempty"`
		Reason       string          `json:"reason,omitempty"`
		Variant      string          `json:"variant,omitempty"`
		ErrorCode    string          `json:"errorCode,omitempty"`
		ErrorDetails string          `json:"errorDetails,omitempty"`
	} `json:"flags"`
}

// convert returns a full bulk response in the format f.
func (f bulkFormat) convert(full []byte) ([]byte, error) {
	if f == fullFormat {
		return full, nil
	}
	var minimal minimalBulk
	if err := json.Unmarshal(full, &minimal); err != nil {
		return nil, err
	}
	return json.Marshal(minimal)
}
