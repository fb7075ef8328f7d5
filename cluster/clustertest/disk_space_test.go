package clustertest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

const almostFullFreeBytes = clustertest.DiskSize / 100 * 3

func TestDiskFull_LeaderTransfersLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		c.WaitQuiet()
		time.Sleep(5 * time.Second)
		require.NotZero(t, leader.Disk.Ballast(), "made while there is space")
		leader.Disk.SetFree(almostFullFreeBytes)
		start := time.Now()
		c.Wait("another leader", 3*time.Second, func() bool { l := c.Leader(); return l != nil && l != leader })
		_, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "a"))
		require.NoError(t, err, "through the full node too: the leader has space")
		require.Less(t, time.Since(start), 3*time.Second)
		time.Sleep(20 * time.Second)
		require.NotEqual(t, leader, c.Leader(), "nor does it lead again")
		require.Empty(t, leader.Node().Fatal())

		leader.Disk.SetFree(clustertest.DiskSize / 2)
		time.Sleep(3 * time.Second)
		require.NoError(t, c.Leader().Node().Transfer(contextWithTimeout(t, 10*time.Second), leader.Name))
		c.Wait("it leads again", 5*time.Second, func() bool { return c.Leader() == leader })
		_, err = leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "b"))
		require.NoError(t, err)
	})
}

func TestDiskFull_CompactsLog(t *testing.T) {
	for name, free := range map[string]uint64{"it sees that": almostFullFreeBytes, "a write finds no space": 0} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{Logger: testLogger(), SnapshotThreshold: 10_000, TrailingLogs: 10_000})
				leader := c.WaitLeader()
				write := func(key string) {
					_, err := leader.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, key))
					require.NoError(t, err)
				}
				for i := range 600 {
					write(fmt.Sprint("k", i))
				}
				c.WaitQuiet()
				length := func(m *clustertest.Member) uint64 {
					entries, err := m.Disk.Length()
					require.NoError(t, err)
					return entries
				}
				full, spared := otherMembers(c, leader)[0], otherMembers(c, leader)[1]
				require.Greater(t, length(full), uint64(600))
				time.Sleep(100 * time.Millisecond) // between two disk checks
				full.Disk.SetFree(free)
				write("more")
				c.Wait("a shorter log", 10*time.Second, func() bool { return length(full) < 300 })
				require.Greater(t, length(spared), uint64(600), "only there")
				c.WaitQuiet()
			})
		})
	}
}

func TestDiskFull_RejectsWritesWhenAllVotersAreFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		c.WaitLeader()
		c.WaitQuiet()
		for _, m := range c.Members() {
			m.Disk.SetFree(almostFullFreeBytes)
		}
		time.Sleep(5 * time.Second)
		before := c.WaitLeader().State()
		for _, m := range c.Members() {
			_, err := m.Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "a"))
			require.Equal(t, model.KindReadOnlyDisk, errorKind(err), "%v", err)
			require.ErrorContains(t, err, "evaluations keep working")
		}
		require.Equal(t, before.DomainHash(), c.Leader().State().DomainHash())
		for _, m := range c.Members() {
			m.Disk.SetFree(clustertest.DiskSize / 2)
		}
		time.Sleep(3 * time.Second)
		_, err := c.Member(0).Node().Propose(contextWithTimeout(t, 10*time.Second), putFlagProposal(t, "a"))
		require.NoError(t, err, "no restart is needed")
	})
}

