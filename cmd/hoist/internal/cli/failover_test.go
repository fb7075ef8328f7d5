package cli

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/system/freeport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func startMockServer(t *testing.T, h http.HandlerFunc) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

// startRejectingServer returns a server that fails every Connect call with a hoist error code.
func startRejectingServer(t *testing.T, code string) string {
	return startMockServer(t, func(w http.ResponseWriter, r *http.Request) { writeUnavailable(t, w, r, code) })
}

func writeUnavailable(t *testing.T, w http.ResponseWriter, r *http.Request, code string) {
	failed := connect.NewError(connect.CodeUnavailable, io.ErrNoProgress)
	detail, err := connect.NewErrorDetail(&hoistv1.ErrorInfo{Code: code})
	require.NoError(t, err)
	failed.AddDetail(detail)
	require.NoError(t, connect.NewErrorWriter().Write(w, r, failed))
}

// startHangingServer returns a port that accepts connections and never responds, like a stopped process.
func startHangingServer(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	return l.Addr().String()
}

// closedPortURL returns a reserved address that refuses connections.
func closedPortURL(t *testing.T) string {
	addresses, err := freeport.Addresses(1)
	require.NoError(t, err)
	return "http://" + addresses[0]
}

// startPartitionedServer returns a proxy that makes node look like a server without a quorum: its data is a minute old, and linearizable
// reads fail.
func startPartitionedServer(t *testing.T, node string) string {
	target, err := url.Parse(node)
	require.NoError(t, err)
	return startMockServer(t, func(w http.ResponseWriter, r *http.Request) {
		found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName(strings.ReplaceAll(r.URL.Path[1:], "/", ".")))
		if err != nil {
			return // a health probe
		}
		method := found.(protoreflect.MethodDescriptor)
		body, _ := io.ReadAll(r.Body)
		request := dynamicpb.NewMessage(method.Input())
		require.NoError(t, proto.Unmarshal(body, request))
		require.Nil(t, method.Input().Fields().ByName("write"), "a write was computed from a stale read")
		if read := method.Input().Fields().ByName("read"); read != nil &&
			request.Get(read).Message().Get(read.Message().Fields().ByName("consistency")).
				Enum() == hoistv1.Consistency_CONSISTENCY_LINEARIZABLE.Number() {
			writeUnavailable(t, w, r, "NO_QUORUM")
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.Header.Set("Accept-Encoding", "identity")
		proxy := httputil.NewSingleHostReverseProxy(target)
		proxy.ModifyResponse = func(response *http.Response) error {
			position := method.Output().Fields().ByName("position")
			if response.StatusCode != http.StatusOK || position == nil {
				response.Header.Set("Hoist-Age-Ms", "60000")
				return nil
			}
			aged := dynamicpb.NewMessage(method.Output())
			aged.Set(position, protoreflect.ValueOfMessage((&hoistv1.Position{AgeMs: 60_000}).ProtoReflect()))
			tail, err := proto.Marshal(aged) // concatenated messages are merged
			body, _ := io.ReadAll(response.Body)
			response.Body = io.NopCloser(bytes.NewReader(append(body, tail...)))
			response.Header.Set("Content-Length", strconv.Itoa(len(body)+len(tail)))
			return err
		}
		proxy.ServeHTTP(w, r)
	})
}

