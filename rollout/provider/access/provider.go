package access

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/rollout/internal/outage"
)

// provider is one entry of the metrics_file. Secret files are read for every request, so that they can be rotated without a restart.
type provider struct {
	URL             string             `yaml:"url"`
	AllowPost       bool               `yaml:"allow_post"`
	Headers         map[string]string  `yaml:"headers"`
	HeaderFiles     map[string]string  `yaml:"header_files"`
	BearerTokenFile string             `yaml:"bearer_token_file"`
	BasicAuth       *basicAuth         `yaml:"basic_auth"`
	OAuth2          *oauth2Client      `yaml:"oauth2"`
	SigV4           *sigV4             `yaml:"sigv4"`
	TLS             *clientCertificate `yaml:"tls"`

	name      string
	parsedURL *url.URL
	transport http.RoundTripper // guarded, and with the client certificate
	method    authMethod        // nil if the entry has only headers
}

// init validates the entry, reads each of its files once, and sets the unexported fields. It sends no request.
func (p *provider) init(name string, guarded http.RoundTripper) (err error) {
	if p == nil {
		return errors.New("url is required")
	}
	p.name, p.transport = name, guarded
	p.parsedURL, err = parseHTTPURL(p.URL)
	if err != nil || p.parsedURL.RawQuery != "" {
		return errors.New("url must be an http or https address without a user or a query; all paths below it may be queried")
	}
	if p.TLS != nil {
		if p.parsedURL.Scheme != "https" {
			return errors.New("tls: a client certificate needs an https url")
		}
		if _, err := p.TLS.load(nil); err != nil {
			return err
		}
		p.transport = guardedTransport(p.TLS.load)
	}
	if err := p.checkHeaders(); err != nil {
		return err
	}
	return p.selectMethod()
}

func parseHTTPURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.User != nil {
		return nil, errors.New("expected an http or https address without a user") // err would quote a password
	}
	return u, nil
}

// basic reports whether the entry has only a URL, fixed headers and a bearer token. Listing a link-local address in such an entry allows
// plans to query it by that address, as it did in earlier releases.
func (p *provider) basic() bool {
	return !p.AllowPost && len(p.HeaderFiles) == 0 && p.BasicAuth == nil && p.OAuth2 == nil && p.SigV4 == nil && p.TLS == nil
}

// headerNames returns the names in headers and header_files as they are spelled there.
func (p *provider) headerNames() []string {
	return append(slices.Sorted(maps.Keys(p.Headers)), slices.Sorted(maps.Keys(p.HeaderFiles))...)
}

func (p *provider) checkHeaders() error {
	spelling := map[string]string{}
	for _, name := range p.headerNames() {
		key := http.CanonicalHeaderKey(name)
		switch other, taken := spelling[key]; {
		case taken && other == name:
			return fmt.Errorf("header %s is in both headers and header_files: remove one", name)
		case taken:
			return fmt.Errorf("headers %s and %s differ only in case: remove one", other, name)
		}
		spelling[key] = name
	}
	return p.setHeaders(http.Header{}, &secrets{})
}

// setHeaders sets the headers of the entry, and adds those that may be credentials to sent.
func (p *provider) setHeaders(h http.Header, sent *secrets) error {
	for name, value := range p.Headers {
		if h.Set(name, value); credentialHeader.MatchString(name) {
			sent.addHeader(value)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(p.HeaderFiles)) {
		value, err := readSecret("header_files: "+name, p.HeaderFiles[name])
		if err != nil {
			return err
		}
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return fmt.Errorf("header_files: %s: expected a header name, and a file with one line of text", name)
		}
		h.Set(name, value)
		sent.addHeader(value)
	}
	return nil
}

// selectMethod sets the one method that provides the Authorization header.
func (p *provider) selectMethod() error {
	var set []string
	use := func(field string, isSet bool, m authMethod) {
		if isSet {
			set, p.method = append(set, field), m
		}
	}
	use("bearer_token_file", p.BearerTokenFile != "", bearerToken(p.BearerTokenFile))
	use("basic_auth", p.BasicAuth != nil, p.BasicAuth)
	use("oauth2", p.OAuth2 != nil, p.OAuth2)
	use("sigv4", p.SigV4 != nil, p.SigV4)
	if p.method == nil {
		return nil
	}
	if !p.basic() && slices.ContainsFunc(p.headerNames(), func(name string) bool { return strings.EqualFold(name, "Authorization") }) {
		set = append(set, "the header Authorization")
	}
	if len(set) > 1 {
		return fmt.Errorf("%s exclude each other: keep one", strings.Join(set, " and "))
	}
	return p.method.init(p.transport)
}

