package proxy

import (
	"bufio"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// memoryOutput is an in-memory Output.
type memoryOutput struct {
	mu      sync.Mutex
	lines   map[string]string
	failure error
}

func (o *memoryOutput) Read(context.Context) (map[string]State, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return statesOf(o.lines, model.KeepsUsers), nil
}

func (o *memoryOutput) Write(_ context.Context, split *Split) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.failure == nil {
		o.lines[split.Route] = split.Line()
	}
	return o.failure
}

// snapshotWithCheckoutServing returns a snapshot in which all users get one variant of the flag checkout.
func snapshotWithCheckoutServing(t *testing.T, epoch string, revision uint64, variant string) *evaluator.Snapshot {
	t.Helper()
	flag, err := evaluator.DecodeFlag(
		[]byte(
			`{"key":"checkout","type":"string","enabled":true,"variants":[{"key":"stable","value":"s"},{"key":"canary","value":"c"}],"default":{"variant":"` +
				variant + `"}}`,
		))
	require.NoError(t, err)
	compiled, err := evaluator.Compile(flag)
	require.NoError(t, err)
	return evaluator.EmptySnapshot(epoch).With(evaluator.Changes{Revision: revision, Flags: []*evaluator.Compiled{compiled}})
}

// snapshotAfterReset returns s as an edge has it after replacing its state with a snapshot of another history.
func snapshotAfterReset(s *evaluator.Snapshot) *evaluator.Snapshot {
	parts := s.Parts()
	parts.Branch++
	return evaluator.RestoreSnapshot(parts)
}

func TestReconciler_WritesOnlyNewerSplits(t *testing.T) {
	const old = "5|one|cookie:uid||v2|0,v2"
	for _, c := range []struct {
		name, there string
		serves      *evaluator.Snapshot
		stale       bool  // the edge has no connection to a server
		broken      error // returned by the proxy
		then        string
		problem     string
	}{
		{name: "nothing there", serves: snapshotWithCheckoutServing(t, "one", 7, "stable"), then: "7|one|cookie:uid||v1|0,v1"},
		{name: "older there", there: old, serves: snapshotWithCheckoutServing(t, "one", 7, "stable"), then: "7|one|cookie:uid||v1|0,v1"},
		{
			name: "newer there", there: old, serves: snapshotWithCheckoutServing(t, "one", 4, "stable"), then: old,
			problem: "it has the split of revision 5 already, and this edge knows revision 4 so far",
		},
		{
			name: "disks rolled back", there: old, serves: snapshotAfterReset(snapshotWithCheckoutServing(t, "one", 4, "stable")),
			then: "4|one|cookie:uid||v1|0,v1",
		},
		{name: "restored", there: old, serves: snapshotWithCheckoutServing(t, "two", 3, "stable"), then: "3|two|cookie:uid||v1|0,v1"},
		{
			name: "another epoch, from a file", there: old, serves: snapshotWithCheckoutServing(t, "two", 3, "stable"), stale: true, then: old,
			problem: "its split is from another cluster or restore; it stays until this edge reaches a server",
		},
		{name: "garbage there", there: "x", serves: snapshotWithCheckoutServing(t, "one", 7, "stable"), then: "7|one|cookie:uid||v1|0,v1"},
		{
			name: "a flag that is gone", there: old, serves: evaluator.EmptySnapshot("one"), then: old,
			problem: `flag "checkout" is missing, so the last split stays`,
		},
		{
			name: "a proxy that rejects the split", there: old, serves: snapshotWithCheckoutServing(t, "one", 7, "stable"),
			broken: errors.New("no backend v1"), then: old, problem: "no backend v1",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			at := &memoryOutput{lines: map[string]string{}, failure: c.broken}
			if c.there != "" {
				at.lines["shop"] = c.there
			}
			var got fsm.RouteReport
			k := &Reconciler{
				Proxies: []Proxy{{Name: "web-1", output: at}}, Live: evaluator.NewLive(c.serves),
				Current: func() bool { return !c.stale }, Logger: slog.New(slog.DiscardHandler),
				Exchange: func(_ context.Context, reports []fsm.RouteReport) ([]Route, error) {
					for _, r := range reports {
						got = r
						cancel()
					}
					return []Route{{Route: &model.Route{RoutePlan: model.RoutePlan{Key: "shop", Flag: "checkout", User: "cookie:uid",
							Targets: []model.RouteTarget{{Variant: "stable", Target: "v1"}, {Variant: "canary", Target: "v2"}}},
							Revision: 2}}},
						nil
				},
			}
			k.Run(ctx)
			require.Equal(t, "shop", got.Route, "it was reported")
			require.Equal(t, c.problem, got.Problem)
			require.Equal(t, c.then, at.lines["shop"])
		})
	}
}