func TestStaleServer_ReadsWarnAndWritesFail(t *testing.T) {
	node := startDevServer(t, shopExampleDir)
	stale := startPartitionedServer(t, node)
	run := func(line, addr string) (int, string) {
		got := runHoist(t, append(strings.Fields(line), "--addr", addr)...)
		return got.Code, got.Stderr
	}
	t.Run("reads warn once and keep their exit code", func(t *testing.T) {
		for _, line := range []string{
			"flag list", "flag get gift-cards", "flag get missing", "eval gift-cards", "token list", "rollout list",
			"env list", "env policy", "audit list", "change list", "segment list", "flag list -o wide", "eval gift-cards -o json",
		} {
			want, quiet := run(line, node)
			require.NotContains(t, quiet, "is stale", line)
			code, stderr := run(line, stale)
			require.Equal(t, want, code, "%s: %s", line, stderr)
			require.Equal(t, 1, strings.Count(stderr, "warning: "+stale+" is stale: it was last confirmed as current 1m ago"),
				"%s: %s", line, stderr)
		}
	})
	t.Run("exports and output for scripts fail unless they allow stale data", func(t *testing.T) {
		for _, line := range []string{
			"export", "audit export", "flag manifest", "flag get gift-cards -o json", "flag get gift-cards --json", "flag list -o name",
			"flag history gift-cards -o json", "flag stale -o json", "flag usage gift-cards -o json", "segment list -o yaml",
			"token list -o json", "rollout list -o json", "env list -o json", "audit list -o json", "change list -o json",
			"member list -o json", "experiment list -o json", "guard list -o json", "route list -o json", "notification list -o json",
		} {
			got := runHoist(t, append(strings.Fields(line), "--addr", stale)...)
			require.Equal(t, failure.ExitUnavailable, got.Code, "%s: %s", line, got.Stderr)
			require.Empty(t, got.Stdout, line)
			require.Contains(t, got.Stderr, "--allow-stale", line)

			code, stderr := run(line+" --allow-stale", stale)
			require.Zero(t, code, "%s: %s", line, stderr)
			require.Contains(t, stderr, stale+" is stale", line)
		}
		for _, line := range []string{"audit export -o csv --allow-stale", "export --format sdk --allow-stale"} {
			code, stderr := run(line, node)
			require.Equal(t, failure.ExitUsage, code, "%s: %s", line, stderr)
		}
	})
	t.Run("verdicts and read-modify-write commands fail", func(t *testing.T) {
		commandLines := []string{
			"diff " + shopExampleDir, "diff -o json " + shopExampleDir, "promotion diff dev staging",
			"flag set gift-cards --description x", "flag undo gift-cards", "env policy -o json",
		}
		for _, line := range commandLines {
			code, stderr := run(line, stale)
			require.Equal(t, failure.ExitUnavailable, code, "%s: %s", line, stderr)
		}
	})
	t.Run("a list prefers a current server", func(t *testing.T) {
		for _, line := range []string{"flag list", "export", "diff " + shopExampleDir} {
			code, stderr := run(line, stale+","+node)
			require.Zero(t, code, stderr)
			require.NotContains(t, stderr, "is stale")
		}
		code, stderr := run("flag list", stale+","+closedPortURL(t))
		require.Zero(t, code, stderr)
		require.Contains(t, stderr, stale+" is stale")
	})
}

func TestAddressList_FailsOver(t *testing.T) {
	node := startDevServer(t, shopExampleDir)
	for name, first := range map[string]string{
		"refused":   closedPortURL(t),
		"no-quorum": startRejectingServer(t, "NO_QUORUM"),
		"starting":  startRejectingServer(t, "NOT_READY") + "/prefix/",
		"gateway":   startMockServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }),
	} {
		t.Run(name, func(t *testing.T) {
			hoisttest.Setenv(t, "HOIST_ADDR", first+", "+node+"//")
			mustRun(t, "flag", "create", name)
			mustRun(t, "flag", "get", name)
			mustRun(t, "cluster", "backup", filepath.Join(t.TempDir(), "backup"))
			require.Contains(t, startStreamingCommand(t, "eval", "--watch", "gift-cards")(), "gift-cards\tfalse")
		})
	}
	t.Run("hanging", func(t *testing.T) {
		mustRun(t, "flag", "kill", "gift-cards", "--addr", startHangingServer(t)+","+node, "--timeout", "30s")
	})
	t.Run("web UI", func(t *testing.T) {
		require.Contains(t, mustRun(t, "ui", "--print", "--addr", closedPortURL(t)+","+node), node+"/ui/#code=")
	})
	t.Run("all down", func(t *testing.T) {
		one, two := closedPortURL(t), closedPortURL(t)
		got := mustFail(t, failure.ExitUnavailable, one, "flag", "list", "--addr", one+","+two)
		require.Contains(t, got.Stderr, two)
		mustFail(t, failure.ExitUnavailable, "cannot reach a server", "eval", "--watch", "--addr", one+","+two)
	})
}

