package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// scopesResult compares one kind of change with and without scopes. Times are medians in milliseconds.
type scopesResult struct {
	Subscribers int     `json:"subscribers"`
	Flags       int     `json:"flags"`
	Scopes      int     `json:"scopes"`
	Change      string  `json:"change"` // "one scope" or "all scopes"
	Write       float64 `json:"writeMs"`
	ScopedWrite float64 `json:"scopedWriteMs"`
	Last        float64 `json:"lastMs"` // until the last subscriber that receives the change has read it
	ScopedLast  float64 `json:"scopedLastMs"`
	CPU         float64 `json:"cpuMs"` // mean CPU time of the server for one change
	ScopedCPU   float64 `json:"scopedCpuMs"`
}

// comparedServer is one side of the comparison. Its subscribers and its writer have scoped tokens if scopes is not 0.
type comparedServer struct {
	server   *processes.Server
	pool     *subscriberPool
	writer   *remote.Node
	scopes   int
	disabled map[string]bool // by flag key
}

// benchScopes compares two servers with the same flags. Their changes alternate, so that both see the same load on the machine.
func benchScopes(ctx context.Context, a *command.App, sizes []int, flags, scopes, rounds int) (err error) {
	content, sharedKey, scopedKey := generateTeamFlags(flags, scopes)
	var sides [2]*comparedServer
	for i, count := range []int{0, scopes} {
		server, stop, startErr := startWithTokens(ctx)
		if startErr != nil {
			return startErr
		}
		defer func() { err = errors.Join(err, stop()) }()
		if sides[i], err = prepareSide(ctx, a, server, content, count); err != nil {
			return err
		}
		defer sides[i].pool.closeAll()
	}
	var all []scopesResult
	for _, size := range sizes {
		a.Notef("%s …", english.Plural(size, "subscriber", ""))
		if err := errors.Join(sides[0].pool.grow(ctx, size), sides[1].pool.grow(ctx, size)); err != nil {
			return err
		}
		for _, key := range []string{scopedKey, sharedKey} {
			result, err := compareSides(ctx, sides, key, key == sharedKey, rounds)
			if err != nil {
				return err
			}
			result.Subscribers, result.Flags, result.Scopes = size, flags, scopes
			all = append(all, result)
		}
	}
	return showScopes(a, all)
}

// generateTeamFlags divides generated flags among teams. shared is a prerequisite in every scope, and own is only in the first team's
// scope.
func generateTeamFlags(flags, teams int) (content fsm.Content, sharedKey, scopedKey string) {
	content = generateFlags(flags)
	sharedKey, scopedKey = content.Flags[0].Key, content.Flags[teams].Key
	for i, f := range content.Flags {
		f.Owner = teamName(i % teams)
		if i > 0 && i < teams {
			f.Prerequisites = []evaluator.Prerequisite{{Flag: sharedKey, Variants: []string{"on"}}}
		}
	}
	return content, sharedKey, scopedKey
}

func teamName(i int) string { return fmt.Sprintf("team-%d", i) }

// startWithTokens starts a single server that requires tokens.
func startWithTokens(ctx context.Context) (server *processes.Server, stop func() error, err error) {
	dir, err := os.MkdirTemp("", "hoist-bench-")
	if err != nil {
		return nil, nil, fmt.Errorf("creating the server's directory: %w", err)
	}
	servers, err := processes.New(dir, 1)
	stop = func() error { return errors.Join(processes.StopAll(servers), os.RemoveAll(dir)) }
	if err == nil {
		servers[0].NeedsTokens = true
		err = servers[0].Start()
	}
	if err == nil {
		_, err = processes.MakeTokens(ctx, servers)
	}
	if err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return servers[0], stop, nil
}

