// Package spelling finds the known name that a mistyped name probably means.
package spelling

import "github.com/agnivade/levenshtein"

// Nearest returns the first of the known words with the smallest edit distance to word, or "" if all are more than 2 edits away.
func Nearest(word string, known []string) string {
	best, least := "", 3
	for _, k := range known {
		if n := levenshtein.ComputeDistance(word, k); n < least && n < len(k) {
			best, least = k, n
		}
	}
	return best
}
