package transport_test

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/source"
)

// scopedCluster is a server, "node", with a chain of two edges, "edge" and "last", in a bubble.
type scopedCluster struct {
	*memoryNetwork
	t         *testing.T
	node      *apitest.Node
	server    *transport.Server
	dir       string
	edgeToken string
	running   map[string]func() // stops a server, an edge or an SDK
}

func startNodeAndTwoChainedEdges(t *testing.T, dir string) *scopedCluster {
	c := &scopedCluster{
		memoryNetwork: newMemoryNetwork(), t: t, node: apitest.NewNodeAtNewestVersion(t), dir: dir, running: map[string]func(){},
	}
	c.edgeToken = c.node.CreateToken(t, "edge", model.Grant{Kind: model.TokenEdge, Environments: []string{"dev"}})
	t.Cleanup(func() {
		for _, name := range slices.Backward(slices.Sorted(maps.Keys(c.running))) {
			c.stop(name)
		}
		c.httpClient.CloseIdleConnections()
	})
	for _, name := range []string{"node", "edge", "last"} {
		c.restart(name)
	}
	return c
}

func (c *scopedCluster) stop(name string) {
	if stop := c.running[name]; stop != nil {
		delete(c.running, name)
		stop()
	}
}

// restart starts the server from its saved state, or an edge from its cache files.
func (c *scopedCluster) restart(name string) {
	c.stop(name)
	if name != "node" {
		c.startEdge(name, map[string]string{"edge": "node", "last": "edge"}[name], c.edgeToken, nil)
		return
	}
	var err error
	c.node = c.node.RestartedCopy(c.t)
	c.server, err = transport.NewCore(transport.Config{Store: c.node.Store, Node: c.node})
	require.NoError(c.t, err)
	c.running[name] = c.serveAs(c.t, name, c.server)
}

// startEdge starts an edge that follows the flags with flagsToken.
func (c *scopedCluster) startEdge(name, upstream, flagsToken string, others *source.FederatedSources) {
	addresses := []string{"http://" + upstream}
	replica, err := client.OpenReplica(client.ReplicaConfig{
		Addresses: addresses, HTTPClient: c.httpClient, Environment: "dev", Token: flagsToken,
		CacheFile: filepath.Join(c.dir, name+".flags"), ReportUse: true, Edge: true, Instance: name,
	})
	require.NoError(c.t, err)
	keyring, err := auth.OpenKeyring(auth.KeyringConfig{
		Addresses: addresses, HTTPClient: c.httpClient, Environments: []string{"dev"}, Token: c.edgeToken,
		CacheFile: filepath.Join(c.dir, name+".tokens"),
	})
	require.NoError(c.t, err)
	server, err := transport.NewEdge(transport.EdgeConfig{
		Followed: []transport.Followed{{Environment: "dev", Replica: replica, Federated: others}}, Keyring: keyring,
	})
	require.NoError(c.t, err)
	remove := c.serveAs(c.t, name, server)
	c.running[name] = func() { remove(); require.NoError(c.t, replica.Close()); require.NoError(c.t, keyring.Close()) }
}

// startSDK starts or restarts an SDK, with the cache file of its name.
func (c *scopedCluster) startSDK(name, token string, hosts ...string) *client.Replica {
	c.stop("sdk " + name)
	cfg := client.ReplicaConfig{
		HTTPClient: c.httpClient, Environment: "dev", Token: token, CacheFile: filepath.Join(c.dir, name+".sdk"), ReportUse: true,
	}
	for _, host := range hosts {
		cfg.Addresses = append(cfg.Addresses, "http://"+host)
	}
	replica, err := client.OpenReplica(cfg)
	require.NoError(c.t, err)
	c.running["sdk "+name] = func() { require.NoError(c.t, replica.Close()) }
	return replica
}

func (c *scopedCluster) createScopedToken(name string, g model.Grant, scope ...string) string {
	g.Scope = scope
	return c.node.CreateToken(c.t, name, g)
}

// putFlagOwnedBy writes a client-visible flag. more is appended to its fields.
func (c *scopedCluster) putFlagOwnedBy(key, owner, more string) fsm.Receipt {
	return c.node.PutFlagJSON(c.t, fmt.Sprintf(`{"key":%q,"owner":%q,"type":"boolean","enabled":true,"clientVisible":true,
		"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}%s}`, key, owner, more))
}