func mustParseShopSplit(t *testing.T, text string) *Split {
	t.Helper()
	split, err := ParseLine("shop", text)
	require.NoError(t, err)
	return split
}

func newTestReconciler(output Output) *reconciler {
	return newReconciler(&Reconciler{Current: func() bool { return true }, Logger: slog.New(slog.DiscardHandler)}, Proxy{output: output})
}

// reconcileSplit reconciles one split and returns the resulting report.
func (r *reconciler) reconcileSplit(t *testing.T, want *Split) model.RouteOutput {
	t.Helper()
	states, err := r.read(t.Context())
	require.NoError(t, err)
	state, err := r.apply(t.Context(), want, states["shop"])
	return r.buildStatus(t.Context(), desiredRoute{
		Route: Route{Route: &model.Route{RoutePlan: model.RoutePlan{Key: "shop"}}}, split: want,
	}, state, err)
}

// Two clusters that manage one proxy must not overwrite each other in a loop. Each writes only a new split, and both report the conflict.
func TestReconciler_ReportsOtherClusterOnSameProxy(t *testing.T) {
	at := &memoryOutput{lines: map[string]string{}}
	first, second := newTestReconciler(at), newTestReconciler(at)
	one, two := mustParseShopSplit(t, "7|one|cookie:uid||v1|0,v1"), mustParseShopSplit(t, "9|two|cookie:uid||v2|0,v2")
	require.Empty(t, first.reconcileSplit(t, one).Problem)
	require.Contains(t, second.reconcileSplit(t, two).Note, "replaced a split of epoch one")
	require.Contains(t, first.reconcileSplit(t, one).Problem, "another hoist, of epoch two, writes to it too")
	require.Equal(t, two.Line(), at.lines["shop"])

	kill := mustParseShopSplit(t, "8|one|cookie:uid||v1|0,v1")
	require.Contains(t, first.reconcileSplit(t, kill).Note, "replaced a split of epoch two", "the other one may be long gone")
	require.Contains(t, second.reconcileSplit(t, two).Problem, "another hoist, of epoch one")
	require.Equal(t, kill.Line(), at.lines["shop"])
}

func TestReconciler_ReportsCorrectionUntilNextSplit(t *testing.T) {
	at := &memoryOutput{lines: map[string]string{}}
	r, want := newTestReconciler(at), mustParseShopSplit(t, "7|one|cookie:uid||v1|0,v1")
	require.Empty(t, r.reconcileSplit(t, want).Note)
	at.lines["shop"] = "5|one|cookie:uid||v2|0,v2"
	for range 2 {
		require.Equal(t, "corrected after a restart or an edit: it had v2 100%", r.reconcileSplit(t, want).Note)
	}
	want.Revision++
	require.Empty(t, r.reconcileSplit(t, want).Note)
}

