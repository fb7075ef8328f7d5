package ofrep_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/internal/peers"
)

func TestOFREPEvents_Golden(t *testing.T) {
	theme := fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme", Enabled: false}
	t.Run("23 the next slot renews the URL although nothing changed", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			web, _, stop := apitest.StartInMemoryServer(t, apitest.NewGoldenNode(t))
			defer stop()
			first := apitest.EvaluateBulk(t, web, "")
			time.Sleep(time.Minute)
			require.Equal(t, 304, apitest.EvaluateBulk(t, web, "", "If-None-Match", first.Header.Get("ETag")).Status)
			time.Sleep(15 * time.Minute)
			next := apitest.EvaluateBulk(t, web, "", "If-None-Match", first.Header.Get("ETag"))
			require.Equal(t, 200, next.Status)
			require.NotEqual(t, apitest.StreamURI(t, first), apitest.StreamURI(t, next))
			require.Equal(t, apitest.JSONField(t, first.Body, "flags"), apitest.JSONField(t, next.Body, "flags"))
		})
	})
	t.Run("24 a change sends one event", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			n := apitest.NewGoldenNode(t)
			web, _, stop := apitest.StartInMemoryServer(t, n)
			defer stop()
			s := apitest.OpenEventStream(t, web, apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))).ReadPreamble()
			defer s.Close()
			n.Write(t, theme)
			require.Equal(t, apitest.Epoch+".43", s.ReadEventPosition())
		})
	})
	t.Run("25 and 26 what was missed folds into one event at once", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			n := apitest.NewGoldenNode(t)
			web, _, stop := apitest.StartInMemoryServer(t, n)
			defer stop()
			uri := apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))
			for _, variant := range []string{"off", "on", "off"} {
				n.PutFlagJSON(t, apitest.BoolFlagServing("added", variant))
			}
			lastEventIDs := []string{
				apitest.Epoch + ".42", apitest.Epoch + ".44", apitest.Epoch + ".45", apitest.Epoch + ".45-0000000000000000",
				"X.9", apitest.Epoch + ".99", "garbage", apitest.Epoch + ".x",
			}
			for _, last := range lastEventIDs {
				s := apitest.OpenEventStream(t, web, uri, "Last-Event-ID", last).ReadPreamble()
				require.Equal(t, apitest.Epoch+".45", s.ReadEventPosition(), last)
				s.Close()
			}
			behind := apitest.OpenEventStream(t, web, uri).ReadPreamble()
			newest := strings.TrimPrefix(behind.ReadBlock()[0], "id: ")
			behind.Close()
			s := apitest.OpenEventStream(t, web, uri, "Last-Event-ID", newest).ReadPreamble()
			defer s.Close()
			began := time.Now()
			require.Equal(t, []string{":"}, s.ReadBlock(), "nothing newer: comments only")
			require.Equal(t, 15*time.Second, time.Since(began))
			since := apitest.OpenEventStream(t, web, uri).ReadPreamble()
			defer since.Close()
			require.Equal(t, apitest.Epoch+".45", since.ReadEventPosition(), "since closes the gap when there is no Last-Event-ID")
		})
	})
	t.Run("an invisible change sends no event", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			n := apitest.NewGoldenNode(t)
			web, _, stop := apitest.StartInMemoryServer(t, n)
			defer stop()
			s := apitest.OpenEventStream(t, web, apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))).ReadPreamble()
			defer s.Close()
			hidden := n.Flag(t, "hidden")
			hidden.Metadata = nil
			hidden.Off = "off"
			n.Write(t, fsm.PutFlag{Scope: apitest.DevScope, Flag: hidden})
			require.Equal(t, []string{":"}, s.ReadBlock())
		})
	})
	t.Run("27 foreign token", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			web, _, stop := apitest.StartInMemoryServer(t, apitest.NewGoldenNode(t))
			defer stop()
			uri := apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))
			for _, st := range []string{"", "x", "x.y", strings.Replace(uri[strings.Index(uri, "st=")+3:], ".", "A.", 1)} {
				s := apitest.OpenEventStream(t, web, "http://node/ofrep/v1/stream?st="+st)
				require.Equal(t, 401, s.Res.StatusCode)
				require.Equal(t, "Bearer", s.Res.Header.Get("WWW-Authenticate"))
				s.Close()
			}
		})
	})
	t.Run("28 wait for the revision of the event", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			n := apitest.NewGoldenNode(t)
			web, _, stop := apitest.StartInMemoryServer(t, n)
			defer stop()
			event := "?flagConfigEtag=%22" + apitest.Epoch + ".43%22&flagConfigLastModified=1771622898"
			began := time.Now()
			late := apitest.EvaluateBulk(t, web, event)
			require.Equal(t, 503, late.Status)
			require.Equal(t, "1", late.Header.Get("Retry-After"))
			require.Equal(t, 5*time.Second, time.Since(began))
			time.AfterFunc(time.Second, func() { n.Write(t, theme) })
			reached := apitest.EvaluateBulk(t, web, event)
			require.Equal(t, 200, reached.Status)
			require.EqualValues(t, 43, apitest.JSONField(t, reached.Body, "metadata", "hoist.revision"))
			require.Equal(t, 6*time.Second, time.Since(began))
			ignoredQueries := []string{
				"?flagConfigEtag=%22X.99%22", "?flagConfigEtag=nonsense", "?flagConfigEtag=%", "?flagConfigLastModified=1",
			}
			for _, ignored := range ignoredQueries {
				require.Equal(t, 200, apitest.EvaluateBulk(t, web, ignored).Status, ignored)
			}
			require.Equal(t, 6*time.Second, time.Since(began))
			both := apitest.EvaluateBulk(t, web, event, "If-None-Match", reached.Header.Get("ETag"))
			require.Equal(t, 304, both.Status)
		})
	})
	t.Run("shutdown ends streams in order", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			web, _, stop := apitest.StartInMemoryServer(t, apitest.NewGoldenNode(t))
			s := apitest.OpenEventStream(t, web, apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))).ReadPreamble()
			stopped := make(chan struct{})
			go func() { stop(); close(stopped) }()
			require.Nil(t, s.ReadBlock())
			require.NoError(t, s.In.Err())
			s.Close()
			<-stopped
		})
	})
}