// prepareSide loads the flags, and creates an editor token and a server token for each scope.
func prepareSide(ctx context.Context, a *command.App, server *processes.Server, content fsm.Content, scopes int) (*comparedServer, error) {
	if err := loadContent(ctx, a, server.Node, content); err != nil {
		return nil, err
	}
	create := func(kind, role string, team int) (string, error) {
		r := &hoistv1.CreateTokenRequest{Kind: kind, Role: role, Environments: []string{remote.DefaultEnvironment}}
		if scopes > 0 {
			r.Scope = []string{"owner:" + teamName(team)}
		}
		created, err := server.Node.Tokens.Create(ctx, r)
		return created.GetSecret(), err
	}
	side := &comparedServer{server: server, pool: &subscriberPool{addr: server.HTTP}, scopes: scopes, disabled: map[string]bool{}}
	for team := range max(scopes, 1) {
		token, err := create("srv", "", team)
		if err != nil {
			return nil, err
		}
		side.pool.headers = append(side.pool.headers, bearerLine(token))
	}
	target := server.Node.Target
	var err error
	target.Token, err = create("adm", "editor", 0)
	if err != nil {
		return nil, err
	}
	side.writer, err = remote.Dial(target)
	return side, err
}

// compareSides toggles a flag on both servers in turn.
func compareSides(ctx context.Context, sides [2]*comparedServer, key string, inAllScopes bool, rounds int) (scopesResult, error) {
	var writes, lasts [2][]time.Duration
	out := scopesResult{Change: "one scope"}
	if inAllScopes {
		out.Change = "all scopes"
	}
	before, err := cpuSeconds(ctx, sides)
	if err != nil {
		return scopesResult{}, err
	}
	for turn := range 2 * rounds {
		i := (turn + turn/2) % 2 // each side goes first in every other round
		side := sides[i]
		receives := func(subscriber int) bool { return side.scopes == 0 || inAllScopes || subscriber%side.scopes == 0 }
		side.disabled[key] = !side.disabled[key]
		write, arrived, err := side.pool.deliver(ctx, side.writer, key, !side.disabled[key], receives)
		if err != nil {
			return scopesResult{}, err
		}
		writes[i], lasts[i] = append(writes[i], write), append(lasts[i], slices.Max(arrived))
	}
	out.Write, out.ScopedWrite = timing.QuantilesOf(writes[0]).P50, timing.QuantilesOf(writes[1]).P50
	out.Last, out.ScopedLast = timing.QuantilesOf(lasts[0]).P50, timing.QuantilesOf(lasts[1]).P50
	after, err := cpuSeconds(ctx, sides)
	out.CPU, out.ScopedCPU = (after[0]-before[0])*1000/float64(rounds), (after[1]-before[1])*1000/float64(rounds)
	return out, err
}

// cpuSeconds returns the CPU time that each server has used.
func cpuSeconds(ctx context.Context, sides [2]*comparedServer) (seconds [2]float64, err error) {
	for i, side := range sides {
		usage, err := readUsage(ctx, side.server)
		if err != nil {
			return seconds, err
		}
		seconds[i] = usage.cpu
	}
	return seconds, nil
}

func showScopes(a *command.App, all []scopesResult) error {
	if a.Output != "table" {
		return a.ShowJSON(map[string]any{"results": all})
	}
	compared := func(unscoped, scoped float64) []string {
		return []string{fmt.Sprintf("%.2f", unscoped), fmt.Sprintf("%.2f", scoped), fmt.Sprintf("%.2f", scoped/unscoped)}
	}
	v := output.View{
		Header: []string{"SUBSCRIBERS", "CHANGE", "WRITE P50 MS", "SCOPED WRITE", "WRITE RATIO", "LAST P50 MS", "SCOPED LAST", "LAST RATIO",
			"CPU MS", "SCOPED CPU"},
	}
	for _, m := range all {
		v.Rows = append(v.Rows,
			slices.Concat([]string{fmt.Sprint(m.Subscribers), m.Change}, compared(m.Write, m.ScopedWrite), compared(m.Last, m.ScopedLast),
				[]string{fmt.Sprintf("%.1f", m.CPU), fmt.Sprintf("%.1f", m.ScopedCPU)}))
	}
	return a.Show(v)
}
