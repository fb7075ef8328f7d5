package operations

import (
	"encoding/base64"
	"sort"
)

// PageToken encodes the last key of a page. The next page starts at the first greater key, so the token stays valid across writes.
func PageToken(lastKey string) string { return base64.RawURLEncoding.EncodeToString([]byte(lastKey)) }

// PageStart returns the index at which the page after token starts, among n items sorted by key. An invalid token selects the first page
// instead of failing, because callers only send back tokens that they received.
func PageStart(n int, token string, key func(int) string) int {
	last, err := base64.RawURLEncoding.DecodeString(token)
	if err != nil || len(last) == 0 {
		return 0
	}
	return sort.Search(n, func(i int) bool { return key(i) > string(last) })
}
