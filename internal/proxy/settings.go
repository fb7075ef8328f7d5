package proxy

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
)

// Proxy is a proxy that this edge manages.
type Proxy struct {
	Name string // as shown by `hoist route status`
	Settings
	kind   Kind
	output Output // nil before File.Open
}

// Settings is one entry of the proxies file. The Kind determines which fields are allowed. The hint tag completes the error for a missing
// field.
type Settings struct {
	Kind        string `yaml:"kind"`        // name of a Kind
	Environment string `yaml:"environment"` // empty: the edge's first environment

	Routes []string `yaml:"routes" hint:"list those that it serves, such as [shop]"` // empty: all routes of the environment
	Folder string   `yaml:"folder" hint:"name one for its splits"`                   // directory for splits and scripts

	Socket string `yaml:"socket" hint:"name the one of 'stats socket' in haproxy.cfg"` // HAProxy's runtime socket, with level admin

	// command that reloads nginx; run without a shell
	Reload []string `yaml:"reload" hint:"give the command, such as [nginx, -s, reload]"`
	// address at which nginx reports its loaded splits
	Status string `yaml:"status" hint:"give a free port on loopback, such as 127.0.0.1:8009"`

	URL        string `yaml:"url" hint:"give the address of the receiver"` // URL of the webhook receiver
	SecretFile string `yaml:"secret_file"`                                 // file with the signing secret
	SecretEnv  string `yaml:"secret_env"`                                  // environment variable with the signing secret

	// address of the xDS server
	Listen string `yaml:"listen" hint:"give the address for xDS clients, such as 127.0.0.1:18000"`
	// a target without addresses is a cluster in Envoy's own configuration
	Targets map[string][]string `yaml:"targets" hint:"give each its addresses, such as shop-v1: [10.0.0.1:80]"`

	Listeners       map[string]string `yaml:"listeners"`          // by route: the address on which Envoy listens
	Timeouts        map[string]string `yaml:"timeouts"`           // by route: Envoy's limit for a whole response; 0: none
	TLSCertFile     string            `yaml:"tls_cert_file"`      // certificate of the xDS server
	TLSKeyFile      string            `yaml:"tls_key_file"`       // private key of the xDS server
	TLSClientCAFile string            `yaml:"tls_client_ca_file"` // CA that signs the certificates of xDS clients

	Kubeconfig string            `yaml:"kubeconfig"`  // empty: kubectl's default, or the pod's service account
	Context    string            `yaml:"context"`     // kubeconfig context; empty: the current context
	Namespace  string            `yaml:"namespace"`   // empty: the namespace of the context or the pod
	HTTPRoutes map[string]string `yaml:"http_routes"` // by route: the HTTPRoute's name, if it differs from the route's key
	MaxWeight  int64             `yaml:"max_weight"`  // largest backend weight that the gateway accepts; 0: the limit of the Gateway API
}

// File is the parsed proxies file of an edge.
type File []Proxy

// Parse parses and validates a proxies file. kinds lists the supported kinds by name.
func Parse(document []byte, kinds map[string]Kind) (*File, error) {
	settings := map[string]Settings{}
	if err := manifest.Decode(document, &settings); err != nil {
		return nil, fmt.Errorf("proxies: %w", err)
	}
	f := &File{}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		p := Proxy{Name: name, Settings: settings[name], kind: kinds[settings[name].Kind]}
		if p.kind.Open == nil {
			return nil, fmt.Errorf("proxy %s: invalid kind %q: expected one of %s", name, p.Kind,
				strings.Join(slices.Sorted(maps.Keys(kinds)), ", "))
		}
		if err := p.check(); err != nil {
			return nil, fmt.Errorf("proxy %s: %w", name, err)
		}
		shares := func(other Proxy) bool {
			return p.Folder != "" && filepath.Clean(other.Folder) == filepath.Clean(p.Folder)
		}
		if at := slices.IndexFunc(*f, shares); at >= 0 {
			return nil, fmt.Errorf("proxy %s: folder: already used by proxy %s; give each its own", name, (*f)[at].Name)
		}
		*f = append(*f, p)
	}
	return f, nil
}

// check rejects missing settings, and settings that the kind would ignore.
func (p *Proxy) check() error {
	for _, name := range append([]string{p.Name}, p.Routes...) {
		if !model.ValidKey(name) {
			return fmt.Errorf("%q: a name has only letters, digits, dots, hyphens and underscores", name)
		}
	}
	own := slices.Concat(p.kind.Needs, p.kind.Takes)
	for field, value := range reflect.ValueOf(p.Settings).Fields() {
		given := !value.IsZero() && (value.CanInt() || value.Len() > 0)
		switch name := field.Tag.Get("yaml"); {
		case !given && slices.Contains(p.kind.Needs, name):
			return fmt.Errorf("%s is missing: %s", name, field.Tag.Get("hint"))
		case given && !slices.Contains(own, name) && name != "kind" && name != "environment" && name != "routes":
			return fmt.Errorf("%s does not apply to kind %s, which accepts %s", name, p.Kind, strings.Join(own, ", "))
		}
	}
	return nil
}

// Open writes the scripts that the proxies load, and starts the servers that they connect to.
func (f *File) Open() error {
	for i := range *f {
		if err := (*f)[i].open(); err != nil {
			return errors.Join(fmt.Errorf("proxy %s: %w", (*f)[i].Name, err), f.Close())
		}
	}
	return nil
}

func (p *Proxy) open() (err error) {
	if p.Folder != "" {
		p.Folder, err = filepath.Abs(p.Folder)
		if err != nil {
			return err
		}
		if err := os.MkdirAll(p.Folder, 0o755); err != nil { // proxies run as another user
			return fmt.Errorf("folder: %w", err)
		}
	}
	output, err := p.kind.Open(p.Settings)
	if err == nil {
		p.output = output
	}
	return err
}

// Close stops the servers that Open started. The proxies keep their splits.
func (f *File) Close() (err error) {
	for _, p := range *f {
		if closer, ok := p.output.(io.Closer); ok {
			err = errors.Join(err, closer.Close())
		}
	}
	return err
}

// Follows returns an error if a proxy's environment is not among those that the edge subscribes to, because that proxy would never get a
// route.
func (f *File) Follows(environments []string) error {
	for _, p := range *f {
		if p.Environment != "" && !slices.Contains(environments, p.Environment) {
			return fmt.Errorf("proxy %s: the edge does not follow environment %q; it follows %s",
				p.Name, p.Environment, strings.Join(environments, ", "))
		}
	}
	return nil
}

// Of returns the proxies of an environment. If first is true, it includes the proxies that specify no environment.
func (f *File) Of(environment string, first bool) (list []Proxy) {
	for _, p := range *f {
		if p.Environment == environment || p.Environment == "" && first {
			list = append(list, p)
		}
	}
	return list
}

func (p *Proxy) has(route string) bool { return len(p.Routes) == 0 || slices.Contains(p.Routes, route) }