func TestAddressList_WritesOnce(t *testing.T) {
	node := startDevServer(t)
	t.Run("a lost response is replayed by the next server", func(t *testing.T) {
		require.Contains(t, mustRun(t, "flag", "create", "once", "-o", "json",
			"--addr", startProxyDroppingNthResponse(t, node, "/Put", 1).URL+","+node), `"replayed": true`)
	})
	t.Run("a later rejection does not hide an unknown outcome", func(t *testing.T) {
		mustFail(t, failure.ExitFailed, "whether the write was applied", "flag", "kill", "once", "--timeout", "1s",
			"--addr", startRejectingServer(t, "UNKNOWN_OUTCOME")+","+startRejectingServer(t, "NO_QUORUM"))
	})
	t.Run("a call without a request ID is not repeated", func(t *testing.T) {
		var calls atomic.Int32
		second := startMockServer(t, func(http.ResponseWriter, *http.Request) { calls.Add(1) })
		mustFail(t, failure.ExitUnavailable,
			"broke", "cluster", "transfer", "--addr", startProxyDroppingNthResponse(t, node, "/Transfer", 1).URL+","+second)
		require.Zero(t, calls.Load())
	})
}

func TestWrite_ReportsUnknownOutcome(t *testing.T) {
	node := startDevServer(t)
	const unknown = "the write may or may not take effect"
	kill := func(code int, message, addr string) string {
		return mustFail(t, code, message, "flag", "kill", "a", "--timeout", "300ms", "--addr", addr).Stderr
	}
	require.Contains(t, kill(failure.ExitTimeout, unknown, startHangingServer(t)), "try: hoist audit list shows")
	require.Contains(t, kill(failure.ExitFailed, "", startRejectingServer(t, "UNKNOWN_OUTCOME")), "try: hoist audit list shows")
	kill(failure.ExitUnavailable, unknown,
		startMockServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }))

	require.NotContains(t, kill(failure.ExitUnavailable, "cannot reach", closedPortURL(t)), unknown)
	read := mustFail(t, failure.ExitTimeout, "--timeout", "flag", "list", "--timeout", "100ms", "--addr", startHangingServer(t))
	require.NotContains(t, read.Stderr, unknown)

	mustRun(t, "flag", "create", "a", "--addr", node)
	mustRun(t, "flag", "kill", "a")
	require.Contains(t, mustRun(t, "audit", "list"), "flag.kill", "the suggested command shows a kill")
}

func TestAddressList_RejectedBySingleServerCommandsOrWithEmptyEntry(t *testing.T) {
	isolateConfig(t)
	one, two := closedPortURL(t), closedPortURL(t)
	for _, line := range []string{"cluster snapshot", "cluster join 127.0.0.1:1", "cluster debug out.tar.gz", "audit verify"} {
		mustFail(t, failure.ExitUsage, "addresses one server", append(strings.Fields(line), "--addr", one+","+two)...)
	}
	mustFail(t, failure.ExitFailed, "an entry is empty", "flag", "list", "--addr", one+",,"+two)
}

func TestHealth_ChecksEachAddressOfAList(t *testing.T) {
	startDevServer(t)
	up, down := hoisttest.Getenv(t, "HOIST_ADDR"), closedPortURL(t)
	require.Equal(t, 2, strings.Count(mustRun(t, "health", "--addr", up+","+strings.Replace(up, "127.0.0.1", "localhost", 1)), "\n"))
	got := mustFail(t, failure.ExitUnavailable, "hoist dev", "health", "--addr", up+","+down)
	require.Regexp(t, `^`+up+`  .*"ready":true.*\n`+down+`  .+\n$`, got.Stdout)
}

func TestHealthAndDoctor_FailForAddressesOfDifferentClusters(t *testing.T) {
	other := startDevServer(t)
	node := startDevServer(t)
	const problem = "the addresses serve different clusters or epochs"
	got := mustFail(t, failure.ExitFailed, problem, "health", "--addr", node+","+other)
	require.Regexp(t, node+` \(epoch \S+\); `+other+` \(epoch `, got.Stderr)
	mustFail(t, failure.ExitTimeout, problem, "health", "--wait", "--timeout", "2s", "--addr", node+","+other)
	require.Contains(t, mustFail(t, failure.ExitFailed, "problems", "doctor", "--addr", node+","+other).Stdout, problem)
	mustRun(t, "doctor", "--addr", node+","+strings.Replace(node, "127.0.0.1", "localhost", 1))
}

