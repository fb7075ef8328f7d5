package demo

import (
	"context"
	"os"
	"os/exec"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/internal/system/launcher"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// flipper toggles a flag by running the hoist CLI in a separate process, as an operator would. The last successful toggle must be visible
// on every server at the end.
type flipper struct {
	children []*processes.Server

	acknowledged, unknown int
	enabled               bool // state set by the last acknowledged toggle
	certain               bool // no later toggle has an unknown outcome, so the flag's state is known
}

const flippedFlag = "gift-cards"

func (f *flipper) run(ctx context.Context, pause func() time.Duration) {
	f.certain = true
	for turn := 0; timing.SleepUntil(ctx, time.Now().Add(pause())); turn++ {
		f.flip(context.WithoutCancel(ctx), turn, !f.enabled)
	}
}

// flip tries each server in turn until the command succeeds.
func (f *flipper) flip(ctx context.Context, turn int, enable bool) {
	verb := "disable"
	if enable {
		verb = "enable"
	}
	self, err := os.Executable()
	if err != nil {
		return // nothing was sent
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	for attempt := 0; ctx.Err() == nil; attempt++ {
		c := f.children[(turn+attempt)%len(f.children)]
		command := exec.CommandContext(ctx, self, "flag", verb, flippedFlag, "--addr", c.HTTP, "--tenant", c.Node.Tenant)
		command.Env = append(launcher.Environment(), "HOIST_TOKEN="+c.Node.Token)
		if command.Run() == nil {
			f.acknowledged++
			f.enabled, f.certain = enable, true
			return
		}
		f.certain = false // the write may still have been applied
		timing.SleepUntil(ctx, time.Now().Add(20*time.Millisecond))
	}
	f.unknown++
}

// lost returns 1 if any server lacks the last acknowledged toggle, and 0 otherwise.
func (f *flipper) lost(ctx context.Context) (int, error) {
	if f.acknowledged == 0 || !f.certain {
		return 0, nil
	}
	for _, c := range f.children {
		got, err := c.Node.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: remote.DefaultEnvironment, Key: flippedFlag})
		if err != nil {
			return 0, err
		}
		if got.GetState().GetFlag().GetEnabled() != f.enabled {
			return 1, nil
		}
	}
	return 0, nil
}
