package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// stateShape grows the state with one kind of content.
type stateShape struct {
	name      string
	firstStep int
	// grow adds about count units, and returns the result of its last command. n is the number of earlier calls.
	grow func(t *testing.T, n, count int) hoisttest.Result
}

var stateShapes = []stateShape{
	{"uuids", 50_000, func(t *testing.T, n, count int) hoisttest.Result {
		return runWithKeys(t, randomKeys(n, count, 36), "segment", "add", "customers")
	}},
	{"long-keys", 20_000, func(t *testing.T, n, count int) hoisttest.Result {
		return runWithKeys(t, randomKeys(n, count, 200), "segment", "add", "customers")
	}},
	{"promoted-segments", 20_000, func(t *testing.T, n, count int) hoisttest.Result {
		if n == 0 || count < 20_000 {
			return runWithKeys(t, randomKeys(n, count, 36), "segment", "add", "customers")
		}
		env := fmt.Sprint("qa-", n)
		mustRun(t, "env", "create", env)
		mustRun(t, "env", "policy", "-e", env, "--allow-from", "dev", "--approvals", "0")
		return runHoist(t, "promotion", "create", "--from", "dev", "--to", env, "--flag", "reports", "--execute", "--timeout", "2m")
	}},
	{"json-values", 32, func(t *testing.T, n, count int) hoisttest.Result {
		return applyFlags(t, count, func(i int) string {
			items := make([]string, 480)
			for j := range items {
				items[j] = fmt.Sprintf(`{"sku":"%d-%d-%d","price":%[3]d,"label":"Article %[3]d","sold":true}`, n, i, j)
			}
			return fmt.Sprintf(
				`{"key":"prices-%d-%d","kind":"config","type":"object","value":{"items":[%s]}}`,
				n,
				i,
				strings.Join(items, ","),
			)
		})
	}},
	{"flag-histories", 400, func(t *testing.T, n, count int) (result hoisttest.Result) {
		for version := 0; version < 20 && result.Code == 0; version++ {
			result = applyFlags(t, count, func(i int) string { return ordinaryFlag(fmt.Sprintf("flag-%d-%d", n, i), version) })
		}
		return result
	}},
	{"segment-histories", 5000, func(t *testing.T, n, count int) (result hoisttest.Result) {
		for version := 0; version < 20 && result.Code == 0; version++ {
			keys := strings.Split(strings.TrimSpace(randomKeys(20*n+version, count, 36)), "\n")
			file := fmt.Sprintf(`{"segments":[{"key":"list-%d","include":["%s"]}]}`, n, strings.Join(keys, `","`))
			result = runHoist(t, "apply", writeTempFile(t, "segments.json", file), "--timeout", "2m")
		}
		return result
	}},
	{"open-requests", 10_000, func(t *testing.T, n, count int) hoisttest.Result {
		return runWithKeys(t, randomKeys(n, count, 36), "segment", "add", "customers", "--change", fmt.Sprint("Customers ", n))
	}},
}

// ordinaryFlag returns a flag with a description, two rules and a split.
func ordinaryFlag(key string, version int) string {
	return fmt.Sprintf(`{"key":%q,"type":"boolean","description":"The new checkout page, version %d","owner":"payments","enabled":true,`+
		`"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","rules":[`+
		`{"id":"staff","if":[{"attribute":"email","operator":"ends-with","values":["@shop.example"]}],"then":{"variant":"on"}},`+
		`{"id":"pilot","if":[{"attribute":"country","operator":"in","values":["DE","FR","NL"]}],"then":{"variant":"on"}}],`+
		`"default":{"split":{"weights":[{"variant":"on","weight":25000},{"variant":"off","weight":75000}]}}}`, key, version)
}

func applyFlags(t *testing.T, count int, flag func(i int) string) hoisttest.Result {
	t.Helper()
	flags := make([]string, count)
	for i := range flags {
		flags[i] = flag(i)
	}
	return runHoist(t, "apply", writeTempFile(t, "flags.json", `{"flags":[`+strings.Join(flags, ",")+`]}`), "--timeout", "2m")
}

