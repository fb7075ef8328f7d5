package usage_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/sealed"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/nodetest"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

// The store is compared with a list of all evaluations, at random times over more than its retention.
func TestStore_MatchesModelAcrossHoursAndDays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type evaluation struct {
			at                   time.Time
			application, variant string
			n                    uint64
		}
		var all []evaluation
		c, random := newClusterWithCheckoutAndSearch(t), rand.New(rand.NewPCG(1, 2))
		c.addServer("a", "")
		c.addServer("b", "")
		c.PutFlagJSON(t, nodetest.BoolFlagServing("fresh", "on"))
		for end := time.Now().Add(34 * day); time.Now().Before(end); {
			time.Sleep(time.Duration(1+random.IntN([]int{90, 3600, 12 * 3600}[random.IntN(3)])) * time.Second)
			e := evaluation{
				time.Now(), fmt.Sprint("app-", random.IntN(3)), []string{"on", "off", ""}[random.IntN(3)], 1 + random.Uint64N(1000),
			}
			all = append(all, e)
			s := c.servers[random.IntN(2)]
			s.reportUsage(applicationEvaluationCount(e.application, "fresh", e.variant, e.n),
				applicationEvaluationCount("noise", "search", "on", 1))
			if random.IntN(3) > 0 {
				s.runMaintenance()
			}
			q := [][2]time.Duration{
				{10 * time.Minute, time.Minute},
				{day, time.Minute},
				{day, time.Hour},
				{day, day},
				{26 * time.Hour, time.Hour},
				{7 * day, 6 * time.Hour},
				{30 * day, time.Hour},
				{30 * day, day},
			}[random.IntN(8)]
			since, want, total := time.Now().Add(-q[0]).Truncate(q[1]), map[string]uint64{}, uint64(0)
			atLeast, atMost := map[string]uint64{}, map[string]uint64{}
			for _, e := range all {
				if !e.at.Before(since) {
					want[fmt.Sprint(e.at.Truncate(q[1]).Unix(), " ", e.variant)] += e.n
					atLeast[e.application] += e.n
					total += e.n
				}
				if !e.at.Before(since.Truncate(day)) {
					atMost[e.application] += e.n
				}
			}
			response, got := c.servers[0].usageByWindowAndStep("fresh", q[0], q[1]), map[string]uint64{}
			for _, interval := range response.GetIntervals() {
				for variant, n := range interval.GetVariants() {
					got[fmt.Sprint(interval.GetStart().GetSeconds(), " ", variant)] = n
				}
			}
			require.Equal(t, want, got, "window %v, step %v at %v", q[0], q[1], time.Now())
			require.Equal(t, total, response.GetFlag().GetEvaluations())
			require.Equal(t, e.at.Unix(), response.GetFlag().GetLastUsed().GetSeconds())
			require.Empty(t, coverageGaps(t, response.GetCoverage()))
			if q[1] == time.Hour && q[0] > day || q[1] == time.Minute { // List rounds the window in the same way
				listed := c.servers[1].listUsage(usage.Query{Window: q[0], Flags: true}).GetFlags()[1]
				require.Equal(t, response.GetFlag().GetVariants(), listed.GetVariants())
				require.Equal(t, e.at.Unix(), listed.GetLastUsed().GetSeconds())
			}
			applications := evaluationsByApplication(response.GetFlag().GetApplications())
			require.Len(t, applications, len(atLeast))
			for name, n := range applications {
				require.True(t, atLeast[name] <= n && n <= atMost[name],
					"%s: %d is not between %d and %d", name, n, atLeast[name], atMost[name])
			}
		}
	})
}

func TestStore_ExpiresFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newClusterWithCheckoutAndSearch(t, "a").servers[0]
		names := func(after time.Duration) (all []string) {
			time.Sleep(after)
			s.runMaintenance()
			for _, path := range s.pathsOfCountFiles() {
				all = append(all, filepath.Base(path))
			}
			return all
		}
		s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", 1))
		require.Equal(t, []string{"hour-2000-01-01T00"}, names(0))
		require.NoError(t, os.WriteFile(s.pathsOfCountFiles()[0]+".123", []byte("left by a crash"), 0o600))
		require.Equal(t, []string{"day-2000-01-01", "hour-2000-01-01T00"}, names(day+10*time.Minute))
		require.Equal(t, []string{"day-2000-01-01"}, names(29*day))
		require.EqualValues(t, 1, s.usageByWindowAndStep("checkout", 30*day, day).GetFlag().GetEvaluations())
		require.Empty(t, names(day))
	})
}

