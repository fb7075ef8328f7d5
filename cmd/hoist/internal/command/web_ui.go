package command

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

// PageAddress exchanges the token for a one-time code and returns the web UI's URL with that code. This keeps the token out of URLs,
// browser history and process lists.
func PageAddress(ctx context.Context, n *remote.Node) (string, error) {
	response, err := n.Post(ctx, "/ui/codes", "")
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }() // the body is fully read
	addr, base := n.Current()
	var result struct{ Code, Detail string }
	if err := json.NewDecoder(io.LimitReader(response.Body, 1<<16)).Decode(&result); err != nil {
		return "", fmt.Errorf("reading the response of %s: %w", addr, err)
	}
	switch response.StatusCode {
	case http.StatusOK:
		if result.Code == "" {
			return base + "/ui/", nil // the server does not require authentication
		}
		return base + "/ui/#code=" + result.Code, nil
	case http.StatusNotFound:
		return "", &failure.Error{
			Code:    failure.ExitFailed,
			Message: addr + " has no web UI: it is an edge",
			Try:     "--addr with the address of a server",
		}
	}
	return "", &failure.Error{Code: failure.ExitDenied, Message: result.Detail}
}