// backupWithFullTables returns a backup whose request table and audit events are full. Writing them through a cluster would take minutes.
func backupWithFullTables(t *testing.T) string {
	t.Helper()
	store, now, dev := fsm.NewStore(), time.Now().UnixMilli(), model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	var entries []fsm.Entry
	add := func(actor model.Actor, c fsm.Command) {
		command, err := fsm.EncodeCommand(c)
		require.NoError(t, err)
		index := store.State().Index() + uint64(len(entries)) + 1
		p := fsm.Proposal{RequestID: fmt.Sprintf("%036d", index), Actor: actor, At: now, Command: command}
		if entries = append(entries, fsm.Entry{Index: index, Term: 1, Data: p.Encode()}); len(entries) == 1024 {
			store.Apply(entries)
			entries = nil
		}
	}
	for _, c := range fsm.BootstrapCommands("a", "0192f000-0000-7000-8000-000000000002", "0192f000-0000-7000-8000-000000000001") {
		add(model.Actor{Kind: model.ActorSystem}, c)
	}
	user := model.Actor{Kind: "user", ID: "release-pipeline@shop.example"}
	flag, err := evaluator.DecodeFlag([]byte(ordinaryFlag("toggled", 0)))
	require.NoError(t, err)
	add(user, fsm.PutFlag{Scope: dev, Flag: flag})
	const requests, withErrorText, audited = 262_144, 16_384, 8192
	for i := range requests + 1024 {
		switch {
		case i < audited:
			add(user, fsm.SetEnabled{Scope: dev, Key: "toggled", Enabled: i%2 == 1})
		case i < audited+withErrorText:
			add(user, fsm.SetEnabled{Scope: dev, Key: "missing"})
		default:
			add(user, fsm.SetEnabled{Scope: dev, Key: "toggled", Enabled: true})
		}
	}
	state := store.State()
	require.Len(t, state.Audit(0, 2*audited), audited)

	var content bytes.Buffer
	compressed, err := zstd.NewWriter(&content, zstd.WithWindowSize(512<<10))
	require.NoError(t, err)
	require.NoError(t, state.Save(compressed))
	require.NoError(t, compressed.Close())
	digest := sha256.Sum256(content.Bytes())
	line, err := json.Marshal(cluster.Manifest{Format: 1, ClusterID: state.ClusterID(), Epoch: state.Epoch(), Revision: state.Index(),
		ClusterVersion: state.ClusterVersion(), DomainHash: state.DomainHash(), SHA256: hex.EncodeToString(digest[:]),
		Size: int64(content.Len()), At: time.Now()})
	require.NoError(t, err)
	return writeTempFile(t, "seed.backup", string(line)+"\n"+content.String())
}

// subscribe keeps 1,000 streams open to a server, and returns the number that have their first message. Most follow a small environment,
// because the test would otherwise transfer gigabytes at every step; a server encodes an environment once for all of its streams.
func subscribe(t *testing.T, s *processes.Server) *atomic.Int64 {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	var streams sync.WaitGroup
	t.Cleanup(func() { cancel(); streams.Wait() })
	connected, client := &atomic.Int64{}, &http.Client{Transport: &http.Transport{}}
	for i := range 1000 {
		environment := "production"
		if i%50 == 0 {
			environment = "dev"
		}
		message, err := proto.Marshal(&hoistv1.FollowRequest{Environment: environment, Form: fsm.StateVersion, MemberEdits: i%100 == 0})
		require.NoError(t, err)
		body := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
		follow := func() {
			request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.HTTP+hoistv1connect.SyncServiceFollowProcedure,
				bytes.NewReader(body))
			request.Header.Set("Content-Type", "application/connect+proto")
			response, err := client.Do(request)
			if err != nil {
				return
			}
			defer func() { _ = response.Body.Close() }()
			if flags := []byte{1}; response.StatusCode == http.StatusOK {
				if _, err := io.ReadFull(response.Body, flags); err == nil && flags[0] == 0 { // an error has the flag 2
					connected.Add(1)
					defer connected.Add(-1)
					_, _ = io.Copy(io.Discard, response.Body)
				}
			}
		}
		streams.Go(func() {
			for retry := time.NewTicker(time.Second); ctx.Err() == nil; <-retry.C {
				follow()
			}
		})
	}
	return connected
}