func (c *scopedCluster) sendRequest(method, url, body, token string, headers ...string) apitest.Response {
	req, err := http.NewRequestWithContext(c.t.Context(), method, "http://"+url, strings.NewReader(body))
	require.NoError(c.t, err)
	req.Header = http.Header{"Content-Type": {"application/json"}, "Authorization": {"Bearer " + token}, "X-Tenant-Id": {"default"}}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := c.httpClient.Do(req)
	require.NoError(c.t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(c.t, err)
	return apitest.Response{Status: res.StatusCode, Header: res.Header, Body: string(text)}
}

func (c *scopedCluster) openServices(host, token string) *client.Services {
	s, err := client.OpenServices(client.ServicesConfig{
		Address: "http://" + host, HTTPClient: c.httpClient, Token: token, Environment: "dev",
	})
	require.NoError(c.t, err)
	return s
}

// readFirstFrames returns the frames of a stream up to its first progress mark.
func (c *scopedCluster) readFirstFrames(host, token string, r *hoistv1.FollowRequest) (frames []*hoistv1.FollowResponse) {
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	stream, err := c.openServices(host, token).Sync.Follow(ctx, r)
	require.NoError(c.t, err)
	defer stream.Close()
	for stream.Receive() {
		if frames = append(frames, stream.Msg()); stream.Msg().GetProgress() != nil {
			return frames
		}
	}
	require.NoError(c.t, stream.Err())
	return nil
}

// waitForStreamsToCatchUp lets every stream reconnect and catch up, in virtual time.
func waitForStreamsToCatchUp() {
	time.Sleep(40 * time.Second)
	synctest.Wait()
}

func recordsByKey(s *evaluator.Snapshot) map[string]string {
	all := map[string]string{}
	for _, f := range s.Flags() {
		all[f.Key()] = string(f.Record())
	}
	for _, segment := range s.Segments() {
		all["/"+segment.Key()] = string(segment.Record())
	}
	return all
}

// expectedRecords returns the records that a scope must receive. It takes the owners from the declared flags.
func (c *scopedCluster) expectedRecords(scope model.Selector) map[string]string {
	env, _ := c.node.Store.State().Environment("default", "dev")
	s := env.Snapshot()
	if len(scope) == 0 {
		return recordsByKey(s)
	}
	all := map[string]string{}
	var follow func(evaluator.References)
	add := func(key string) {
		f, _, _ := s.Flag(key)
		all[key] = string(f.Record())
		follow(f.References())
	}
	follow = func(refs evaluator.References) {
		for _, r := range refs.Flags {
			add(r.Flag)
		}
		for _, r := range refs.Segments {
			segment, _, _ := s.Segment(r.Segment)
			all["/"+r.Segment] = string(segment.Record())
			follow(segment.References())
		}
	}
	for _, record := range env.Flags() {
		if scope.Matches(record.Key, record.Flag().Owner) {
			add(record.Key)
		}
	}
	return all
}

// writeRandomly changes one of the flags f0 to f5, which refer only to higher numbers, or one of two long segments.
func (c *scopedCluster) writeRandomly(random *rand.Rand) {
	i, segment := random.IntN(6), fmt.Sprint("s", random.IntN(2))
	key, owner := fmt.Sprint("f", i), []string{"red", "blue", ""}[random.IntN(3)]
	switch random.IntN(7) {
	case 0, 1:
		f := *c.node.Flag(c.t, key)
		f.Owner = owner
		c.node.PutFlag(c.t, &f)
	case 2:
		c.putFlagOwnedBy(key, owner, fmt.Sprintf(`,"prerequisites":[{"flag":"f%d","variants":["on"]}]`, i+1+random.IntN(6-i)))
	case 3:
		c.putFlagOwnedBy(key, owner,
			fmt.Sprintf(`,"rules":[{"id":"r","if":[{"operator":"segment","values":[%q]}],"then":{"variant":"off"}}]`, segment))
	case 4:
		c.node.Write(c.t, fsm.EditMembers{Scope: apitest.DevScope, Key: segment, Add: []string{fmt.Sprint("new-", random.Uint32())}})
	case 5:
		c.node.Write(c.t,
			[]fsm.Command{fsm.Kill{Scope: apitest.DevScope, Key: key}, fsm.Unkill{Scope: apitest.DevScope, Key: key}}[random.IntN(2)])
	default:
		c.putFlagOwnedBy(key, owner, "")
	}
}

func TestScopedKeys_SubscriberStateEqualsFilteredState_Long(t *testing.T) {
	scopes := []model.Selector{{"owner:red"}, {"owner:blue", "key:*5"}, {"key:f0"}, nil}
	hosts := [][]string{{"node"}, {"last"}, {"node", "edge", "last"}}
	for _, seed := range proptest.Seeds(t, 4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			synctest.Test(t, func(t *testing.T) {
				c, random := startNodeAndTwoChainedEdges(t, dir), rand.New(rand.NewPCG(seed, 31))
				members := make([]string, 1100) // long enough for member edits
				for i := range members {
					members[i] = fmt.Sprint("u", i)
				}
				for i := range 7 {
					c.putFlagOwnedBy(fmt.Sprint("f", i), "", "")
				}
				c.node.Write(t, fsm.PutSegment{Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "s0", Include: members}})
				c.node.Write(t, fsm.PutSegment{
					Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "s1", Include: members, Rules: []evaluator.SegmentRule{
						{
							If: []evaluator.Clause{
								{Operator: evaluator.OpPrerequisite, Attribute: "f6", Values: []evaluator.Value{evaluator.String("on")}},
							},
						}}},
				})
				var tokens []string
				for i, scope := range scopes {
					tokens = append(tokens, c.createScopedToken(fmt.Sprintf("key%dx", i), apitest.ServerGrant(), scope...))
				}
				sdks, scopeOf := make([]*client.Replica, len(hosts)), make([]int, len(hosts))
				start := func(i, scope int) { sdks[i], scopeOf[i] = c.startSDK(fmt.Sprint(i), tokens[scope], hosts[i]...), scope }
				for i := range sdks {
					start(i, i)
				}
				check := func(step int) {
					for i, sdk := range sdks {
						require.Equal(t, c.expectedRecords(scopes[scopeOf[i]]), recordsByKey(sdk.Live().Snapshot()),
							"step %d, SDK %d, scope %v", step, i, scopes[scopeOf[i]])
					}
				}
				waitForStreamsToCatchUp()
				for step := range 60 {
					down := ""
					if random.IntN(5) == 0 {
						down = []string{"node", "edge", "last"}[random.IntN(3)]
						c.stop(down)
					}
					for range random.IntN(4) {
						c.writeRandomly(random)
					}
					swapsKey := random.IntN(5) == 0
					if swapsKey {
						start(random.IntN(len(sdks)), random.IntN(len(scopes)))
					}
					if down != "" {
						c.restart(down)
					}
					if down != "" || swapsKey {
						waitForStreamsToCatchUp()
					}
					synctest.Wait() // connected subscribers need no time
					check(step)
				}
			})
		})
	}
}

