// This file defines the settings of "hoist server". Options, environment variables, the config file and "hoist config check" are all
// derived from one table. To add a setting, add a field to settings and a row with the same key to serverOptions.

package server

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/knadh/koanf/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/internal/system/outbound"
	"github.com/hoistflags/hoist/transport/signon"
)

// settings is the configuration of a server. In order of precedence, each field comes from an option, a HOIST_SERVER__* variable, the YAML
// file, or the default. serverOptions documents the fields.
type settings struct {
	HTTP            string   `koanf:"http"`
	MetricsHTTP     string   `koanf:"metrics_http"`
	Peer            string   `koanf:"peer"`
	Gossip          string   `koanf:"gossip"`
	HTTPAdvertise   string   `koanf:"http_advertise"`
	PeerAdvertise   string   `koanf:"peer_advertise"`
	GossipAdvertise string   `koanf:"gossip_advertise"`
	PublicPrefix    string   `koanf:"public_prefix"`
	PublicURL       string   `koanf:"public_url"`
	TLSCertFile     string   `koanf:"tls_cert_file"`
	TLSKeyFile      string   `koanf:"tls_key_file"`
	TLSClientCAFile string   `koanf:"tls_client_ca_file"`
	TLSMinVersion   string   `koanf:"tls_min_version"`
	OutboundCAFile  string   `koanf:"outbound_ca_file"`
	BehindProxy     bool     `koanf:"behind_proxy"`
	DataDir         string   `koanf:"data_dir"`
	LogStore        string   `koanf:"log_store"`
	NodeName        string   `koanf:"node_name"`
	ClusterName     string   `koanf:"cluster_name"`
	Join            []string `koanf:"join"`
	BootstrapExpect int      `koanf:"bootstrap_expect"`
	Profile         string   `koanf:"profile"`
	GossipKeyFile   string   `koanf:"gossip_key_file"`
	WebhooksFile    string   `koanf:"webhooks_file"`
	MetricsFile     string   `koanf:"metrics_file"`
	OIDCFile        string   `koanf:"oidc_file"`
	WorkloadsFile   string   `koanf:"workloads_file"`
	Insecure        bool     `koanf:"insecure"`
	InsecureNoAuth  bool     `koanf:"insecure_no_auth"`
	LogLevel        string   `koanf:"log_level"`
	DowngradeWindow string   `koanf:"downgrade_window"`
	DrainTime       string   `koanf:"drain_time"`
	BackupDir       string   `koanf:"backup_dir"`
	BackupS3        string   `koanf:"backup_s3"`
	BackupEvery     string   `koanf:"backup_every"`
	BackupKeep      int      `koanf:"backup_keep"`
	ExportDir       string   `koanf:"export_dir"`
	ExportS3        string   `koanf:"export_s3"`
	ExportEvery     string   `koanf:"export_every"`
	ExportBuffer    string   `koanf:"export_buffer"`

	ArchiveRetention string   `koanf:"archive_retention"`
	StateQuota       string   `koanf:"state_quota"`
	DiskReserve      string   `koanf:"disk_reserve"`
	DiskBallast      string   `koanf:"disk_ballast"`
	DialVia          []string `koanf:"dial_via"`
	NoFastPath       bool     `koanf:"no_fast_path"`
	NoPreview        bool     `koanf:"no_preview"`
	NoFlagd          bool     `koanf:"no_flagd"`
	NoUnleash        bool     `koanf:"no_unleash"`
	TraceEvery       int      `koanf:"trace_every"`

	SecretsKeyFile        string   `koanf:"secrets_key_file"`
	NotificationAllowlist []string `koanf:"notification_allowlist"`
}

// option describes one setting for the command line, the environment and the config file.
type option struct {
	key      string // key in the file, such as data_dir for --data-dir and HOIST_SERVER__DATA_DIR
	fallback any    // default value, which also determines the type
	help     string
}

