package operations

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/hoistflags/hoist/transport/rest"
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

// Page selects a part of a list that is complete by default.
type Page struct {
	Limit  int32 // 0: no limit, or the default page size if there is a cursor
	Cursor string
}

// ListKey is the position of an item in a paged list: the newest first, and then by ID. It must not change while the item exists. A
// cursor holds the key, so it stays valid after its item is removed.
type ListKey struct {
	Created uint64 // revision; 0 in a list that is sorted by ID
	ID      string
}

func (k ListKey) compare(other ListKey) int {
	return cmp.Or(cmp.Compare(other.Created, k.Created), strings.Compare(k.ID, other.ID))
}

// String returns a string that sorts like the key.
func (k ListKey) String() string { return fmt.Sprintf("%020d %s", math.MaxUint64-k.Created, k.ID) }

// PageOf returns a page of items in the order of their keys, and the cursor of the next page. The zero Page selects all items in their
// present order.
func PageOf[T any](items []T, page Page, key func(T) ListKey) (selected []T, next string, err error) {
	if page == (Page{}) {
		return items, "", nil
	}
	size, err := rest.PageSize("limit", page.Limit)
	if err != nil {
		return nil, "", err
	}
	selected, next = cutPage(slices.Clone(items), page.Cursor, size, key)
	return selected, next, nil
}

// cutPage sorts items in place, and returns up to size of those after the cursor.
func cutPage[T any](items []T, cursor string, size int, key func(T) ListKey) (page []T, next string) {
	slices.SortFunc(items, func(a, b T) int { return key(a).compare(key(b)) })
	items = items[PageStart(len(items), cursor, func(i int) string { return key(items[i]).String() }):]
	if len(items) <= size {
		return items, ""
	}
	return items[:size], PageToken(key(items[size-1]).String())
}
