// Package percent formats percentages, so that sentences and tables write them in one way.
package percent

import (
	"math"
	"strconv"
)

// Number formats a percentage without its sign and without trailing zeros, such as 12.5.
func Number(percent float64) string { return strconv.FormatFloat(percent, 'f', -1, 64) }

// Text formats a percentage for a sentence, such as "12.5 %".
func Text(percent float64) string { return Number(percent) + " %" }

// Cell formats a percentage as one word for a table or a diff, such as "12.5%".
func Cell(percent float64) string { return Number(percent) + "%" }

// OfWeight converts a weight, which is in thousandths of a percent.
func OfWeight(weight int) float64 { return float64(weight) / 1000 }

// Of returns part as a percentage of whole, rounded to a number of decimal places.
func Of(part, whole float64, places int) float64 {
	scale := math.Pow10(places)
	return math.Round(part/whole*100*scale) / scale
}
