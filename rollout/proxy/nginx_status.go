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

// nginxStatus asks a running nginx for its splits. nginx has no way to tell, so the file that it includes holds a small server.
type nginxStatus struct {
	address string
	include string // path of that file
	client  *http.Client
}

// statusGreeting begins each answer of that server. A line "ROUTE SPLIT" follows for each route, or else why it cannot tell.
const statusGreeting = "hoist\n"

func newNginxStatus(s Settings) (nginxStatus, error) {
	if at, err := netip.ParseAddrPort(s.Status); err != nil || !at.Addr().IsLoopback() || at.Port() == 0 {
		return nginxStatus{}, fmt.Errorf("status is %q; give a free port on loopback, such as 127.0.0.1:8009", s.Status)
	}
	// A connection that is kept would stay with a worker from before a reload.
	return nginxStatus{s.Status, filepath.Join(s.Folder, "hoist.conf"), &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}, nil
}

// loaded returns the lines of the splits by route.
func (n nginxStatus) loaded(ctx context.Context) (map[string]string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.address, nil)
	if err != nil {
		return nil, err
	}
	answer, err := n.client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("nginx does not answer; is it running, with `include %s;` under http? %w", n.include, err)
	}
	defer answer.Body.Close() //nolint:errcheck // it is read by then
	text, err := io.ReadAll(answer.Body)
	rest, greets := strings.CutPrefix(string(text), statusGreeting)
	switch {
	case err != nil:
		return nil, err
	case !greets:
		return nil, fmt.Errorf("another server answers at %s; give status a port of its own", n.address)
	case answer.StatusCode != http.StatusOK:
		return nil, fmt.Errorf("nginx cannot read %s: %s; let the user of its workers read that folder", filepath.Dir(n.include), rest)
	}
	return linesOf(rest, ""), nil
}