func TestParse_ReportsInvalidSettings(t *testing.T) {
	t.Chdir(t.TempDir())
	const nginx = "a: {kind: nginx-split-clients, folder: x, reload: [nginx], "
	for document, want := range map[string]string{
		"web-1: {kind: haproxy, folder: x}":                           "proxy web-1: socket is missing: name the one of 'stats socket' in haproxy.cfg",
		"web-1: {kind: haproxy, socket: s}":                           "proxy web-1: folder is missing",
		"web-1: {kind: apache, folder: x}":                            `invalid kind "apache": expected one of file, haproxy`,
		"web 1: {kind: haproxy, folder: x, socket: s}":                "a name has only letters",
		"web-1: {kind: haproxy, folder: x, sockets: s}":               "sockets",
		"web-1: {kind: file, folder: x, socket: s}":                   "socket does not apply to kind file, which accepts folder",
		"a: {kind: webhook, folder: x, url: 'http://127.0.0.1:1'}":    "one of secret_file and secret_env",
		"{a: {kind: file, folder: x}, b: {kind: file, folder: ./x/}}": "proxy b: folder: already used by proxy a",
		"a: {kind: haproxy, socket: s, folder: 'my proxies'}":         "choose a path without",
		nginx + "routes: [a], status: '8009'}":                        "a free port on loopback",
		nginx + "routes: [a-b, a.b], status: '127.0.0.1:1'}":          "would both be $hoist_a_b",
	} {
		f, err := Parse([]byte(document), Builtin())
		if err == nil {
			err = f.Open()
		}
		require.ErrorContains(t, err, want)
	}
	f, err := Parse([]byte("web-1: {kind: file, folder: x, environment: stagging}"), Builtin())
	require.NoError(t, err)
	require.EqualError(t, f.Follows([]string{"dev", "staging"}),
		`proxy web-1: the edge does not follow environment "stagging"; it follows dev, staging`)
	require.NoError(t, f.Follows([]string{"stagging"}))
}

func TestReconciler_SanitizesProxyMessages(t *testing.T) {
	for _, output := range []string{"x" + strings.Repeat("ü", 400), "a\r\n\x1b[0m\u202e\xff"} {
		o := model.RouteOutput{Name: "web-1", Kind: "xds", Problem: sanitize(output)}
		require.Empty(t, o.Check(""))
	}
}

func TestFile_SelectsProxiesOfEnvironment(t *testing.T) {
	f, err := Parse(
		[]byte("{a: {kind: file, folder: a}, b: {kind: file, folder: b, environment: dev}, c: {kind: file, folder: c, environment: qa}}"),
		Builtin())
	require.NoError(t, err)
	names := func(environment string, first bool) (list []string) {
		for _, p := range f.Of(environment, first) {
			list = append(list, p.Name)
		}
		return list
	}
	require.Equal(t, []string{"a", "b"}, names("dev", true))
	require.Equal(t, []string{"c"}, names("qa", false))
}

// countingOutput is a shelf that also reports request counts.
type countingOutput struct{ memoryOutput }

func (*countingOutput) Count(context.Context) (map[string]Count, error) {
	return map[string]Count{"v1": {Requests: 5}}, nil
}

// Each report with new counts is a log entry.
func TestReconciler_CountsRequestsOnlyOnDemand(t *testing.T) {
	r := newTestReconciler(&countingOutput{memoryOutput{lines: map[string]string{}}})
	split := mustParseShopSplit(t, "7|one|cookie:uid||v1|0,v1")
	route := desiredRoute{Route: Route{Route: &model.Route{RoutePlan: model.RoutePlan{Key: "shop"}}}, split: split}
	require.Nil(t, r.count(t.Context(), route, State{}))
	route.CountEvery = time.Second
	require.NotNil(t, r.count(t.Context(), route, State{}))
}

func TestHAProxy_ReportsScriptThatIsNotLoaded(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket has a low length limit
	listener, err := net.Listen("unix", "socket")
	require.NoError(t, err)
	defer listener.Close()
	go func() {
		for {
			connection, err := listener.Accept()
			if err != nil {
				return
			}
			bufio.NewReader(connection).ReadString('\n')
			connection.Write([]byte("Unknown map identifier. Please use #<id> or <file>.\n"))
			connection.Close()
		}
	}()
	_, err = haproxy{folder: "proxy", socket: "socket"}.Read(t.Context())
	require.ErrorContains(t, err, "HAProxy has not loaded the script")
}