func TestSavedToken_NeedsEveryAddressOfAList(t *testing.T) {
	isolateConfig(t)
	require.NoError(t, remote.SaveSession(hoisttest.Variables(t), "https://a.test,https://b.test", "secret"))
	require.Equal(t, "secret", remote.SavedToken(hoisttest.Variables(t), "https://b.test"))
	require.Equal(t, "secret", remote.SavedToken(hoisttest.Variables(t), "https://b.test, https://a.test"))
	require.Empty(t, remote.SavedToken(hoisttest.Variables(t), "https://a.test,https://other.test"))
	require.NoError(t, remote.ForgetSession(hoisttest.Variables(t), "https://a.test,https://b.test", "secret"))
	require.Empty(t, remote.SavedToken(hoisttest.Variables(t), "https://b.test"))
}

// The proxy applies the first write, and never responds to it.
func TestSingleAddress_HedgesMitigationsWithOneRequestID(t *testing.T) {
	target, err := url.Parse(startDevServer(t))
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	mustRun(t, "flag", "create", "checkout", "--enabled", "--default", "off")
	mustRun(t, "rollout", "start", "checkout", "--no-analysis")
	for _, line := range []string{"rollout pause", "rollout abort", "flag kill", "flag disable"} {
		var hung atomic.Bool
		applied := make(chan struct{})
		balancer := startMockServer(t, func(w http.ResponseWriter, r *http.Request) {
			if !slices.Contains([]string{"Move", "Kill", "SetEnabled"}, path.Base(r.URL.Path)) {
				proxy.ServeHTTP(w, r)
				return
			}
			if hung.Swap(true) {
				<-applied
				proxy.ServeHTTP(w, r)
				return
			}
			proxy.ServeHTTP(httptest.NewRecorder(), r)
			close(applied)
			<-r.Context().Done()
		})
		require.Contains(t, mustRun(t, append(strings.Fields(line), "checkout", "-o", "json", "--addr", balancer)...), `"replayed": true`)
	}
}

// The first address never responds. The second does not respond to the second list, which needs a leader.
func TestAddressList_PauseDoesNotWaitForSilentServersToFindItsRollout(t *testing.T) {
	target, err := url.Parse(startDevServer(t))
	require.NoError(t, err)
	mustRun(t, "flag", "create", "checkout", "--enabled", "--default", "off")
	mustRun(t, "rollout", "start", "checkout", "--no-analysis")
	proxy := httputil.NewSingleHostReverseProxy(target)
	hang := func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // only then does the server notice that the caller has left
		<-r.Context().Done()
	}
	var lists atomic.Int32
	leaderless := startMockServer(t, func(w http.ResponseWriter, r *http.Request) {
		if path.Base(r.URL.Path) == "List" && lists.Add(1) > 1 {
			hang(w, r)
			return
		}
		proxy.ServeHTTP(w, r)
	})
	began := time.Now()
	require.Contains(t, mustRun(t, "rollout", "pause", "checkout", "--addr", startMockServer(t, hang)+","+leaderless), "paused")
	require.Less(t, time.Since(began), 10*time.Second, "a lookup has waited for its timeout")
}

func TestAddressList_SkipsAndNamesServerThatRejectsToken(t *testing.T) {
	node, rebuilt := startDevServer(t, shopExampleDir), startRejectingServer(t, "AUTH_TOKEN")
	for _, verb := range []string{"get", "kill"} {
		got := runHoist(t, "flag", verb, "gift-cards", "--addr", rebuilt+","+node)
		require.Zero(t, got.Code, got.Stderr)
		require.Contains(t, got.Stderr, "warning: skipped a server at "+rebuilt)
	}
	require.NotContains(t, mustFail(t, failure.ExitDenied, "--token", "flag", "list", "--addr", rebuilt).Stderr, "warning")
}