// An EventSource keeps one URL while the page is open, and OpenFeature's web provider treats every end of the stream as an error.
func TestOFREPEvents_StreamLastsAsLongAsToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n, apitest.WithAuth)
		defer stop()
		uri := apitest.StreamURI(t,
			apitest.EvaluateBulk(t, web, "", apitest.BearerHeader(n.CreateExpiringToken(t, "cli", apitest.ClientGrant(), 72*time.Hour))...))
		s := apitest.OpenEventStream(t, web, uri).ReadPreamble()
		defer s.Close()
		for range 24 * 60 * 4 {
			require.Equal(t, []string{":"}, s.ReadBlock())
		}
		apitest.OpenEventStream(t, web, uri).ReadPreamble().Close() // reconnect after a broken connection
		require.InDelta(t, 48, s.WaitForEnd().Hours(), 0.1, "the token has expired")
		rejected := apitest.OpenEventStream(t, web, uri)
		defer rejected.Close()
		require.Equal(t, 401, rejected.Res.StatusCode)
	})
}

// A restore starts a new epoch, while open browser tabs still have stream URLs from the previous one.
func TestOFREPEvents_ReconnectsAfterRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before, restored := apitest.NewGoldenNode(t), apitest.NewNodeWithEpoch(t, "another-epoch")
		web, _, stop := apitest.StartInMemoryServer(t, before, apitest.WithAuth)
		uri := apitest.StreamURI(t,
			apitest.EvaluateBulk(t, web, "", apitest.BearerHeader(before.CreateToken(t, "cli", apitest.ClientGrant()))...))
		stop()
		restored.CreateToken(t, "cli", apitest.ClientGrant())
		restored.PutFlagJSON(
			t,
			`{"key":"banner","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":"on"}}`,
		)
		web, _, stop = apitest.StartInMemoryServer(t, restored, apitest.WithAuth)
		defer stop()
		s := apitest.OpenEventStream(t, web, uri, "Last-Event-ID", apitest.Epoch+".42").ReadPreamble()
		defer s.Close()
		require.Contains(t, s.ReadEventPosition(), "another-epoch.")
	})
}

