package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/server"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// evaluationOptions holds the options that the evaluation benchmarks share.
type evaluationOptions struct {
	benchmark
	url, token, environment string   // target server; an empty url starts one in this process
	keys                    []string // flags to evaluate
	context                 string   // attributes common to all users, as JSON
	connections, users      int
	flags                   int             // number of flags on the in-process server
	noCounts                bool            // the in-process server does not count evaluations
	tls                     bool            // the in-process server and the baselines use TLS
	cert                    testCertificate // set by run
}

func (o *evaluationOptions) register(c *cobra.Command, size int) {
	o.benchmark.flags(c, "two bare net/http handlers")
	f := c.Flags()
	f.StringVar(&o.url, "url", "", "benchmark this server instead of an in-process, in-memory server")
	f.StringVar(&o.token, "token", "", "credential for --url, sent as a bearer token (HOIST_TOKEN)")
	f.StringVarP(&o.environment, "env", "e", "", "environment on the --url server, sent in X-Hoist-Environment")
	f.StringVar(&o.context, "context-json", `{"plan":"pro","country":"NL"}`, "context attributes; a targetingKey is added for each user")
	f.IntVar(&o.users, "users", 1000, "number of distinct users")
	f.IntVar(&o.connections, "connections", 64, "keep-alive connections")
	f.IntVar(&o.flags, "flags", size, "number of flags on the in-memory server")
	f.BoolVar(&o.tls, "tls", false, "use TLS for the in-process server and the baselines")
	f.IntVar(&o.rate, "rate", 0, "fixed request rate per second; 0 for unlimited")
}

func (o *evaluationOptions) check(cmd *cobra.Command) error {
	if o.connections < 1 || o.users < 1 || o.flags < len(workloads()) || o.rate < 0 {
		return failure.Usage(cmd,
			"--connections and --users must be at least 1, --flags at least %d and --rate not negative", len(workloads()))
	}
	var attributes map[string]any
	if err := json.Unmarshal([]byte(o.context), &attributes); err != nil {
		return failure.Usage(cmd, "--context-json must be a JSON object: %v", err)
	}
	return o.benchmark.check(cmd)
}

// run calls measure with the certificate of --tls.
func (o *evaluationOptions) run(
	ctx context.Context, a *command.App, measure func(context.Context, *command.App, *evaluationOptions) error,
) error {
	return withCertificate(o.tls, func(cert testCertificate) error {
		o.cert = cert
		return measure(ctx, a, o)
	})
}

// bodies returns one request body per user. The first user, user-9999, is in the key list of the list workload.
func (o *evaluationOptions) bodies() [][]byte {
	var all [][]byte
	var attributes map[string]any
	_ = json.Unmarshal([]byte(o.context), &attributes) // validated by check
	if attributes == nil {
		attributes = map[string]any{}
	}
	for user := range o.users {
		attributes["targetingKey"] = fmt.Sprint("user-", (9999+user)%10_000)
		body, _ := json.Marshal(map[string]any{"context": attributes}) // decoded JSON always encodes
		all = append(all, body)
	}
	return all
}

// endpoint is a request destination.
type endpoint struct {
	addr, prefix string
	header       string      // header lines for every request
	tls          *tls.Config // nil for plain HTTP
}

// open starts an in-memory server with the workloads, or returns the endpoint of --url.
func (o *evaluationOptions) open(ctx context.Context, a *command.App) (endpoint, func() error, error) {
	if o.url != "" {
		p, err := o.remote(a.Variables)
		return p, func() error { return nil }, err
	}
	reloader, reloaderErr := o.cert.reloader()
	trust, trustErr := o.cert.clientConfig()
	if err := errors.Join(reloaderErr, trustErr); err != nil {
		return endpoint{}, nil, err
	}
	running, err := server.Start(ctx, server.Config{HTTP: "127.0.0.1:0", Certificate: reloader, NoCounts: o.noCounts,
		Cluster: cluster.Config{NodeName: "bench", BootstrapExpect: 1, Logger: slog.New(slog.DiscardHandler)}})
	if err != nil {
		return endpoint{}, nil, err
	}
	content := generateFlags(o.flags - len(workloads()))
	content.Flags = append(workloads(), content.Flags...)
	w := remote.Target{
		Addr:        o.cert.url(running.Address()),
		Trust:       o.cert.trust(),
		Tenant:      remote.DefaultTenant,
		Environment: remote.DefaultEnvironment,
	}
	// requests carry a token, so authentication is included in the measurement
	created, err := command.MakeTokens(ctx, w, command.NewSeed(), running.BootstrapSecret())
	var n *remote.Node
	if err == nil {
		w.Token = created.Admin
		n, err = remote.Dial(w)
	}
	if err == nil {
		err = loadContent(ctx, a, n, content)
	}
	if err != nil {
		return endpoint{}, nil, errors.Join(err, running.Close())
	}
	return endpoint{addr: running.Address(), header: bearerLine(created.Server), tls: trust}, running.Close, nil
}

