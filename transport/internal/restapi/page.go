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

// listPage returns the requested page of such a list. It encodes only the items on that page.
func listPage[T, B any](r *rest.Call, items []T, key func(T) operations.ListKey, body func(T) (B, error)) (rest.List[B], error) {
	out := rest.List[B]{Position: rest.At(r.State)}
	page, err := requestedPage(r)
	if err != nil {
		return out, err
	}
	items, out.NextCursor, err = operations.PageOf(items, page, key)
	for _, item := range items {
		b, err := body(item)
		if err != nil {
			return out, err
		}
		out.Items = append(out.Items, b)
	}
	return out, err
}
