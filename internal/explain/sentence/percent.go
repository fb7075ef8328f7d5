package sentence

import (
	"math"
	"strconv"
)

// PercentNumber formats a percentage without its sign and without trailing zeros, such as 12.5.
func PercentNumber(percent float64) string { return strconv.FormatFloat(percent, 'f', -1, 64) }

// Percent formats a percentage for a sentence, such as "12.5 %".
func Percent(percent float64) string { return PercentNumber(percent) + " %" }

// PercentCell formats a percentage as one word for a table or a diff, such as "12.5%".
func PercentCell(percent float64) string { return PercentNumber(percent) + "%" }

// PercentOfWeight converts a weight, which is in thousandths of a percent.
func PercentOfWeight(weight int) float64 { return float64(weight) / 1000 }

// PercentOf returns part as a percentage of whole, rounded to a number of decimal places.
func PercentOf(part, whole float64, places int) float64 {
	scale := math.Pow10(places)
	return math.Round(part/whole*100*scale) / scale
}