// serverOptions returns all settings in the order that help and "hoist config check" use.
func serverOptions() []option {
	return []option{
		{"http", "127.0.0.1:7700", "listen address for the API: OFREP, REST, gRPC, streams, health, metrics"},
		{"metrics_http", "", metricsHTTPHelp},
		{"peer", "127.0.0.1:7701", "listen address for Raft traffic between servers"},
		{"gossip", "127.0.0.1:7702", "listen address for gossip (membership), TCP and UDP"},
		{"http_advertise", "", "API address to advertise to clients (default: the listen address)"},
		{"peer_advertise", "", "peer address to advertise to other servers (default: the listen address)"},
		{"gossip_advertise", "", "gossip address to advertise to other servers (default: the listen address)"},
		{"public_prefix", "", "path under which a proxy publishes the API, for example /flags"},
		{
			"public_url", "",
			"URL at which browsers reach hoist, for links in notifications and for single sign-on (default: url in oidc_file)",
		},
		{"tls_cert_file", "", "PEM certificate file for the API; enables TLS and is reloaded when it changes"},
		{"tls_key_file", "", "PEM private key file for tls_cert_file"},
		{"tls_client_ca_file", "", "PEM file with CAs; requires every API client to present a certificate signed by one of them (mTLS)"},
		{
			"tls_min_version", tls12,
			"oldest TLS version that the API accepts: 1.2, or 1.3, which PagerDuty's webhooks lack",
		},
		{
			"outbound_ca_file",
			"",
			"PEM file with private CAs to trust, in addition to the system's, for the OIDC issuer, S3, webhooks, metric providers and traces",
		},
		{"behind_proxy", false, behindProxyHelp},
		{"data_dir", "./hoist-data", "directory for all persistent data"},
		{
			"log_store", "",
			"Raft log store: bolt, or wal for higher write throughput (default: the store that data_dir already uses, otherwise bolt)",
		},
		{"node_name", "", "display name of this server (default: host name)"},
		{"cluster_name", "hoist", "name of the cluster; servers with a different cluster name are ignored"},
		{"join", []string{}, "gossip addresses of servers in the cluster to join, repeatable or separated by commas"},
		{
			"bootstrap_expect", 0,
			"number of servers that form a new cluster; required for its first start, not for joining an existing cluster",
		},
		{
			"profile", string(cluster.ProfileAuto),
			"Raft timeouts: auto tolerates a leader that stalls for about a second, and replaces a crashed leader without waiting " +
				"for a timeout; lan uses short fixed timeouts, and wan longer ones",
		},
		{
			"gossip_key_file", "",
			"file with a key of 64 hex digits, shared by all servers, that encrypts traffic between them (default on loopback: a " +
				"generated key, which the servers of one user share)",
		},
		{"webhooks_file", "", "YAML file with webhooks for notifications about rollouts and other changes"},
		{
			"secrets_key_file",
			"",
			"file with keys of 64 hex digits, shared by all servers, that encrypt the URLs and secrets of notification targets; the " +
				"first key is used to encrypt, and all keys to decrypt (default: secrets.key in data_dir, which is created " +
				"automatically in a one-server cluster)",
		},
		{"notification_allowlist", []string{}, allowlistHelp},
		{
			"metrics_file",
			"",
			"YAML file with the named metric sources that rollouts may query, and their credentials (without this file, private " +
				"addresses need notification_allowlist, except for the default tenant's Prometheus queries)",
		},
		{"oidc_file", "", "YAML file with the OpenID Connect issuer for single sign-on, and the role that each group of users gets"},
		{
			"workloads_file", "",
			"YAML file with the CI pipelines and Kubernetes pods that may sign in with their workload identity, and their roles",
		},
		{"insecure", false, "run without a gossip key, so that any process that reaches the peer and gossip ports can join"},
		{"insecure_no_auth", false, "disable authentication; requires a loopback address for --http"},
		{"log_level", "info", "debug, info, warn or error"},
		{
			"downgrade_window", "24h",
			"how long a downgrade to the previous release remains possible after the last server is upgraded; with 0s, the upgrade " +
				"is irreversible at once",
		},
		{"drain_time", "0s", drainTimeHelp},
		{"backup_dir", "", "directory for scheduled backups (default without backup_s3: the folder backups in data_dir)"},
		{
			"backup_s3", "",
			"S3 bucket and prefix for scheduled backups: https://HOST/BUCKET/FOLDER; credentials come from the AWS credential chain",
		},
		{"backup_every", "24h", "interval between scheduled backups; 0s turns off those in data_dir"},
		{"backup_keep", 7, "number of this server's backups to keep; older ones are deleted after a new one is verified"},
		{
			"export_dir", "",
			"directory to which experiment events (which variant each user got, and what the user did) are exported, with their " +
				"user IDs (default: no export)",
		},
		{
			"export_s3", "",
			"S3 bucket for the event export, instead of export_dir: https://HOST/BUCKET/FOLDER; credentials come from the AWS " +
				"credential chain",
		},
		{"export_every", "1m", "interval between export uploads, 1s to 1h"},
		{
			"export_buffer", "1GiB",
			"disk space in data_dir for events that wait for upload; when it is full, events are dropped from the export",
		},
		{
			"archive_retention", "",
			"minimum time for which archived audit events and rollout history are kept, such as 400d (default: unlimited)",
		},
		{
			"state_quota",
			"",
			"size beyond which ordinary writes cannot grow the state, such as 300MiB, or unlimited (default: derived from the memory limit)",
		},
		{
			"disk_reserve", "256MiB",
			"free disk space that is reserved for important writes, such as kills and rollbacks; ordinary writes are rejected when " +
				"less is free; the reserve is at least 5 % and at most 25 % of the disk",
		},
		{
			"disk_ballast", "64MiB",
			"size of a placeholder file that the server deletes to free space when the disk is full, or 0 for no file; the file " +
				"takes at most 1/16 of the disk",
		},
		{"no_fast_path", false, "disable the optimized HTTP handling of evaluation requests, which makes them slower; for troubleshooting"},
		{"no_flagd", false, "disable the flagd protocol"},
		{"no_unleash", false, "disable the Unleash protocol"},
		{
			"no_preview", false,
			"keep no evaluation contexts in memory; hoist then cannot preview how many recent users a change would affect",
		},
		{"trace_every", 1000, "trace one in this many evaluations if OTEL_* variables enable tracing; 0 for none"},
		{
			"dial_via", []string{},
			"a pair of addresses, SERVER=OTHER: connect to OTHER instead of the peer or gossip address SERVER, for a server behind " +
				"NAT or a proxy; repeatable",
		},
	}
}

