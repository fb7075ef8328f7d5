package imports

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

// download fetches the source URL. It follows pagination links and merges the pages into one document.
func (j *job) download(ctx context.Context) ([]byte, error) {
	defer j.Progress("downloading from " + j.system.Name)()
	var pages [][]byte
	size, seen := 0, map[string]bool{}
	for address := j.source; ; {
		page, err := j.call(ctx, http.MethodGet, address, nil)
		if err != nil {
			return nil, err
		}
		pages, size, seen[address] = append(pages, page.body), size+len(page.body), true
		link := nextLink.FindStringSubmatch(page.links)
		if link == nil || j.system.Paged == "" {
			break
		}
		next, err := page.from.Parse(link[1])
		if err != nil || !sameServer(next, page.from) || seen[next.String()] || size > maxDocument {
			return nil, failure.New("join the pages into one file, and import that",
				"%s: the next page is on another server, or the pages do not end within %d MiB", displayName(j.source), maxDocument>>20)
		}
		address = next.String()
	}
	if len(pages) == 1 {
		return pages[0], nil
	}
	document, err := joinPages(pages, j.system.Paged)
	if err != nil {
		return nil, failure.New("import "+j.system.Reads, "%s: invalid page: %v", displayName(j.source), err)
	}
	return document, nil
}

var nextLink = regexp.MustCompile(`<([^>]*)>[^,]*;\s*rel="?next\b`)

// joinPages returns the first page, with its field list replaced by the concatenation of that field from all pages.
func joinPages(pages [][]byte, list string) ([]byte, error) {
	var first map[string]any
	var all []json.RawMessage
	for _, data := range pages {
		var page map[string]json.RawMessage
		var elements []json.RawMessage
		err := json.Unmarshal(data, &page)
		if err == nil && page[list] != nil {
			err = json.Unmarshal(page[list], &elements)
		}
		if err != nil {
			return nil, err
		}
		if all = append(all, elements...); first == nil {
			first = map[string]any{}
			for name, member := range page {
				first[name] = member
			}
		}
	}
	first[list] = all
	return json.Marshal(first)
}

func sameServer(a, b *url.URL) bool { return a.Scheme == b.Scheme && a.Host == b.Host }

// checkRedirect follows a redirect unless it would send the token to another server or drop the body.
func checkRedirect(next *http.Request, via []*http.Request) error {
	if first := via[0]; !sameServer(next.URL, first.URL) || next.Method != first.Method || len(via) > 5 {
		return http.ErrUseLastResponse
	}
	return nil
}

// reply is a response of the source system.
type reply struct {
	body  []byte
	links string   // the Link header
	from  *url.URL // after redirects
}

// sourceTransport is shared by all requests to the other system, so that they reuse connections.
var sourceTransport = outbound.NewTransport(&http.Transport{MaxIdleConnsPerHost: 16})

// call sends one request to the source system.
func (j *job) call(ctx context.Context, method, address string, body []byte) (reply, error) {
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil || !isURL(address) {
		return reply{}, failure.New("an address such as https://flags.example.com",
			"invalid address of %s: expected an HTTP or HTTPS URL", j.system.Name)
	}
	request.Header.Set("Content-Type", "application/json")
	if token := j.Variables.Get("HOIST_IMPORT_TOKEN"); token != "" {
		request.Header.Set(j.system.Header, token)
	}
	response, err := (&http.Client{Transport: sourceTransport, Timeout: j.Timeout, CheckRedirect: checkRedirect}).Do(request)
	if err != nil {
		// err contains the full URL, which may include a key
		return reply{}, failure.New("check the address", "%s: %v", displayName(address), errors.Unwrap(err))
	}
	defer response.Body.Close() //nolint:errcheck // read only
	try := "check the address"
	switch code := response.StatusCode; {
	case code == http.StatusOK:
		data, err := readAll(response.Body)
		return reply{data, strings.Join(response.Header.Values("Link"), ","), response.Request.URL}, err
	case code == http.StatusUnauthorized, code == http.StatusForbidden:
		try = "set HOIST_IMPORT_TOKEN to a server-side key of " + j.system.Name
	case code/100 == 3:
		try = "the final address; the token is not sent across a redirect to another server"
	}
	return reply{}, failure.New(try, "%s returned %s", displayName(address), response.Status)
}
