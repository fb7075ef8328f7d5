package proxy

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"path/filepath"
	"strings"
)

// nginxStatus reads the loaded splits from a running nginx. nginx has no API for that, so the included file defines a small status server.
type nginxStatus struct {
	address string
	include string // path of the included file
	client  *http.Client
}

// statusGreeting is the first line of every status response. It is followed by a line "ROUTE SPLIT" per route, or by an error message.
const statusGreeting = "hoist\n"

func newNginxStatus(s Settings) (nginxStatus, error) {
	if at, err := netip.ParseAddrPort(s.Status); err != nil || !at.Addr().IsLoopback() || at.Port() == 0 {
		return nginxStatus{}, fmt.Errorf("invalid status %q: expected a free port on loopback, such as 127.0.0.1:8009", s.Status)
	}
	// A keep-alive connection would stay with a worker from before a reload.
	return nginxStatus{
		s.Status, filepath.Join(s.Folder, "hoist.conf"), &http.Client{Transport: &http.Transport{DisableKeepAlives: true}},
	}, nil
}

// loadedSplits returns the text form of each loaded split, by route.
func (n nginxStatus) loadedSplits(ctx context.Context) (map[string]string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.address, nil)
	if err != nil {
		return nil, err
	}
	response, err := n.client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("nginx does not respond; is it running, with `include %s;` under http? %w", n.include, err)
	}
	defer response.Body.Close() //nolint:errcheck // it is read by then
	text, err := io.ReadAll(response.Body)
	rest, greets := strings.CutPrefix(string(text), statusGreeting)
	switch {
	case err != nil:
		return nil, err
	case !greets:
		return nil, fmt.Errorf("another server responds at %s; give status a port of its own", n.address)
	case response.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("nginx cannot read %s: %s; let the user of its workers read that folder", filepath.Dir(n.include), rest)
	}
	return parseSplitLines(rest, ""), nil
}