func TestStore_RollingRestartLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithCheckoutAndSearch(t, "a", "b", "c")
		flag, _, _ := c.devEnvironment().Snapshot().Flag("checkout")
		for i, s := range c.servers {
			s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", 10))
			s.Meter(nodetest.DevScope).Evaluated(usage.Application{Name: "web"}, flag, "off", nil)
			s.Close()
			require.Error(t, s.acceptBatch(batchWithSessionAndSequence("late", 1, applicationEvaluationCount("shop", "checkout", "on", 1))),
				"a closed store would lose the batch")
			s.setPartitioned(true)
			require.Equal(t, []string{"unreachable " + s.name},
				coverageGaps(t, c.servers[(i+1)%3].usageByWindowAndStep("checkout", day, time.Hour).GetCoverage()))
			time.Sleep(20 * time.Second)
			s.openStore()
			s.setPartitioned(false)
			s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", 100)) // joins the stored counts of the same hour
		}
		for _, s := range c.servers {
			got := s.usageByWindowAndStep("checkout", day, time.Hour)
			require.Equal(t, map[string]uint64{"on": 330, "off": 3}, got.GetFlag().GetVariants())
			require.Empty(t, coverageGaps(t, got.GetCoverage()))
		}
	})
}

func TestStore_PartitionMakesBothSidesPartial(t *testing.T) {
	c := newClusterWithCheckoutAndSearch(t, "a", "b", "c")
	for i, s := range c.servers {
		s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", 1<<i))
	}
	c.servers[2].setPartitioned(true)
	majority := c.servers[0].usageByWindowAndStep("checkout", day, time.Hour)
	minority := c.servers[2].usageByWindowAndStep("checkout", day, time.Hour)
	require.EqualValues(t, 3, majority.GetFlag().GetEvaluations())
	require.Equal(t, []string{"unreachable c"}, coverageGaps(t, majority.GetCoverage()))
	require.EqualValues(t, 4, minority.GetFlag().GetEvaluations())
	require.Equal(t, []string{"unreachable a", "unreachable b"}, coverageGaps(t, minority.GetCoverage()))
	c.servers[2].setPartitioned(false)
	require.EqualValues(t, 7, c.servers[2].evaluationsInLastDay("checkout"))
}

func TestStore_CrashLosesTheLastMinuteAndReportsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newClusterWithCheckoutAndSearch(t, "a").servers[0]
		ctx, crash := context.WithCancel(t.Context())
		go s.Run(ctx)
		s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", 5))
		time.Sleep(61 * time.Second)
		s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", 70))
		crash()
		synctest.Wait()
		s.openStore()
		s.Close() // a clean restart does not erase the loss
		s.openStore()
		got := s.usageByWindowAndStep("checkout", time.Hour, time.Minute)
		require.EqualValues(t, 5, got.GetFlag().GetEvaluations())
		require.Equal(t, []string{"lost a"}, coverageGaps(t, got.GetCoverage()))
		require.Contains(t, got.GetCoverage().GetGaps()[0].GetMessage(), "between 2000-01-01T00:01:00Z and 2000-01-01T00:01:01Z")
		time.Sleep(62 * time.Minute)
		require.Empty(t, coverageGaps(t, s.usageByWindowAndStep("checkout", time.Hour, time.Minute).GetCoverage()),
			"the loss precedes the window")
	})
}

func TestStore_ReportsDamagedFiles(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"flipped bit": func(data []byte) []byte { data[len(data)/3] ^= 1; return data },
		"truncated":   func(data []byte) []byte { return data[:len(data)/2] },
		"empty":       func([]byte) []byte { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newClusterWithCheckoutAndSearch(t, "a").servers[0]
				for _, n := range []uint64{1, 20, 300} {
					time.Sleep(time.Hour)
					s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", n))
				}
				s.Close()
				for _, path := range s.pathsOfCountFiles()[1:] { // a past hour and the current one
					data, err := os.ReadFile(path)
					require.NoError(t, err)
					require.NoError(t, os.WriteFile(path, damage(data), 0o600))
				}
				s.openStore()
				s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", 4000))
				for range 2 { // from the hour files, then from the day file
					got := s.usageByWindowAndStep("checkout", 7*day, time.Hour)
					require.EqualValues(t, 4001, got.GetFlag().GetEvaluations())
					require.Equal(t, []string{"lost a", "lost a"}, coverageGaps(t, got.GetCoverage()))
					time.Sleep(2 * day)
					s.runMaintenance()
				}
			})
		})
	}
}

func TestStore_KeepsCountsWhileItCannotWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithCheckoutAndSearch(t)
		obstacle := filepath.Join(t.TempDir(), "usage")
		require.NoError(t, os.WriteFile(obstacle, nil, 0o600))
		s := c.addServer("a", obstacle)
		for range 4 {
			s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", 1))
			time.Sleep(time.Hour)
			require.Error(t, s.Maintain(t.Context()))
		}
		require.True(t, s.usageByWindowAndStep("checkout", day, time.Hour).GetCoverage().GetPartial())
		require.NoError(t, os.Remove(obstacle))
		s.runMaintenance()
		got := s.usageByWindowAndStep("checkout", day, time.Hour)
		require.EqualValues(t, 3, got.GetFlag().GetEvaluations(), "memory holds three hours")
		require.Contains(t, coverageGaps(t, got.GetCoverage()), "lost a")
	})
}

func TestStore_LateStartIsPartialOnlyForOlderFlags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithCheckoutAndSearch(t, "a")
		time.Sleep(time.Hour)
		upgraded := c.addServer("b", t.TempDir())
		time.Sleep(time.Second)
		c.PutFlagJSON(t, nodetest.BoolFlagServing("checkout", "off")) // an edit does not make it new
		c.PutFlagJSON(t, nodetest.BoolFlagServing("fresh", "on"))
		require.Equal(t, []string{"started b"}, coverageGaps(t, upgraded.usageByWindowAndStep("checkout", day, time.Hour).GetCoverage()))
		require.Equal(t, []string{"started b"},
			coverageGaps(t, upgraded.listUsage(usage.Query{Window: day, Attributes: true}).GetCoverage()))
		require.Empty(t, coverageGaps(t, upgraded.usageByWindowAndStep("fresh", day, time.Hour).GetCoverage()))

		time.Sleep(2 * day)
		require.Empty(t, coverageGaps(t, upgraded.usageByWindowAndStep("checkout", day, time.Hour).GetCoverage()))
		upgraded.Close()
		require.NoError(t, os.WriteFile(filepath.Join(upgraded.dir, "status"), []byte("damaged"), 0o600))
		upgraded.openStore()
		require.Equal(t, []string{"started b"}, coverageGaps(t, upgraded.usageByWindowAndStep("fresh", day, time.Hour).GetCoverage()))
	})
}

func TestStore_FreesDeletedFlags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWithCheckoutAndSearch(t, "a")
		s := c.servers[0]
		stored := func() (all string) {
			s.runMaintenance()
			for _, path := range s.pathsOfCountFiles() {
				data, err := os.ReadFile(path)
				require.NoError(t, err)
				all += string(data)
			}
			return all
		}
		for range 3 {
			time.Sleep(day)
			s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", 1), applicationEvaluationCount("shop", "search", "on", 1))
			require.Contains(t, stored(), "checkout")
		}
		c.Write(t, fsm.DeleteFlag{Scope: nodetest.DevScope, Key: "checkout"})
		c.PutFlagJSON(t, nodetest.BoolFlagServing("checkout", "on"))
		require.Nil(t, s.usageByWindowAndStep("checkout", 7*day, day).GetFlag().GetLastUsed(), "a new flag does not inherit counts")
		require.NotContains(t, stored(), "checkout")
		require.EqualValues(t, 3, s.usageByWindowAndStep("search", 7*day, day).GetFlag().GetEvaluations())

		c.PutFlagJSON(t, nodetest.BoolFlagServing("short-lived", "on"))
		s.reportUsage(applicationEvaluationCount("shop", "short-lived", "on", 1))
		c.Write(t, fsm.DeleteFlag{Scope: nodetest.DevScope, Key: "short-lived"})
		require.NotContains(t, stored(), "short-lived")
	})
}