func bearerLine(token string) string { return "Authorization: Bearer " + token + "\r\n" }

// remote parses --url. The benchmark writes raw HTTP, so it must derive the port, path prefix and headers itself.
func (o *evaluationOptions) remote(vars input.Variables) (endpoint, error) {
	base, err := remote.BaseURL(o.url)
	if err != nil {
		return endpoint{}, failure.New("--url http://127.0.0.1:7700", "invalid --url: %v", err)
	}
	u, err := url.Parse(base)
	if err != nil {
		return endpoint{}, failure.New("--url http://127.0.0.1:7700", "invalid --url: %v", err)
	}
	p := endpoint{addr: u.Host, prefix: strings.TrimSuffix(u.EscapedPath(), "/")}
	port := "80"
	if u.Scheme == "https" {
		p.tls, port = &tls.Config{ServerName: u.Hostname(), MinVersion: tls.VersionTLS12}, "443"
	}
	if u.Port() == "" {
		p.addr = net.JoinHostPort(u.Hostname(), port)
	}
	if token := cmp.Or(o.token, vars.Get("HOIST_TOKEN")); token != "" {
		p.header += bearerLine(token)
	}
	if o.environment != "" {
		p.header += "X-Hoist-Environment: " + o.environment + "\r\n"
	}
	return p, nil
}

// target returns a target that posts the bodies to one path.
func (e endpoint) target(name, path, contentType, header string, bodies [][]byte) target {
	requests := make([][]byte, len(bodies))
	for i, body := range bodies {
		requests[i] = rawPostWithHeader(e.header+header, e.prefix+path, contentType, body)
	}
	return e.cycle(name, requests)
}

// cycle returns a target that cycles through the requests. Each client starts at a different offset, so that they do not all evaluate the
// same user at once.
func (e endpoint) cycle(name string, requests [][]byte) target {
	return target{name: name, addr: e.addr, tls: e.tls, requests: func(client int) [][]byte {
		at := client * 37 % len(requests)
		return append(requests[at:len(requests):len(requests)], requests[:at]...)
	}}
}

// workloads returns the four flags that every evaluator is benchmarked with. See docs/reference/benchmarks.md.
func workloads() []*evaluator.Flag {
	yes, no := evaluator.Bool(true), evaluator.Bool(false)
	flag := func(key string) *evaluator.Flag {
		return &evaluator.Flag{Key: key, Type: evaluator.TypeBoolean, Enabled: true, Off: "off", Default: &evaluator.Serve{Variant: "off"},
			Variants: []evaluator.Variant{{Key: "on", Value: &yes}, {Key: "off", Value: &no}}}
	}
	static, rules, split, list := flag("static"), flag("five-rules"), flag("split"), flag("list-of-10000")
	static.Default.Variant = "on"
	for i, country := range []string{"DE", "FR", "ES", "IT", "NL"} {
		rules.Rules = append(rules.Rules, evaluator.Rule{
			ID:   fmt.Sprint("rule-", i+1),
			Then: evaluator.Serve{Variant: "on"},
			If: []evaluator.Clause{
				{Attribute: "country", Operator: evaluator.OpIn, Values: []evaluator.Value{evaluator.String(country)}}},
		})
	}
	split.Default = &evaluator.Serve{
		Split: &evaluator.Split{Weights: []evaluator.Weight{{Variant: "on", Weight: 50_000}, {Variant: "off", Weight: 50_000}}},
	}
	listed := evaluator.Clause{Attribute: "targetingKey", Operator: evaluator.OpIn}
	for i := range 10_000 {
		listed.Values = append(listed.Values, evaluator.String(fmt.Sprint("user-", i)))
	}
	list.Rules = []evaluator.Rule{{ID: "listed", Then: evaluator.Serve{Variant: "on"}, If: []evaluator.Clause{listed}}}
	return []*evaluator.Flag{static, rules, split, list}
}