func (o option) flag() string { return strings.ReplaceAll(o.key, "_", "-") }

func (o option) variable() string { return "HOIST_SERVER__" + strings.ToUpper(o.key) }

// settingsFlags adds --config and one flag per option.
func settingsFlags(f *pflag.FlagSet) {
	f.String("config", "", "YAML file with these settings; its keys use underscores, such as data_dir for --data-dir")
	for _, o := range serverOptions() {
		help := o.help + " (" + o.variable() + ")"
		switch fallback := o.fallback.(type) {
		case string:
			f.String(o.flag(), fallback, help)
		case bool:
			f.Bool(o.flag(), fallback, help)
		case int:
			f.Int(o.flag(), fallback, help)
		case []string:
			f.StringSlice(o.flag(), fallback, help)
		}
	}
}

// layer is one source of settings. It implements koanf.Provider.
type layer map[string]any

// ReadBytes implements koanf.Provider. koanf calls it only when a parser is used, which layers do not need.
func (l layer) ReadBytes() ([]byte, error) {
	return nil, errors.New("a settings layer does not support ReadBytes")
}

func (l layer) Read() (map[string]any, error) { return maps.Clone(l), nil }

// loadSettings merges all layers in order of increasing precedence. origin maps each key to the layer that set it.
func loadSettings(a *command.App, cmd *cobra.Command) (s settings, origin map[string]string, err error) {
	k := koanf.New(".")
	origin = map[string]string{}
	load := func(name string, l layer) error {
		if err := l.normalize(name); err != nil {
			return err
		}
		for key := range l {
			origin[key] = name
		}
		return k.Load(l, nil)
	}
	file, err := cmd.Flags().GetString("config")
	if err != nil {
		return s, nil, err
	}
	fromFile, err := fileLayer(file)
	if err != nil {
		return s, nil, err
	}
	fromEnvironment, err := environmentLayer(a.Variables.Environ())
	if err != nil {
		return s, nil, err
	}
	for _, source := range []struct {
		name string
		l    layer
	}{{"default", defaultLayer()}, {file, fromFile}, {"environment", fromEnvironment}, {"flag", flagLayer(cmd.Flags())}} {
		if err := load(source.name, source.l); err != nil {
			return s, nil, err
		}
	}
	if err := k.Unmarshal("", &s); err != nil {
		return s, nil, failure.New(cmd.CommandPath()+" --help", "a setting has the wrong type: %v", err)
	}
	// normalize trims only strings. Lists from options or YAML still have whitespace around their entries.
	s.Join, s.DialVia = input.TrimList(s.Join), input.TrimList(s.DialVia)
	s.NotificationAllowlist = input.TrimList(s.NotificationAllowlist)
	return s, origin, s.check()
}