func (p *provider) basePath() string { return strings.TrimSuffix(p.parsedURL.Path, "/") }

// covers compares whole path segments: /prom covers /prom and /prom/api, but not /prometheus.
func (p *provider) covers(address *url.URL) bool {
	// A .. segment could escape the provider's path.
	if !strings.EqualFold(p.parsedURL.Scheme, address.Scheme) || hostPort(p.parsedURL) != hostPort(address) ||
		slices.Contains(strings.Split(address.Path, "/"), "..") {
		return false
	}
	return address.Path == p.basePath() || strings.HasPrefix(address.Path, p.basePath()+"/")
}

// below returns the entry's URL with the path and query of a source address appended.
func (p *provider) below(address *url.URL) (*url.URL, error) {
	target := *p.parsedURL
	target.RawQuery = address.RawQuery
	if address.Path != "" {
		target.Path, target.RawPath = p.basePath()+address.Path, strings.TrimSuffix(p.parsedURL.EscapedPath(), "/")+address.EscapedPath()
	}
	if !p.covers(&target) {
		return nil, fmt.Errorf("invalid path %q: it leaves the url of source %s; remove the .. segments", address.Path, p.name)
	}
	return &target, checkHost(target.Hostname())
}

// hostPort returns the lowercase host and the port, with the scheme's default port filled in.
func hostPort(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = map[string]string{"http": "80", "https": "443"}[strings.ToLower(u.Scheme)]
	}
	return net.JoinHostPort(strings.ToLower(u.Hostname()), port)
}

// send sends r to target with the entry's credentials, and removes them from the result.
func (p *provider) send(r *http.Request, target *url.URL, next http.RoundTripper) (*http.Response, error) {
	var sent secrets
	response, err := p.exchange(r, target, next, &sent)
	if err == nil && response.StatusCode >= http.StatusBadRequest && r.URL.Scheme == model.SourceScheme &&
		strings.ContainsAny(target.Hostname(), ".:") {
		sent.add(target.Hostname()) // the body becomes part of the error, and the API reveals only the name of a source
	}
	if err == nil {
		err = sent.redactResponse(response)
	}
	if err == nil {
		return response, nil
	}
	isNetworkFailure := outage.IsNetworkFailure(err)
	if r.URL.Scheme == model.SourceScheme {
		err = hideAddress(err, target.Hostname())
	}
	if err = sent.redactError(err); isNetworkFailure {
		err = outage.NetworkError{Message: err.Error()}
	}
	return nil, err
}

// exchange authenticates and sends the request. After a 401 it retries once with new credentials, if the rejected ones were cached.
func (p *provider) exchange(r *http.Request, target *url.URL, next http.RoundTripper, sent *secrets) (*http.Response, error) {
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}
	for retried := false; ; retried = true {
		out, err := http.NewRequestWithContext(r.Context(), r.Method, target.String(), bytes.NewReader(body))
		if err != nil {
			return nil, err
		}
		maps.Copy(out.Header, r.Header.Clone())
		if err := p.setHeaders(out.Header, sent); err != nil {
			return nil, err
		}
		if p.method != nil {
			if err := p.method.authenticate(out, body, sent); err != nil {
				return nil, err
			}
		}
		response, err := next.RoundTrip(out)
		if err != nil || response.StatusCode != http.StatusUnauthorized || p.OAuth2 == nil || retried {
			return response, err
		}
		p.OAuth2.token.Drop()
		if err := response.Body.Close(); err != nil {
			return nil, err
		}
	}
}

// readBody reads and closes the body of a request.
func readBody(r *http.Request) ([]byte, error) {
	if r.Body == nil {
		return nil, nil
	}
	body, err := io.ReadAll(r.Body)
	return body, errors.Join(err, r.Body.Close())
}
