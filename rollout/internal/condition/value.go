package condition

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/internal/format/safetext"
)

// FormatValue returns a value in the form in which a measurement stores it. parseRecordedValue is the inverse.
func FormatValue(v any) string {
	switch v := v.(type) {
	case nil:
		return ""
	case float64:
		return strconv.FormatFloat(v, 'g', -1, 64)
	case []float64:
		parts := make([]string, len(v))
		for i, f := range v {
			parts[i] = strconv.FormatFloat(f, 'g', -1, 64)
		}
		return safetext.Clip("[" + strings.Join(parts, " ") + "]")
	}
	data, err := json.Marshal(v)
	if err != nil {
		return safetext.Clip(fmt.Sprint(v))
	}
	return safetext.Clip(string(data))
}