// secretFlagKey and its rule must appear in no response to a key of the team red.
const secretFlagKey = "secret"

func newClusterWithRedAndBlueFlags(t *testing.T, dir string) (c *scopedCluster, red string) {
	c = startNodeAndTwoChainedEdges(t, dir)
	c.putFlagOwnedBy("base", "platform", "")
	c.putFlagOwnedBy("mine", "red", `,"prerequisites":[{"flag":"base","variants":["on"]}]`)
	c.putFlagOwnedBy(secretFlagKey, "blue", "")
	red = c.createScopedToken("red", apitest.ServerGrant(), "owner:red")
	return c, red
}

func TestScopedKeys_EveryReadPathIsFiltered(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c, red := newClusterWithRedAndBlueFlags(t, dir)
		all, browser :=
			c.createScopedToken("all", apitest.ServerGrant()), c.createScopedToken("browser", apitest.ClientGrant(), "owner:red")
		waitForStreamsToCatchUp()
		const evaluation = "/hoist.v1.EvaluationService/"
		check := func(host string) {
			for _, path := range []string{"/ofrep/v1/evaluate/flags", evaluation + "EvaluateAll", "/flagd.evaluation.v1.Service/ResolveAll",
				"/flagd.sync.v1.FlagSyncService/FetchAllFlags", "/api/client/features"} {
				method, tokens := "POST", []string{red, red, browser} // the second bulk request builds a cached page
				if strings.Contains(path, "sync") || strings.Contains(path, "client") {
					tokens = tokens[:2]
				}
				if strings.Contains(path, "client") {
					method = "GET"
				}
				body := map[bool]string{true: "{}", false: apitest.OFREPRequestBody}[strings.Contains(path, "sync")]
				for _, token := range tokens {
					require.Contains(t, c.sendRequest(method, host+path, body, all).Body, secretFlagKey, host+path)
					got := c.sendRequest(method, host+path, body, token).Body
					require.Contains(t, got, "mine", host+path)
					require.Contains(t, got, "base", host+path)
					require.NotContains(t, got, secretFlagKey, host+path)
				}
			}
			single := map[string]string{
				"/ofrep/v1/evaluate/flags/KEY": apitest.OFREPRequestBody, evaluation + "Evaluate": `{"key":"KEY"}`,
				evaluation + "Explain":                        `{"key":"KEY"}`,
				"/flagd.evaluation.v1.Service/ResolveBoolean": `{"flagKey":"KEY"}`, "/decision/KEY": "",
			}
			if host == "node" {
				single["/api/v1/config/feature-flags/KEY/evaluate"] = "{}"
			}
			for path, body := range single {
				get := func(key, token string) string {
					got := c.sendRequest("POST", host+strings.ReplaceAll(path, "KEY", key), strings.ReplaceAll(body, "KEY", key), token)
					return strings.ReplaceAll(fmt.Sprint(got.Status, got.Header["Hoist-Variant"], got.Header["Hoist-Error"], got.Body),
						key, "KEY")
				}
				require.Equal(t, get("mine", all), get("mine", red), host+path)
				require.NotEqual(t, get("absent", all), get(secretFlagKey, all), host+path)
				require.Equal(t, get("absent", red), get(secretFlagKey, red),
					"%s: a flag outside the scope looks like a missing one", host+path)
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			watch, err := c.openServices(host, red).Evaluation.Watch(ctx, &hoistv1.WatchRequest{})
			require.NoError(t, err)
			defer watch.Close()
			require.True(t, watch.Receive(), watch.Err())
			require.Len(t, watch.Msg().GetEvaluations(), 2)
		}
		for _, host := range []string{"node", "edge", "last"} {
			check(host)
		}
		past := c.sendRequest("POST", "node"+evaluation+"Explain", `{"key":"mine","at":"4"}`, red)
		require.Equal(t, 403, past.Status, past.Body)

		c.stop("node")
		c.stop("edge")
		c.restart("last")
		check("last") // from its cache files alone
	})
}