// normalize trims whitespace from values and rejects empty strings, unless the setting allows them. It removes empty numbers and booleans,
// so that a layer with lower precedence applies. from is the layer's name.
func (l layer) normalize(from string) error {
	for _, o := range serverOptions() {
		value, given := l[o.key]
		text, isText := value.(string)
		if !given || !isText && value != nil {
			continue
		}
		text = input.Trim(text)
		if err := input.CheckLine(o.key, text); err != nil {
			return err
		}
		switch o.fallback.(type) {
		case []string:
			l[o.key] = input.SplitList(text)
		case string:
			if text == "" && from != "default" && !slices.Contains(input.MayBeEmpty, o.flag()) {
				return failure.New("set a value, or omit the setting", "%s is empty (%s)", o.key, o.location(from))
			}
			l[o.key] = text
		default: // a number or a boolean
			if l[o.key] = text; text == "" {
				delete(l, o.key)
			}
		}
	}
	return nil
}

// location returns the variable, option or file that sets o in the named layer.
func (o option) location(from string) string {
	switch from {
	case "environment":
		return o.variable()
	case "flag":
		return "--" + o.flag()
	}
	return from
}

func defaultLayer() layer {
	l := layer{}
	for _, o := range serverOptions() {
		l[o.key] = o.fallback
	}
	return l
}

// flagLayer returns only the options that were set. Including defaults would override variables and the file.
func flagLayer(f *pflag.FlagSet) layer {
	l := layer{}
	for _, o := range serverOptions() {
		flag := f.Lookup(o.flag())
		if flag == nil || !flag.Changed {
			continue
		}
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			l[o.key] = list.GetSlice()
			continue
		}
		l[o.key] = flag.Value.String()
	}
	return l
}

// environmentLayer returns the HOIST_SERVER__* variables. Like the file, it rejects unknown names, so that typos are not silently ignored.
func environmentLayer(environment []string) (layer, error) {
	l := layer{}
	for _, pair := range environment {
		name, value, _ := strings.Cut(pair, "=")
		key, ours := strings.CutPrefix(name, "HOIST_SERVER__")
		if !ours {
			// Catch a missing underscore, which could silently put data in the wrong place. Ignore other names: Kubernetes sets
			// HOIST_SERVER_PORT.
			rest, near := strings.CutPrefix(name, "HOIST_SERVER_")
			if o, meant := findOption(strings.ToLower(rest)); near && meant {
				return nil, failure.New(o.variable(), "unknown variable %s: expected two underscores after SERVER", name)
			}
			continue
		}
		key = strings.ToLower(key)
		if _, ok := findOption(key); !ok {
			return nil, failure.New("hoist server --help lists the variables", "unknown variable %s", name)
		}
		l[key] = value
	}
	return l, nil
}

// fileLayer reads the YAML file. An empty path yields an empty layer.
func fileLayer(path string) (layer, error) {
	l := layer{}
	if path == "" {
		return l, nil
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, failure.New("another --config", "%v", err)
	}
	members, err := manifest.Fields(data)
	if syntaxErr := (*manifest.SyntaxError)(nil); errors.As(err, &syntaxErr) {
		return nil, failure.New("http: 127.0.0.1:7700, one setting per line", "%s:%d: %s", path, syntaxErr.Line, syntaxErr.Message)
	}
	for _, m := range members {
		if _, ok := findOption(m.Name); !ok {
			return nil, failure.New("hoist config check --help", "%s:%d: unknown setting %q", path, m.Line, m.Name)
		}
		l[m.Name] = m.Value
	}
	return l, nil
}

func findOption(key string) (option, bool) {
	options := serverOptions()
	i := slices.IndexFunc(options, func(o option) bool { return o.key == key })
	if i < 0 {
		return option{}, false
	}
	return options[i], true
}

