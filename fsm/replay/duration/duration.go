// Package duration parses the durations that users type in options, settings, files and API requests.
package duration

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

// hoursPerUnit has the units that time.ParseDuration lacks. They have a fixed length and ignore daylight saving time.
var hoursPerUnit = map[string]time.Duration{"d": 24, "w": 7 * 24}

var (
	syntax    = regexp.MustCompile(`^[-+]?([0-9.]+[a-zµμ]+)+$`)
	component = regexp.MustCompile(`([0-9.]+)([a-zµμ]+)`)
)

// Parse is time.ParseDuration with the additional units d (24 hours) and w (7 days), as in "7d", "1.5d" or "1w2d12h".
//
// Released servers do not know these units, so clients send the String form of the result.
func Parse(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	invalid := fmt.Errorf("invalid duration %q: use a number and a unit (ms, s, m, h, d, w), such as 90s, 1h30m or 7d, up to 292 years",
		text)
	if !syntax.MatchString(text) {
		return 0, invalid
	}
	var total time.Duration
	for _, match := range component.FindAllStringSubmatch(text, -1) {
		number, unit, factor := match[1], match[2], time.Duration(1)
		if hours, ok := hoursPerUnit[unit]; ok {
			unit, factor = "h", hours
		}
		d, err := time.ParseDuration(number + unit)
		if err != nil || d > (math.MaxInt64-total)/factor {
			return 0, invalid
		}
		total += d * factor
	}
	if strings.HasPrefix(text, "-") {
		return -total, nil
	}
	return total, nil
}

// Format is time.Duration.String without trailing zero units: "10m" instead of "10m0s". Parse and time.ParseDuration accept the result.
func Format(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