func TestScopedKeys_ChangeEventsFollowTheScope(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c, red := newClusterWithRedAndBlueFlags(t, dir)
		waitForStreamsToCatchUp()
		bulk := func(host string, headers ...string) apitest.Response {
			return c.sendRequest("POST", host+"/ofrep/v1/evaluate/flags", apitest.OFREPRequestBody, red, headers...)
		}
		first := bulk("node")
		tag := first.Header.Get("Etag")
		events := apitest.OpenEventStream(t, c.httpClient, apitest.StreamURI(t, first)).ReadPreamble()
		defer events.Close()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		watch, err := c.openServices("last", red).Evaluation.Watch(ctx, &hoistv1.WatchRequest{Keys: []string{secretFlagKey}})
		require.NoError(t, err)
		defer watch.Close()
		require.True(t, watch.Receive())
		require.Empty(t, watch.Msg().GetEvaluations())

		c.node.Write(t, fsm.Kill{Scope: apitest.DevScope, Key: secretFlagKey})
		c.putFlagOwnedBy("later", "blue", "")
		require.Equal(t, []string{":"}, events.ReadBlock(), "another team's change sends no event")
		for _, host := range []string{"node", "edge", "last"} {
			require.Equal(t, 304, bulk(host, "If-None-Match", tag).Status, host)
		}

		entered := c.putFlagOwnedBy(secretFlagKey, "red", "")
		require.Contains(t, events.ReadBlock()[2], fmt.Sprintf(`%s.%d\"`, entered.Epoch, entered.Revision))
		for watch.Receive() && len(watch.Msg().GetEvaluations()) == 0 { // heartbeats
		}
		require.Equal(t, secretFlagKey, watch.Msg().GetEvaluations()[0].GetKey())
		require.Contains(t, bulk("last", "If-None-Match", tag).Body, secretFlagKey)

		c.putFlagOwnedBy(secretFlagKey, "blue", "")
		require.Contains(t, events.ReadBlock()[2], "refetchEvaluation")
		require.True(t, watch.Receive())
		require.Equal(t, []string{secretFlagKey}, watch.Msg().GetRemoved())
	})
}