// check rejects invalid settings, and settings that would give other machines access without a key or token unless explicitly allowed.
func (s *settings) check() error {
	for _, address := range []struct{ option, value string }{{"http", s.HTTP}, {"peer", s.Peer}, {"gossip", s.Gossip}} {
		if _, _, err := net.SplitHostPort(address.value); err != nil {
			return failure.New("--"+address.option+" 127.0.0.1:7700", "invalid %s %q: expected host:port", address.option, address.value)
		}
	}
	if _, _, err := net.SplitHostPort(s.MetricsHTTP); err != nil && s.MetricsHTTP != "" {
		return failure.New("--metrics-http 127.0.0.1:7703", "invalid metrics_http %q: expected host:port", s.MetricsHTTP)
	}
	if p := cluster.Profile(s.Profile); p != cluster.ProfileAuto && p != cluster.ProfileLAN && p != cluster.ProfileWAN {
		return failure.New("--profile auto", "invalid profile %q: expected auto, lan or wan", s.Profile)
	}
	if s.LogStore != "" && s.LogStore != string(storage.Bolt) && s.LogStore != string(storage.WAL) {
		return failure.New("--log-store wal", "invalid log_store %q: expected bolt or wal", s.LogStore)
	}
	if _, err := logLevel(s.LogLevel); err != nil {
		return err
	}
	if _, err := s.sizes(); err != nil {
		return err
	}
	if _, err := s.stateQuota(); err != nil {
		return err
	}
	if _, err := s.dialVia(); err != nil {
		return err
	}
	if _, err := parseDuration("downgrade_window", s.DowngradeWindow); err != nil {
		return err
	}
	if _, err := s.drainTime(); err != nil {
		return err
	}
	if _, err := s.archiveRetention(); err != nil {
		return err
	}
	if _, err := s.exportConfig(); err != nil {
		return err
	}
	if err := outbound.CheckCAFile(s.OutboundCAFile); err != nil {
		return command.OutboundCAError("outbound_ca_file", err)
	}
	// Only validates the backup settings. It uses a temporary registry, because each metric can be registered only once.
	if _, err := newBackups(s, prometheus.NewRegistry(), nil); err != nil {
		return err
	}
	if s.BootstrapExpect < 0 {
		return failure.New("--bootstrap-expect 3", "invalid bootstrap_expect %d: must not be negative", s.BootstrapExpect)
	}
	checkErr := cmp.Or(
		checkNoAuth(s.HTTP, s.InsecureNoAuth),
		checkPrefix(s.PublicPrefix),
		checkPublicURL(s.PublicURL),
		checkTLS(s.certificateFiles(), s.TLSMinVersion),
		checkEncrypted(s.HTTP, s.certificateFiles(), s.BehindProxy),
	)
	if checkErr != nil {
		return checkErr
	}
	if (!remote.Loopback(s.Peer) || !remote.Loopback(s.Gossip)) && s.GossipKeyFile == "" && !s.Insecure {
		return failure.New("--gossip-key-file KEY with 64 hex digits (from openssl rand -hex 32), or --insecure on a trusted network",
			"peer %s and gossip %s can be reached from other machines without a key", s.Peer, s.Gossip)
	}
	return nil
}

// checkNoAuth rejects an unauthenticated API on a non-loopback address.
func checkNoAuth(http string, noAuth bool) error {
	if !noAuth || remote.Loopback(http) {
		return nil
	}
	return failure.New("--http 127.0.0.1:7700, or omit --insecure-no-auth and use tokens (hoist token bootstrap)",
		"--insecure-no-auth disables authentication, and %s can be reached from other machines", http)
}

// checkPrefix validates public_prefix. A trailing slash is rejected because the prefix is prepended to other paths.
func checkPrefix(prefix string) error {
	if prefix == "" || strings.HasPrefix(prefix, "/") && !strings.HasSuffix(prefix, "/") && !strings.ContainsAny(prefix, "?# ") {
		return nil
	}
	return failure.New("--public-prefix /flags",
		"invalid public_prefix %q: expected a path with a leading slash and no trailing slash", prefix)
}

// checkPublicURL validates public_url. The error omits the value, which may contain a password.
func checkPublicURL(address string) error {
	u, err := url.Parse(address)
	if address == "" || err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" &&
		u.User == nil && !strings.ContainsAny(address, "?# ") {
		return nil
	}
	return failure.New("--public-url https://flags.example.com",
		"invalid public_url: expected an http or https URL without credentials, query or fragment")
}