func TestStore_FreesDeletedEnvironmentsButNotWhileReplaying(t *testing.T) {
	c := newClusterWithCheckoutAndSearch(t, "a")
	s, scope, replaying := c.servers[0], model.Scope{Tenant: nodetest.DevScope.Tenant, Environment: "preview"}, c.RestartedCopy(t)
	replaying.Write(t, fsm.DeleteFlag{Scope: nodetest.DevScope, Key: "search"})
	c.SkipToRevision(100)
	c.PutFlagJSON(t, nodetest.BoolFlagServing("later", "on"))
	c.Write(t, fsm.CreateEnvironment{Tenant: scope.Tenant, Environment: scope.Environment})
	s.reportUsage(applicationEvaluationCount("shop", "later", "on", 1))
	require.NoError(t, s.Accept(t.Context(), scope, &hoistv1.UsageBatch{
		Applications: []*hoistv1.ApplicationUsage{applicationEvaluationCount("shop", "typo", "", 1)},
	}))
	s.Close()

	current := c.Node
	for _, c.Node = range []*nodetest.Node{replaying, current} {
		s.openStore()
		s.runMaintenance()
		require.Len(t, s.pathsOfCountFiles(), 2)
	}
	require.EqualValues(t, 1, s.evaluationsInLastDay("later"))
	c.Write(t, fsm.DeleteEnvironment(scope))
	s.runMaintenance()
	require.Len(t, s.pathsOfCountFiles(), 1)
}

func TestStore_MergesLossesOfOneServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newClusterWithCheckoutAndSearch(t, "a").servers[0]
		for range 3 {
			time.Sleep(10 * time.Second)
			s.openStore() // without Close, as after a crash
		}
		coverage := s.usageByWindowAndStep("checkout", time.Hour, time.Minute).GetCoverage()
		require.Equal(t, []string{"lost a"}, coverageGaps(t, coverage))
		require.Contains(t, coverage.GetGaps()[0].GetMessage(),
			"in 3 periods (30s in total) between 2000-01-01T00:00:00Z and 2000-01-01T00:00:30Z")
	})
}

// The check of a deletion runs after the commit, with the environment from before it.
func TestStore_CountsUndrainedEvaluationsOfDeletedFlag(t *testing.T) {
	c := newClusterWithCheckoutAndSearch(t, "a")
	s, before := c.servers[0], c.devEnvironment()
	s.Meter(nodetest.DevScope).Add(usage.Application{Name: "web"}, "checkout", "on", 1)
	c.Write(t, fsm.DeleteFlag{Scope: nodetest.DevScope, Key: "checkout"})
	got := s.List(t.Context(), before, usage.Query{Window: time.Hour, Flags: true, Keys: []string{"checkout"}})
	require.EqualValues(t, 1, got.GetFlags()[0].GetEvaluations())
}

// The checksum of such a file is valid, so reading it again cannot help.
func TestStore_CompactsDayWithUndecodableFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newClusterWithCheckoutAndSearch(t, "a").servers[0]
		s.reportUsage(applicationEvaluationCount("shop", "checkout", "on", 1))
		s.Close()
		require.NoError(t, sealed.Write(s.pathsOfCountFiles()[0], func(w io.Writer) error {
			_, err := io.WriteString(w, "no block")
			return err
		}))
		time.Sleep(3 * day)
		s.openStore()
		s.runMaintenance()
		require.Contains(t, coverageGaps(t, s.usageByWindowAndStep("checkout", 7*day, time.Hour).GetCoverage()), "lost a")
	})
}

func TestOpen_WarnsOnlyAboutDamagedStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, dir := newClusterWithCheckoutAndSearch(t, "a").servers[0], t.TempDir()
		logged := func() string {
			var log strings.Builder
			usage.Open(usage.Config{
				Dir: dir, State: s.cluster.Store.State, Peers: s, Logger: slog.New(slog.NewTextHandler(&log, nil)),
			}).Close()
			return log.String()
		}
		require.Empty(t, logged())
		require.NoError(t, os.WriteFile(filepath.Join(dir, "status"), []byte("damaged"), 0o600))
		require.Contains(t, logged(), "cannot read the usage status")
	})
}
