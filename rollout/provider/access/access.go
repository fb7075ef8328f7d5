// Package access restricts the addresses that a server queries for metrics, resolves named sources, and adds their credentials.
//
// Invariant: a credential is sent only to the URL that it is configured for in the servers' metrics_file, and is removed from responses and
// errors. Plans and the log never contain credentials, because the author of a plan could send them anywhere. A server with a metrics_file
// queries only the URLs in it. For a server without one, [Network] restricts private addresses.
//
//	book, err := access.Parse(document) // ci: {url: https://ci.example.com/api, bearer_token_file: /etc/hoist/ci.token}
//	if err == nil {
//		source := web.New(book) // queries https://ci.example.com/api/builds or source://ci/builds
//	}
package access

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/internal/system/outbound"
)

// Registry is the registry of metric sources. It is an http.RoundTripper and is safe for concurrent use.
type Registry struct {
	providers map[string]*provider
	guarded   http.RoundTripper // rejects cloud metadata endpoints
	unguarded http.RoundTripper // for the addresses of basic entries; see provider.basic
}

// Parse parses a metrics_file and rejects unknown fields. A nil document means that the server has no such file.
func Parse(document []byte) (*Registry, error) {
	b := &Registry{
		guarded:   guardedTransport(nil),
		unguarded: outbound.NewTransport(&http.Transport{MaxIdleConnsPerHost: maxIdleConnections}),
	}
	if document == nil {
		return b, nil
	}
	if err := manifest.Decode(document, &b.providers); err != nil {
		return nil, fmt.Errorf("metric providers: %s", misplacedValue.ReplaceAllString(err.Error(), "found a string, expected"))
	}
	if len(b.providers) == 0 { // an empty registry would allow every address
		return nil, errors.New("metric providers: the file is empty; list the providers that may be queried, or omit the file")
	}
	for _, name := range b.Names() {
		if err := b.providers[name].init(name, b.guarded); err != nil {
			return nil, fmt.Errorf("provider %s: %w", name, err)
		}
	}
	return b, nil
}

// Names returns the sorted names of the entries.
func (reg *Registry) Names() []string { return slices.Sorted(maps.Keys(reg.providers)) }

// Covers returns an error if an address may not be queried. An address that contains {{arguments}} is checked only at query time, except
// for the name of its source.
func (reg *Registry) Covers(address string) error {
	return reg.Allows(model.MetricProvider{Address: address})
}

// Allows is like Covers, and also returns an error for a POST request that the file does not allow.
func (reg *Registry) Allows(request model.MetricProvider) error {
	address := request.Address
	if strings.HasPrefix(address, model.SourceScheme+"://") {
		address, _, _ = strings.Cut(address, "{{")
	}
	at, err := url.Parse(address)
	if err != nil || strings.Contains(address, "{{") {
		if request.Post && len(reg.providers) == 0 {
			return errPostWithoutFile
		}
		return nil // plan validation checks the syntax
	}
	_, _, err = reg.resolve(at, request.Post)
	return err
}

var errPostWithoutFile = errors.New("a POST request needs an entry with allow_post: true in the servers' metrics_file")

// resolve returns the entry for an address and the URL to request. The entry is nil if there is no metrics_file.
func (reg *Registry) resolve(address *url.URL, post bool) (p *provider, target *url.URL, err error) {
	target = address
	switch {
	case address.Scheme == model.SourceScheme:
		if p, err = reg.findByName(address.Host); err == nil {
			target, err = p.below(address)
		}
	case len(reg.providers) > 0:
		p, err = reg.findByURL(address)
	}
	switch {
	case err != nil:
		return nil, nil, err
	case post && p == nil:
		return nil, nil, errPostWithoutFile
	case post && !p.AllowPost:
		return nil, nil, fmt.Errorf("source %s does not allow POST requests; set allow_post: true for it in the servers' metrics_file",
			p.name)
	}
	return p, target, nil
}

func (reg *Registry) findByName(name string) (*provider, error) {
	switch p, ok := reg.providers[name]; {
	case ok:
		return p, nil
	case len(reg.providers) == 0:
		return nil, fmt.Errorf("source %q not found: this server has no metrics_file", name)
	}
	return nil, fmt.Errorf("source %q not found in the servers' metrics_file, which has %s", name, strings.Join(reg.Names(), ", "))
}

// findByURL returns the entry with the longest URL that covers the address.
func (reg *Registry) findByURL(address *url.URL) (*provider, error) {
	var found []*provider
	for _, name := range reg.Names() {
		switch p := reg.providers[name]; {
		case !p.covers(address):
		case len(found) == 0 || len(p.basePath()) > len(found[0].basePath()):
			found = []*provider{p}
		case len(p.basePath()) == len(found[0].basePath()):
			found = append(found, p)
		}
	}
	switch len(found) {
	case 0:
		return nil, fmt.Errorf("%s://%s%s is not under any url in the servers' metrics_file; add it there",
			address.Scheme, address.Host, address.Path)
	case 1:
		return found[0], nil
	}
	return nil, fmt.Errorf("sources %s and %s have the same url; replace the address with the name of one, as in source: %[1]s",
		found[0].name, found[1].name)
}

// RoundTrip implements http.RoundTripper.
func (reg *Registry) RoundTrip(r *http.Request) (*http.Response, error) {
	p, target, err := reg.resolve(r.URL, isPost(r))
	switch {
	case err != nil && r.Body != nil: // a RoundTripper must close the request body, even on errors
		return nil, errors.Join(err, r.Body.Close())
	case err != nil:
		return nil, err
	case p == nil:
		return reg.guarded.RoundTrip(r)
	case r.URL.Scheme != model.SourceScheme && p.basic():
		return p.send(r, target, reg.unguarded)
	}
	return p.send(r, target, p.transport)
}

// isPost reports whether r needs allow_post.
func isPost(r *http.Request) bool { return r.Method != http.MethodGet && !isPrometheusQuery(r) }

// isPrometheusQuery reports whether r is an instant query. It is a read, although the Prometheus client sends it with POST.
func isPrometheusQuery(r *http.Request) bool {
	return strings.HasSuffix(r.URL.EscapedPath(), "/api/v1/query") && r.Header.Get("Content-Type") == "application/x-www-form-urlencoded"
}
