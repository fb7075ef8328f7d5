package federation

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/internal/system/outbound"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/upstream"
)

// Config is the content of a sources file, keyed by source name.
type Config map[string]*Source

// Source is one entry of the file. It has exactly one of Upstream, Hoist, OFREP and File.
type Source struct {
	Keys        []string `yaml:"keys"`        // keys of flags, or prefixes that end in *
	Environment string   `yaml:"environment"` // the edge's environment; optional if it has only one
	Upstream    bool     `yaml:"upstream"`    // the edge's own upstream, for exceptions to a prefix
	Hoist       *Cluster `yaml:"hoist"`       // another cluster
	OFREP       *Server  `yaml:"ofrep"`       // any OFREP server
	File        string   `yaml:"file"`        // path of a flag file
}

// Cluster is another hoist cluster that the edge replicates.
type Cluster struct {
	URLs            []string `yaml:"urls"`              // base URLs of its servers or edges
	Tenant          string   `yaml:"tenant"`            // empty: the token's tenant
	Environment     string   `yaml:"environment"`       // empty: the same name as the edge's environment
	BearerTokenFile string   `yaml:"bearer_token_file"` // holds a server or edge token of that cluster
	CAFile          string   `yaml:"ca_file"`           // empty: the system's CAs and --outbound-ca-file
}

// Server is an OFREP server that the edge queries for each evaluation.
type Server struct {
	URL             string            `yaml:"url"`               // base URL, without /ofrep/v1
	BearerTokenFile string            `yaml:"bearer_token_file"` // empty: no token is sent
	Headers         map[string]string `yaml:"headers"`           // sent with every request
	CAFile          string            `yaml:"ca_file"`           // empty: the system's CAs and --outbound-ca-file
	Timeout         string            `yaml:"timeout"`           // per request; empty: 1s
	ClientVisible   bool              `yaml:"client_visible"`    // exposes all its flags to client tokens; OFREP has no per-flag visibility

	timeout time.Duration
}

// maxTimeout limits how long one source can delay a bulk evaluation.
const maxTimeout = 5 * time.Second

// Parse parses a sources file and rejects unknown fields. A nil document yields an empty Config.
func Parse(document []byte) (*Config, error) {
	c := Config{}
	if document == nil {
		return &c, nil
	}
	if err := manifest.Decode(document, &c); err != nil {
		return nil, err
	}
	if len(c) == 0 {
		return nil, errors.New("the file defines no sources; add one, or omit the file")
	}
	for _, name := range slices.Sorted(maps.Keys(c)) {
		if !evaluator.ValidKey(name) {
			return nil, fmt.Errorf("source %q: a name consists of letters, digits and . _ -", name)
		}
		if err := c[name].check(); err != nil {
			return nil, fmt.Errorf("source %q: %w", name, err)
		}
	}
	return &c, nil
}

func (s *Source) check() error {
	if s == nil || len(s.Keys) == 0 {
		return errors.New(`keys: name its flags, such as [checkout, "legacy.*"]`)
	}
	for _, pattern := range s.Keys {
		if pattern == "" || pattern != strings.TrimSpace(pattern) || strings.ContainsAny(strings.TrimSuffix(pattern, "*"), "*?") {
			return fmt.Errorf("keys: %q is neither a key nor a prefix with * at its end", pattern)
		}
	}
	kinds := slices.DeleteFunc([]bool{s.Upstream, s.Hoist != nil, s.OFREP != nil, s.File != ""}, func(given bool) bool { return !given })
	switch {
	case len(kinds) != 1:
		return errors.New("set exactly one of upstream, hoist, ofrep and file")
	case s.Hoist != nil && len(s.Hoist.URLs) == 0:
		return errors.New("hoist.urls: name at least one server")
	case s.OFREP != nil:
		return s.OFREP.check()
	}
	return nil
}

func (s *Server) check() (err error) {
	for name, value := range s.Headers {
		if !evaluator.ValidKey(name) || strings.ContainsFunc(value, unicode.IsControl) {
			return fmt.Errorf("ofrep.headers: %q needs a name without spaces and a value of one line", name)
		}
	}
	s.timeout = time.Second
	if s.Timeout != "" {
		s.timeout, err = duration.Parse(s.Timeout)
	}
	if err != nil || s.timeout <= 0 || s.timeout > maxTimeout {
		return fmt.Errorf("ofrep.timeout: %q is not a duration of at most %s, such as 500ms", s.Timeout, maxTimeout)
	}
	return nil
}

// checkURL rejects an invalid URL and, if secret is set, one that would send it unencrypted to another machine.
func checkURL(address string, secret bool) error {
	u, err := url.Parse(address)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || u.RawQuery != "" || u.Fragment != "" || u.User != nil {
		return errors.New("invalid URL: expected http:// or https://, without user information or a query")
	}
	if secret && u.Scheme == "http" && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback() {
		return fmt.Errorf("token and headers would travel unencrypted to %s; use https, or --insecure-token on a trusted network", u.Host)
	}
	return nil
}

// readToken reads a single-line token file. It returns "" if path is empty.
func readToken(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return "", fmt.Errorf("bearer_token_file: %w", err)
	}
	token := strings.TrimSpace(string(charset.Decode(data)))
	if token == "" || strings.ContainsFunc(token, unicode.IsControl) {
		return "", fmt.Errorf("bearer_token_file: %s must hold one line with the token", path)
	}
	return token, nil
}

// newHTTPClient returns the client for one source. A source's own ca_file replaces all other CAs.
func newHTTPClient(caFile string) (*http.Client, error) {
	if caFile != "" {
		return client.NewHTTPClientWith(client.TLSFiles{CA: caFile})
	}
	base, _ := client.NewHTTPClient().Transport.(*http.Transport)
	negotiated := outbound.NewTransport(base)
	base.Protocols = upstream.HTTP1Only()
	return &http.Client{Transport: &upstream.Transport{HTTP1: outbound.NewTransport(base), Negotiated: negotiated}}, nil
}
