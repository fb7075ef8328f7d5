// The measurement of "hoist bench growth" for elections under a CPU quota.

package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// The CPU quota of each server, in microseconds per period.
const quotaMicros, quotaPeriodMicros = 20_000, 100_000

// quotaRun is an apply on one throttled cluster.
type quotaRun struct {
	name      string
	variables []string
	terms     uint64
	took      time.Duration
	err       error
}

// measureQuota applies the flags to two throttled clusters at the same time. The baseline has the LAN timeouts.
func (g *growthBench) measureQuota(ctx context.Context) error {
	if _, err := g.file(g.flags); err != nil { // both runs read it
		return err
	}
	runs := []*quotaRun{{name: "default settings"}, {name: "baseline with --profile lan", variables: []string{"HOIST_SERVER__PROFILE=lan"}}}
	var all sync.WaitGroup
	for _, run := range runs {
		all.Go(func() { run.err = g.applyThrottled(ctx, run) })
	}
	all.Wait()
	for _, run := range runs {
		if run.err != nil {
			return fmt.Errorf("%s: %w", run.name, run.err)
		}
		g.record(float64(run.terms), "elections", "apply %s flags at %.1f cores per server, %s",
			formatThousands(g.flags), float64(quotaMicros)/quotaPeriodMicros, run.name)
		g.record(run.took.Seconds(), "s", "duration of that apply")
	}
	return nil
}

func (g *growthBench) applyThrottled(ctx context.Context, run *quotaRun) (err error) {
	dir, err := os.MkdirTemp(g.dir, "quota-")
	if err != nil {
		return err
	}
	servers, err := processes.New(dir, processes.ClusterSize)
	if err != nil {
		return err
	}
	for _, s := range servers {
		s.Cgroup, err = createCgroup("hoist-bench-" + filepath.Base(dir) + "-" + s.Name)
		if err != nil {
			return failure.New("run this row as root on Linux", "cannot create a cgroup with a CPU quota: %v", err)
		}
		defer func() { err = errors.Join(err, s.Stop(), os.Remove(s.Cgroup)) }()
		s.Variables = run.variables
		if err := s.Start(); err != nil {
			return err
		}
	}
	if err := remote.AwaitLeader(ctx, servers[0].Node); err != nil {
		return err
	}
	before, err := awaitStableTerm(ctx, servers)
	if err != nil {
		return err
	}
	run.took, err = g.apply(ctx, servers[0], largeEnvironment, g.flags)
	if err != nil {
		return err
	}
	after, err := awaitStableTerm(ctx, servers)
	run.terms = after - before
	return err
}

// awaitStableTerm waits until all servers are current, and returns their highest Raft term.
func awaitStableTerm(ctx context.Context, servers []*processes.Server) (term uint64, err error) {
	if err := processes.AwaitCurrent(ctx, servers); err != nil {
		return 0, err
	}
	for _, s := range servers {
		status, err := s.Node.Cluster.Status(ctx, &hoistv1.ClusterStatusRequest{})
		if err != nil {
			return 0, err
		}
		term = max(term, status.GetTerm())
	}
	return term, nil
}

// createCgroup creates a cgroup with the quota, and returns its directory.
func createCgroup(name string) (string, error) {
	parent, files := "/sys/fs/cgroup", map[string]string{"cpu.max": fmt.Sprint(quotaMicros, quotaPeriodMicros)}
	if _, err := os.Stat("/sys/fs/cgroup/cpu/cpu.cfs_quota_us"); err == nil { // cgroup v1
		parent, files = "/sys/fs/cgroup/cpu", map[string]string{
			"cpu.cfs_quota_us":  fmt.Sprint(quotaMicros),
			"cpu.cfs_period_us": fmt.Sprint(quotaPeriodMicros),
		}
	} else if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err != nil {
		return "", err
	}
	dir := filepath.Join(parent, name)
	if err := os.Mkdir(dir, 0o750); err != nil {
		return "", err
	}
	for file, value := range files {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(value), 0o600); err != nil {
			return "", errors.Join(err, os.Remove(dir))
		}
	}
	return dir, nil
}