// prefixWarning returns a warning if the path of the public URL differs from public_prefix, and "" otherwise. The path is not the default
// of public_prefix, because OFREP clients that bypass the proxy need URLs without it.
func (s *settings) prefixWarning(issuer *signon.Config) string {
	u, err := url.Parse((&Config{PublicURL: s.PublicURL, SignOn: issuer}).publicURL())
	if err != nil || u.Host == "" || u.EscapedPath() == s.PublicPrefix {
		return "" // an invalid URL was already rejected
	}
	return fmt.Sprintf("public_prefix is %q, but hoist is published at %s, so OFREP clients that use this URL cannot open the event "+
		"stream and see changes late; set public_prefix to %q", s.PublicPrefix, u, u.EscapedPath())
}

// Settings returns "hoist config", which validates a server's settings.
func Settings(a *command.App) *cobra.Command {
	check := &cobra.Command{
		Use: "check", Annotations: command.Subject("FILE", "config"),
		Short:   "Check the settings of a server and show where each comes from",
		Example: "  hoist config check --config hoist.yaml\n  HOIST_SERVER__HTTP=127.0.0.1:8800 hoist config check", Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, origin, err := loadSettings(a, cmd)
			if err != nil {
				return err
			}
			s.warnOfLikelyMistakes(a)
			if s.GossipKeyFile != "" {
				if _, err := s.gossipKey(); err != nil {
					return err
				}
			}
			if _, err := openCertificate(s.certificateFiles(), nil); err != nil {
				return err
			}
			if _, err := readIntegrations(s.WebhooksFile, s.MetricsFile); err != nil {
				return err
			}
			workloads, err := s.workloads()
			if err != nil {
				return err
			}
			for _, warning := range workloads.Warnings() {
				a.Notef("warning: %s", warning)
			}
			if _, err := s.targetConfig(); err != nil {
				return err
			}
			issuer, err := s.signOn()
			if err != nil {
				return err
			}
			if problem := issuer.IgnoredRoles(); problem != "" {
				return s.openSignInError(problem)
			}
			if warning := s.prefixWarning(issuer); warning != "" {
				a.Notef("warning: %s", warning)
			}
			if err := s.checkS3Credentials(cmd.Context()); err != nil { // the service has another environment than this shell
				a.Notef("warning: %s; the server does not start unless its own environment has them", failure.From(err).Lines())
			}
			return showSettings(a, s, origin)
		},
	}
	settingsFlags(check.Flags())
	return command.Noun("config", "Check the settings of a server; hoist context saves those of the CLI",
		"  hoist config check --config hoist.yaml",
		nil, a.Printing(check, "table", "json", "yaml"))
}

// showSettings prints every setting and its value. The table format also shows its source.
//
//	SETTING   VALUE           FROM
//	http      127.0.0.1:8800  environment
//	data_dir  ./hoist-data    default
func showSettings(a *command.App, s settings, origin map[string]string) error {
	values := s.values()
	if a.Output != "table" {
		return a.ShowJSON(values)
	}
	v := output.View{Header: []string{"SETTING", "VALUE", "FROM"}}
	for _, o := range serverOptions() {
		v.Rows = append(v.Rows, []string{o.key, fmt.Sprint(values[o.key]), origin[o.key]})
	}
	return a.Show(v)
}

// values returns the settings by key. Nothing needs redacting, because secrets are stored in files.
func (s *settings) values() map[string]any {
	all, fields := map[string]any{}, reflect.ValueOf(*s)
	for i := range fields.NumField() {
		all[fields.Type().Field(i).Tag.Get("koanf")] = fields.Field(i).Interface()
	}
	return all
}

// warnOfLikelyMistakes reports valid settings that probably do not mean what their author intended.
func (s *settings) warnOfLikelyMistakes(a *command.App) {
	if retention, _ := s.archiveRetention(); retention > 0 && retention.Hours() < 24 { // an invalid value is an error elsewhere
		a.Notef("warning: archive_retention %s deletes archived audit events within a day; m means minutes, so write a year as 365d",
			s.ArchiveRetention)
	}
	if strings.HasPrefix(s.DataDir, "~") || strings.Contains(s.DataDir, "$") {
		a.Notef("warning: hoist does not expand ~ or variables in data_dir %s; write the absolute path", s.DataDir)
	}
}
