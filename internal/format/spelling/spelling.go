// Package spelling finds the known name that a mistyped name probably means.
package spelling

// Nearest returns the first of the known words with the smallest edit distance to word, or "" if all are more than 2 edits away.
func Nearest(word string, known []string) string {
	best, least := "", 3
	for _, k := range known {
		if n := Distance(word, k); n < least && n < len(k) {
			best, least = k, n
		}
	}
	return best
}

// Distance returns the Levenshtein distance in bytes.
func Distance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0] = i + 1
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			diagonal, row[j+1] = row[j+1], min(diagonal, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