func TestScopedKeys_Resume(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c, red := newClusterWithRedAndBlueFlags(t, dir)
		all := c.createScopedToken("all", apitest.ServerGrant())
		c.putFlagOwnedBy("more", "red", "") // keeps the difference smaller than a snapshot
		waitForStreamsToCatchUp()
		for _, host := range []string{"node", "last"} {
			frames := c.readFirstFrames(host, red, &hoistv1.FollowRequest{Form: evaluator.NewestSchemaVersion, Owners: true})
			part := frames[0].GetSnapshot()
			require.Len(t, part.GetRecords(), 3)
			require.Empty(t, part.GetRecords()[0].GetOwner(), "only edges get owners")
			resume := func(token string, lastChange, sameToken bool) *hoistv1.FollowResponse {
				r := &hoistv1.FollowRequest{
					Form: evaluator.NewestSchemaVersion, Epoch: part.GetEpoch(),
					Revision: frames[len(frames)-1].GetProgress().GetRevision(), SameToken: sameToken,
				}
				if lastChange {
					r.LastChange = &hoistv1.LastChange{Epoch: part.GetEpoch(), Revision: part.GetRevision(), ChangedAt: part.GetChangedAt()}
				}
				return c.readFirstFrames(host, token, r)[0]
			}
			require.NotNil(t, resume(red, true, true).GetProgress(), "nothing has changed")
			require.NotNil(t, resume(red, true, false).GetSnapshot(), "the state may be from a cache file of another scope")
			require.NotNil(t, resume(all, true, false).GetReset_(), "a scoped state is not continued without a scope")
			require.Len(t, resume(all, false, false).GetSnapshot().GetRecords(), 4, "nor is that of a released SDK")

			c.putFlagOwnedBy("mine", "red", "")
			c.putFlagOwnedBy(secretFlagKey, "red", "")
			synctest.Wait()
			d := resume(red, true, true).GetDifference()
			require.Len(t, d.GetUpserts(), 2)
			require.Equal(t, "base", d.GetRemovals()[0].GetKey())

			c.putFlagOwnedBy(secretFlagKey, "blue", "")
			c.putFlagOwnedBy("mine", "red", `,"prerequisites":[{"flag":"base","variants":["on"]}]`)
			synctest.Wait()
		}
	})
}

func TestScopedKeys_ShareFeedsAndConfirmDelivery(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c, red := newClusterWithRedAndBlueFlags(t, dir)
		admin := c.node.CreateToken(t, "admin", model.Grant{Role: model.RoleAdmin})
		waitForStreamsToCatchUp()
		before := c.server.Feeds()
		sdks := []*client.Replica{
			c.startSDK("a", red, "node"), c.startSDK("b", c.createScopedToken("twin", apitest.ServerGrant(), "owner:red", "owner:red"),
				"node"), c.startSDK("c", red, "last"),
		}
		waitForStreamsToCatchUp()
		require.Equal(t, before+1, c.server.Feeds(), "two tokens with one scope share their frames")
		for name, write := range map[string]func() fsm.Receipt{
			"in scope":     func() fsm.Receipt { return c.node.Write(t, fsm.Kill{Scope: apitest.DevScope, Key: "base"}) },
			"out of scope": func() fsm.Receipt { return c.node.Write(t, fsm.Kill{Scope: apitest.DevScope, Key: secretFlagKey}) },
			"owner":        func() fsm.Receipt { return c.putFlagOwnedBy(secretFlagKey, "green", "") },
		} {
			receipt := write()
			got := c.sendRequest("POST", "node/hoist.v1.DeliveryService/Wait",
				fmt.Sprintf(`{"epoch":%q,"revision":%d,"timeoutMs":1000}`, receipt.Epoch, receipt.Revision), admin).Body
			require.Equal(t, true, apitest.JSONField(t, got, "confirmed"), "%s: %s", name, got)
			require.EqualValues(t, len(sdks)+2, apitest.JSONField(t, got, "counts", "current"), name)
			for _, sdk := range sdks {
				require.Equal(t, receipt.Epoch, sdk.Position().Epoch)
				require.GreaterOrEqual(t, sdk.Position().Revision, receipt.Revision, name)
			}
		}
	})
}

// allTrueProvider is a federated source whose flags are all true.
type allTrueProvider []string

func (p allTrueProvider) Evaluate(_ context.Context, _ source.View, key string, _ *evaluator.Context) (source.Result, error) {
	return source.Result{
		Key: key, JSON: []byte("true"),
		Result: evaluator.Result{HasValue: true, Value: evaluator.Bool(true), Reason: evaluator.ReasonStatic},
	}, nil
}

func (p allTrueProvider) EvaluateAll(ctx context.Context, v source.View, about *evaluator.Context) (all []source.Result, err error) {
	for _, key := range p {
		a, _ := p.Evaluate(ctx, v, key, about)
		all = append(all, a)
	}
	return all, nil
}