// loadContent writes content to the default environment of a new server.
func loadContent(ctx context.Context, a *command.App, n *remote.Node, content fsm.Content) error {
	if err := remote.AwaitLeader(ctx, n); err != nil {
		return err
	}
	manifest := flagfiles.Manifest(content)
	a.Timeout = 5 * time.Minute
	_, err := command.Send(ctx, a, &command.Writing{}, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ApplyResponse, error) {
		return n.Manifest.Apply(ctx, &hoistv1.ApplyRequest{Environment: remote.DefaultEnvironment, Manifest: manifest, Write: o})
	})
	return err
}

func benchOFREPCommand(a *command.App) *cobra.Command {
	q := &evaluationOptions{}
	var compareCounting bool
	c := &cobra.Command{
		Use:   "ofrep",
		Short: "Benchmark single OFREP evaluations over keep-alive connections",
		Long: `Evaluate single flags through OFREP. By default the target is an in-process, in-memory server with four flags: a constant, five rules of
which the last matches, a 50/50 split, and a list of 10,000 keys. Use --url and --flag for any other OFREP server. Every target gets the same
requests over the same number of connections, in alternating rounds. The client only writes and reads bytes, to keep its overhead low.

--compare-baseline adds two bare net/http servers in this process. "base" decodes the request with encoding/json and writes a constant
response of the same size. "bound" discards the request body and writes the same response. Ratios are relative to "base" and are medians over
the rounds.

--compare-counting measures what usage counts cost: it alternates between two in-process servers, of which the baseline does not count.`,
		Example: `  hoist bench ofrep --compare-baseline
  hoist bench ofrep --compare-baseline --rate 2000 --rounds 9 -o json
  hoist bench ofrep --url http://127.0.0.1:8080 --flag my-flag --compare-baseline`,
		Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := q.check(cmd); err != nil {
				return err
			}
			if q.url != "" && len(q.keys) == 0 {
				return failure.Usage(cmd, "--url requires --flag")
			}
			if compareCounting {
				if q.url != "" || q.compare || len(q.keys) > 0 {
					return failure.Usage(cmd, "--compare-counting cannot be combined with --url, --flag or --compare-baseline")
				}
				return q.run(cmd.Context(), a, benchCounting)
			}
			return q.run(cmd.Context(), a, benchOFREP)
		},
	}
	q.register(c, 1000)
	c.Flags().BoolVar(&compareCounting, "compare-counting", false,
		"compare with a server that does not count evaluations, in alternating rounds")
	c.Flags().StringSliceVar(&q.keys, "flag", nil, "flags to evaluate, separated by commas (default: the four workloads)")
	return a.Printing(c, "table", "json", "yaml")
}

func benchOFREP(ctx context.Context, a *command.App, q *evaluationOptions) (err error) {
	at, stop, err := q.open(ctx, a)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }()
	keys := q.keys
	if len(keys) == 0 {
		for _, f := range workloads() {
			keys = append(keys, f.Key)
		}
	}
	var targets []target
	for _, key := range keys {
		targets = append(targets, at.target(key, "/ofrep/v1/evaluate/flags/"+url.PathEscape(key), "application/json", "", q.bodies()))
	}
	return measureAndShow(ctx, a, q, targets)
}

// benchCounting compares two servers that differ only in whether they count evaluations. Each connection cycles through the workloads.
func benchCounting(ctx context.Context, a *command.App, q *evaluationOptions) (err error) {
	var targets []target
	for _, name := range []string{"counting", "not counting"} {
		q.noCounts = len(targets) > 0
		at, stop, failed := q.open(ctx, a)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, stop()) }()
		flags, requests := workloads(), q.bodies()
		for i, body := range requests {
			requests[i] = rawPostWithHeader(at.header, "/ofrep/v1/evaluate/flags/"+flags[i%len(flags)].Key, "application/json", body)
		}
		t := at.cycle(name, requests)
		t.isBaseline = q.noCounts
		targets = append(targets, t)
	}
	return measureAndShow(ctx, a, q, targets)
}

// measureAndShow measures the targets, and the baselines if requested, and prints the report. The baselines return the first target's
// response.
func measureAndShow(ctx context.Context, a *command.App, q *evaluationOptions, targets []target) error {
	if q.compare {
		first, err := targets[0].sendOnce(ctx)
		if err != nil {
			return err
		}
		base, stop, err := startBaselines(ctx, first.body, targets[0], q.cert)
		if err != nil {
			return err
		}
		defer stop()
		targets = append(targets, base...)
	}
	all, err := q.measureTargets(ctx, a.Notef, q.connections, targets)
	if err != nil {
		return err
	}
	return showMeasurements(a, all)
}