// Any status other than 200 closes an EventSource permanently. To defer a client, the server sends a retry interval and ends the stream.
func TestOFREPEvents_DefersClientWithRetryInterval(t *testing.T) {
	for name, c := range map[string]struct {
		edit func(*transport.Config)
		node func(*testing.T) *apitest.Node
	}{
		"no room": {func(cfg *transport.Config) { cfg.MaxStreams = 1 }, func(t *testing.T) *apitest.Node {
			return apitest.NewGoldenNode(t)
		}},
		"no state yet":    {func(*transport.Config) {}, func(*testing.T) *apitest.Node { return &apitest.Node{Store: fsm.NewStore()} }},
		"no tokens known": {apitest.WithAuth, func(*testing.T) *apitest.Node { return &apitest.Node{Store: fsm.NewStore()} }},
		"behind its cluster": {func(cfg *transport.Config) {
			late := &apitest.CatchingUpNode{Node: cfg.Node.(*apitest.Node), Ended: make(chan error, 1)}
			late.Lagging.Store(true)
			late.Ended <- errors.New("not yet")
			cfg.Node = late
		}, func(t *testing.T) *apitest.Node { return apitest.NewGoldenNode(t) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				known, _, leave := apitest.StartInMemoryServer(t, apitest.NewGoldenNode(t))
				uri := apitest.StreamURI(t, apitest.EvaluateBulk(t, known, ""))
				leave()
				web, _, stop := apitest.StartInMemoryServer(t, c.node(t), c.edit)
				defer stop()
				if name == "no room" {
					first := apitest.OpenEventStream(t, web, uri).ReadPreamble()
					defer first.Close()
				}
				s := apitest.OpenEventStream(t, web, uri, "Origin", "http://localhost:3000")
				defer s.Close()
				require.True(t, s.AskedToRetry())
				require.Equal(t, "http://localhost:3000", s.Res.Header.Get("Access-Control-Allow-Origin"),
					"a browser gives up on what a page may not read")
				require.Zero(t, s.WaitForEnd())
			})
		})
	}
}

// A browser that stays connected to a partitioned server would never receive a kill.
func TestOFREPEvents_StaleServerEndsStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		uri := apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))
		s := apitest.OpenEventStream(t, web, uri).ReadPreamble()
		defer s.Close()
		require.True(t, s.Res.Close, "a TCP load balancer chooses another server only for a new connection")
		n.SetAge(5 * time.Second) // an election does not end streams
		require.Equal(t, []string{":"}, s.ReadBlock())
		n.SetAge(6 * time.Second)
		require.LessOrEqual(t, s.WaitForEnd(), 2*time.Second)
		require.Equal(t, 200, apitest.EvaluateBulk(t, web, "").Status)
		again := apitest.OpenEventStream(t, web, uri).ReadPreamble()
		defer again.Close()
		require.Equal(t, 2*time.Second, again.WaitForEnd(), "a load balancer may choose a current server the next time")

		recovered := apitest.OpenEventStream(t, web, uri).ReadPreamble()
		defer recovered.Close()
		n.SetAge(0)
		for range 100 {
			require.Equal(t, []string{":"}, recovered.ReadBlock())
		}
	})
}

func TestOFREPEvents_UsesPublicPrefix(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t), func(cfg *transport.Config) { cfg.PublicPrefix = "/flags" })
	bulk := apitest.Post(t, web.URL+"/ofrep/v1/evaluate/flags", `{}`)
	first := apitest.JSONField(t, bulk.Body, "eventStreams").([]any)[0].(map[string]any)
	require.True(t, strings.HasPrefix(first["endpoint"].(map[string]any)["requestUri"].(string), "/flags/ofrep/v1/stream?st="))
}

// Proxies close a connection after one minute of silence, and clients after two.
func TestOFREPEvents_HiddenChangesDoNotSuppressHeartbeats(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		s := apitest.OpenEventStream(t, web, apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))).ReadPreamble()
		defer s.Close()
		var others sync.WaitGroup
		defer others.Wait()
		others.Go(func() {
			for i := range 10 {
				time.Sleep(10 * time.Second)
				n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "hidden", Enabled: i%2 == 0}) // an archived flag
			}
		})
		for range 5 {
			began := time.Now()
			require.Equal(t, []string{":"}, s.ReadBlock())
			require.LessOrEqual(t, time.Since(began), 15*time.Second)
		}
	})
}

