package output

import (
	"math"
	"strings"
)

// Sparkline draws one bar for each value, on a scale that includes zero and reference. A value that is not finite is drawn as a dot.
func Sparkline(values []float64, reference float64) string {
	bars := []rune("▁▂▃▄▅▆▇█")
	isFinite := func(v float64) bool { return !math.IsNaN(v) && !math.IsInf(v, 0) }
	var low, high float64
	for _, v := range append([]float64{reference}, values...) {
		if isFinite(v) {
			low, high = min(low, v/2), max(high, v/2) // halved, so that the range cannot overflow
		}
	}
	var line strings.Builder
	for _, v := range values {
		switch {
		case !isFinite(v):
			line.WriteRune('·')
		case high == low:
			line.WriteRune(bars[0])
		default:
			line.WriteRune(bars[int(math.Ceil((v/2-low)/(high-low)*float64(len(bars)-1)))])
		}
	}
	return line.String()
}

// ProgressBar draws a fraction from 0 to 1.
func ProgressBar(fraction float64) string {
	const width = 10
	done := min(max(int(fraction*width), 0), width)
	return strings.Repeat("█", done) + strings.Repeat("░", width-done)
}
