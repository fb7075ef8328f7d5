package restapi

import (
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// requestedPage returns the page of a list that is complete without the parameters limit and cursor.
func requestedPage(r *rest.Call) (operations.Page, error) {
	q := r.HTTP.URL.Query()
	if q.Get("limit") == "" {
		return operations.Page{Cursor: q.Get("cursor")}, nil
	}
	limit, err := rest.Limit(r)
	return operations.Page{Limit: int32(limit), Cursor: q.Get("cursor")}, err
}

// selectPage returns the items on the requested page of such a list, and the cursor of the next page.
func selectPage[T any](r *rest.Call, items []T, key func(T) operations.ListKey) (selected []T, next string, err error) {
	page, err := requestedPage(r)
	if err != nil {
		return nil, "", err
	}
	return operations.PageOf(items, page, key)
}

// byID returns the key of a list whose pages are sorted by ID.
func byID[T any](id func(T) string) func(T) operations.ListKey {
	return func(item T) operations.ListKey { return operations.ListKey{ID: id(item)} }
}

// listPage is selectPage for a rest.List. It encodes only the items on the page.
func listPage[T, B any](
	r *rest.Call, items []T, key func(T) operations.ListKey, body func(T) (B, error),
) (out rest.List[B], err error) {
	out.Position = rest.At(r.State)
	items, out.NextCursor, err = selectPage(r, items, key)
	for _, item := range items {
		b, err := body(item)
		if err != nil {
			return out, err
		}
		out.Items = append(out.Items, b)
	}
	return out, err
}