func TestDiskFull_AdmitsWritesByPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		c.WaitLeader()
		c.WaitQuiet()
		propose := func(m *clustertest.Member, p *fsm.Proposal) error {
			_, err := m.Node().Propose(contextWithTimeout(t, 10*time.Second), p)
			return err
		}
		setFree := func(free uint64) {
			for _, m := range c.Members() {
				m.Disk.SetFree(free)
			}
			time.Sleep(5 * time.Second)
		}
		for i := range c.Members() {
			require.NoError(t, propose(c.Member(0), putFlagProposal(t, fmt.Sprint("f", i))))
		}
		supporting := func() *fsm.Proposal {
			p := newProposal(t, fsm.Measured{})
			p.Actor = model.Actor{Kind: model.ActorSystem, ID: "test"}
			return p
		}

		setFree(almostFullFreeBytes)
		require.NotEqual(t, model.KindReadOnlyDisk, errorKind(propose(c.Member(0), supporting())), "more than half of the reserve is left")

		setFree(clustertest.DiskSize / 1000)
		for i, m := range c.Members() {
			key := fmt.Sprint("f", i)
			require.Equal(t, model.KindReadOnlyDisk, errorKind(propose(m, supporting())))
			require.NoError(t, propose(m, newProposal(t, fsm.Kill{Scope: dev, Key: key})))
			env, _ := m.State().Environment(dev.Tenant, dev.Environment)
			require.True(t, model.Killed(env.Overrides(key)))
			err := propose(m, newProposal(t, fsm.Unkill{Scope: dev, Key: key}))
			require.Equal(t, model.KindReadOnlyDisk, errorKind(err))
			require.ErrorContains(t, err, "kills, disables, aborts, reductions of exposure, stops of scheduled work and evaluations keep")
		}

		setFree(almostFullFreeBytes)
		require.NotEqual(t, model.KindReadOnlyDisk, errorKind(propose(c.Member(0), supporting())))
	})
}

func TestDiskFull_FullestVoterStopsLeading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		c.WaitLeader()
		c.WaitQuiet()
		for _, m := range c.Members() {
			m.Disk.SetFree(almostFullFreeBytes)
		}
		time.Sleep(5 * time.Second)
		leader := c.WaitLeader()
		leader.Disk.SetFree(almostFullFreeBytes / 3 * 2)
		time.Sleep(10 * time.Second)
		require.Equal(t, leader, c.Leader(), "a small difference is no reason")

		leader.Disk.SetFree(clustertest.DiskSize / 1000)
		c.Wait("another leader", 3*time.Second, func() bool { l := c.Leader(); return l != nil && l != leader })
		successor := c.Leader()
		time.Sleep(20 * time.Second)
		require.Equal(t, successor, c.Leader())
	})
}

// With the ballast used up, not even a vote can be written. No node exits, and the cluster recovers when space is freed.
func TestDiskFull_WaitsForSpaceToWriteVote(t *testing.T) {
	for name, victims := range map[string]int{"one node": 1, "all nodes": 3} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
				leader := c.WaitLeader()
				c.WaitQuiet()
				full := append([]*clustertest.Member{leader}, otherMembers(c, leader)...)[:victims]
				time.Sleep(5 * time.Second)
				stop := make(chan struct{})
				go func() {
					for {
						select {
						case <-stop:
							return
						case <-time.After(10 * time.Millisecond): // another process consumes any space that is freed
							for _, m := range full {
								m.Disk.SetFree(0)
							}
						}
					}
				}()
				for i := range 3 { // deleting the ballast frees space briefly
					_, _ = full[0].Node().Propose(contextWithTimeout(t, 5*time.Second), putFlagProposal(t, fmt.Sprint("first", i)))
					time.Sleep(time.Second)
				}
				for i := range 5 {
					_, err := otherMembers(c, leader)[i%2].Node().Propose(contextWithTimeout(t, 5*time.Second),
						putFlagProposal(t, fmt.Sprint("k", i)))
					if victims == 1 {
						require.NoError(t, err, "the others have space")
					} else {
						require.Error(t, err)
					}
				}
				for range 3 { // force elections, so that votes must be written after the last ballast is gone
					if leads := c.Leader(); leads != nil {
						c.Isolate(leads)
					}
					time.Sleep(5 * time.Second)
					c.Network.Heal()
					time.Sleep(5 * time.Second)
				}
				close(stop)
				time.Sleep(time.Second)
				if victims == 1 {
					require.Zero(t, leader.Disk.Ballast(), "it was given up")
				}
				for _, m := range full {
					require.Empty(t, m.Node().Fatal(), "a full disk ends no process")
					m.Disk.SetFree(clustertest.DiskSize / 2)
				}
				c.Wait("writes continue", 10*time.Second, func() bool {
					_, err := full[0].Node().Propose(contextWithTimeout(t, 5*time.Second), putFlagProposal(t, "again"))
					return err == nil
				})
				c.WaitQuiet()
				time.Sleep(3 * time.Second)
				for _, m := range full {
					require.NotZero(t, m.Disk.Ballast(), "there is ballast again")
				}
			})
		})
	}
}
