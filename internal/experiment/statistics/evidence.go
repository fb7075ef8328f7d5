// Package statistics has the sample ratio mismatch test ([Split]) and the fixed-point encoding of stored evidence ([Store] and [Load]).
package statistics

import "math"

// unit is the resolution of stored log evidence. Evidence is stored as an integer, rounded down, so that all servers compute the same sums.
const unit = 1e-6

// Store converts log evidence to its stored integer form.
func Store(evidence float64) int64 { return int64(math.Floor(evidence / unit)) }

// Load is the inverse of Store.
func Load(stored int64) float64 { return float64(stored) * unit }