// peakMemory runs a step, and returns the most private resident memory that one of the servers had meanwhile, in MiB.
func peakMemory(servers []*processes.Server, step func()) int {
	resident, done, peak := regexp.MustCompile(`RssAnon:\s*(\d+)`), make(chan struct{}), make(chan int, 1)
	go func() {
		tick, most := time.NewTicker(20*time.Millisecond), 0
		defer tick.Stop()
		for {
			for _, s := range servers {
				status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.Process().Pid())) // fails during a restart
				if match := resident.FindSubmatch(status); match != nil {
					kibibytes, _ := strconv.Atoi(string(match[1]))
					most = max(most, kibibytes>>10)
				}
			}
			select {
			case <-done:
				peak <- most
				return
			case <-tick.C:
			}
		}
	}()
	func() {
		defer close(done)
		step()
	}()
	return <-peak
}

// fillToQuota grows the state in ever smaller steps until 97 % of the quota is used.
func fillToQuota(t *testing.T, s *processes.Server, shape stateShape) {
	t.Helper()
	for n, count := 0, shape.firstStep; ; n++ {
		result := shape.grow(t, n, count)
		if result.Code == 0 {
			continue
		}
		require.Regexp(t, `quota of server node-\d is 23.\d MiB; give every server \d+ MiB of memory|try again in a moment`, result.Stderr)
		status, err := s.Status(t.Context())
		require.NoError(t, err)
		size := status.GetStateSize()
		require.LessOrEqual(t, size.GetBytes(), size.GetQuota()+size.GetQuota()/1000)
		if size.GetBytes() >= size.GetQuota()/100*97 {
			return
		}
		count = max(count/3, 1)
	}
}

// The release checks set HOIST_QUOTA_SHAPES=all.
func TestQuota_FullStateSurvivesInCgroup_Long(t *testing.T) {
	t.Parallel()
	shapes := stateShapes[:1]
	if os.Getenv("HOIST_QUOTA_SHAPES") == "all" {
		shapes = stateShapes
	}
	for _, shape := range shapes {
		t.Run(shape.name, func(t *testing.T) {
			servers := startServersInCgroups(t, processes.ClusterSize)
			mustRun(t, "cluster", "restore", backupWithFullTables(t), "--yes", "--timeout", "2m")
			mustRun(t, "segment", "create", "customers", "--include", "first")
			mustRun(t, "flag", "create", "reports", "--default", "on", "--enabled")
			mustRun(t, "flag", "rule", "add", "reports", "--if", "segment customers", "--then", "on")
			var subscribers []*atomic.Int64
			for _, s := range servers {
				subscribers = append(subscribers, subscribe(t, s))
			}
			step := func(name string, run func()) {
				peak := peakMemory(servers, func() {
					run()
					require.NoError(t, processes.AwaitCurrent(t.Context(), servers))
					require.Eventually(t, func() bool {
						return !slices.ContainsFunc(subscribers, func(n *atomic.Int64) bool { return n.Load() < 1000 })
					}, 2*time.Minute, 50*time.Millisecond, "subscribers after the step %s", name)
				})
				t.Logf("%s: %d MiB", name, peak)
			}
			size := func() int64 {
				status, err := servers[0].Status(t.Context())
				require.NoError(t, err)
				return status.GetStateSize().GetBytes()
			}
			backup := filepath.Join(t.TempDir(), "full.backup")

			step("fill", func() { fillToQuota(t, servers[0], shape) })
			step("snapshot", func() {
				for _, s := range servers {
					mustRun(t, "cluster", "snapshot", "--addr", s.HTTP, "--timeout", "2m")
				}
			})
			before := size()
			step("restart", func() {
				for _, s := range servers {
					require.NoError(t, s.Kill())
				}
				for _, s := range servers {
					require.NoError(t, s.Start())
				}
			})
			require.Equal(t, before, size())
			step("backup", func() { mustRun(t, "cluster", "backup", backup, "--timeout", "2m") })
			mustRun(t, "flag", "kill", "reports")
			// Both followers install the restored state beside their own.
			step("restore", func() { mustRun(t, "cluster", "restore", backup, "--keep-kills", "--yes", "--timeout", "3m") })
			for _, s := range servers {
				require.NoError(t, s.Alive())
				require.Regexp(t, `"variant": *"off"`, mustRun(t, "eval", "reports", "-o", "json", "--addr", s.HTTP))
			}
			mustRun(t, "flag", "unkill", "reports")
		})
	}
}