func TestOFREPEvents_RepeatsOrdinaryChangesOnlyWithRateLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		limited := apitest.ServerGrant()
		limited.Rate = 10
		tokens := []string{n.CreateToken(t, "free", apitest.ServerGrant()), n.CreateToken(t, "limited", limited)}
		web, _, stop := apitest.StartInMemoryServer(t, n, apitest.WithAuth)
		defer stop()
		// eventTimes changes a flag, and returns the seconds after which a new stream gets its events.
		eventTimes := func(token string, connected bool) (seconds []float64) {
			n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme"})
			uri := apitest.StreamURI(t, apitest.EvaluateBulk(t, web, "", apitest.BearerHeader(token)...))
			change := fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme", Enabled: true}
			if !connected {
				n.Write(t, change)
			}
			s := apitest.OpenEventStream(t, web, uri).ReadPreamble()
			defer s.Close()
			if connected {
				synctest.Wait()
				n.Write(t, change)
			}
			for began := time.Now(); time.Since(began) < 5*time.Minute; {
				if s.ReadBlock()[0] != ":" {
					seconds = append(seconds, time.Since(began).Seconds())
				}
			}
			return seconds
		}
		require.Equal(t, []float64{0}, eventTimes(tokens[0], true))
		connected, reconnected := eventTimes(tokens[1], true), eventTimes(tokens[1], false)
		require.NotEqual(t, connected, reconnected, "each stream has its own moments")
		for _, at := range [][]float64{connected, reconnected} {
			require.Len(t, at, 4)
			require.IsNonDecreasing(t, []float64{at[0], 0, 1, at[1], 5, at[2], 20, at[3], 80})
		}
	})
}

// clusterWithCutOffServer is a cluster in which another server does not respond for some time.
type clusterWithCutOffServer struct {
	peers.Local
	until time.Time
}

func (c *clusterWithCutOffServer) FailingServers() map[string]string {
	if time.Now().After(c.until) {
		return nil
	}
	return map[string]string{"n2": "does not respond"}
}

func TestOFREPEvents_RepeatsAChangeWhileAnotherServerIsCutOff(t *testing.T) {
	for cutOffFor, repeats := range map[time.Duration]int{0: 0, 5 * time.Second: 2, time.Hour: 10} {
		synctest.Test(t, func(t *testing.T) {
			n, cluster := apitest.NewGoldenNode(t), &clusterWithCutOffServer{until: time.Now().Add(cutOffFor)}
			web, _, stop := apitest.StartInMemoryServer(t, n, func(cfg *transport.Config) { cfg.Peers = cluster })
			defer stop()
			s := apitest.OpenEventStream(t, web, apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))).ReadPreamble()
			defer s.Close()
			n.PutFlagJSON(t, apitest.BoolFlagServing("added", "on"))
			event := s.ReadBlock()
			for range repeats {
				require.Equal(t, event, s.ReadBlock())
			}
			require.Equal(t, []string{":"}, s.ReadBlock())
		})
	}
}

func TestOFREPEvents_RepeatsKillsAndDisables(t *testing.T) {
	for _, command := range []fsm.Command{
		fsm.Kill{Scope: apitest.DevScope, Key: "theme"}, fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := apitest.NewGoldenNode(t)
			web, _, stop := apitest.StartInMemoryServer(t, n)
			defer stop()
			var lastID string
			countEvents := func(s *apitest.EventStream) (events int) {
				defer s.Close()
				for began := time.Now(); time.Since(began) < 2*time.Minute; {
					if id, ok := strings.CutPrefix(s.ReadBlock()[0], "id: "); ok {
						lastID, events = id, events+1
					}
				}
				return events
			}
			uri := apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))
			open := func(headers ...string) *apitest.EventStream {
				return apitest.OpenEventStream(t, web, uri, headers...).ReadPreamble()
			}
			s := open()
			synctest.Wait()
			n.Write(t, command)
			s.ReadEventPosition()
			n.PutFlagJSON(t, apitest.BoolFlagServing("added", "on"))
			require.Equal(t, 4, countEvents(s), "a later change does not cancel the repeats")
			require.Equal(t, 4, countEvents(open()), "the page was disconnected")
			require.Equal(t, 3, countEvents(open("Last-Event-ID", lastID)), "its refetch and its stream failed together")

			uri = apitest.StreamURI(t, apitest.EvaluateBulk(t, web, ""))
			require.Zero(t, countEvents(open()), "the page has the kill")
			n.PutFlagJSON(t, apitest.BoolFlagServing("added", "off"))
			require.Equal(t, 1, countEvents(open()))
		})
	}
}