func (allTrueProvider) LastError() string { return "" }

func TestScopedKeys_EdgeWithoutOwnersOrWithOtherSources(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c, red := newClusterWithRedAndBlueFlags(t, dir)
		all, byKey :=
			c.createScopedToken("all", apitest.ServerGrant()), c.createScopedToken("bykey", apitest.ServerGrant(), "key:mine", "key:ext.a")
		waitForStreamsToCatchUp()
		bulk := func(host, token string) apitest.Response {
			return c.sendRequest("POST", host+"/ofrep/v1/evaluate/flags", apitest.OFREPRequestBody, token)
		}
		// A server token gets no owners, like an edge whose upstream is of an earlier release.
		c.stop("edge")
		c.putFlagOwnedBy("mine", "blue", `,"prerequisites":[{"flag":"base","variants":["on"]}]`)
		c.startEdge("edge", "node", all, source.NewFederatedSources(map[string]*source.FederatedSource{
			"ext.*": {Name: "other", Provider: allTrueProvider{"ext.a", "ext.b"}},
		}))
		waitForStreamsToCatchUp()
		for _, host := range []string{"edge", "last"} {
			got := bulk(host, red)
			require.Equal(t, 503, got.Status, host)
			require.Contains(t, got.Body, "does not know the owners")
			require.Contains(t, bulk(host, byKey).Body, "base", "key patterns need no owners")
		}
		require.Contains(t, bulk("edge", byKey).Body, "ext.a")
		require.NotContains(t, bulk("edge", byKey).Body, "ext.b")
		require.Equal(t, 404, c.sendRequest("POST", "edge/ofrep/v1/evaluate/flags/ext.b", apitest.OFREPRequestBody, byKey).Status)

		c.restart("edge")
		waitForStreamsToCatchUp()
		for _, host := range []string{"edge", "last"} {
			got := bulk(host, red)
			require.Equal(t, 200, got.Status, host)
			require.NotContains(t, got.Body, "mine", "its owner changed meanwhile")
		}
	})
}

// exposureRecorder records the flags of the exposures that reach it.
type exposureRecorder struct{ flags chan string }

func (exposureRecorder) Exposed(model.Scope, string, *evaluator.Result, *evaluator.Context) {}

func (er exposureRecorder) Record(_ context.Context, _ model.Scope, r *hoistv1.RecordEventsRequest) (*hoistv1.RecordEventsResponse, error) {
	for _, e := range r.GetExposures() {
		er.flags <- e.GetFlag()
	}
	return &hoistv1.RecordEventsResponse{}, nil
}

func TestScopedKeys_ReportNothingForOtherFlags(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c, red := newClusterWithRedAndBlueFlags(t, dir)
		log := exposureRecorder{make(chan string, 2)}
		server, err := transport.NewCore(transport.Config{Store: c.node.Store, Node: c.node, Events: log})
		require.NoError(t, err)
		c.running["counting"] = c.serveAs(t, "counting", server)
		api := c.openServices("counting", red)
		_, err = api.Events.Record(t.Context(), &hoistv1.RecordEventsRequest{
			Exposures: []*hoistv1.ExposureEvent{{Flag: secretFlagKey}, {Flag: "base"}},
		})
		require.NoError(t, err)
		require.Equal(t, "base", <-log.flags)
		require.Empty(t, log.flags)

		_, err = api.Sync.ReportUse(t.Context(), &hoistv1.ReportUseRequest{
			Usage: &hoistv1.UsageBatch{Id: &hoistv1.UsageBatchId{Session: "s", Sequence: 1},
				Applications: []*hoistv1.ApplicationUsage{
					{
						Counts: []*hoistv1.VariantCount{
							{Flag: secretFlagKey, Variant: "on", Count: 5},
							{Flag: "mine", Variant: "on", Count: 3},
						},
					},
				}},
		})
		require.NoError(t, err)
		require.Equal(t, 202, c.sendRequest("POST", "counting/api/client/metrics",
			`{"bucket":{"toggles":{"secret":{"yes":7},"mine":{"yes":1}}}}`, red).Status)
		admin := c.node.CreateToken(t, "admin", model.Grant{Role: model.RoleAdmin})
		for key, want := range map[string]any{"mine": "4", secretFlagKey: nil} {
			got := c.sendRequest("POST", "counting/hoist.v1.UsageService/Get", `{"key":"`+key+`"}`, admin).Body
			require.Equal(t, want, apitest.JSONField(t, got, "flag", "evaluations"), got)
		}
	})
}
