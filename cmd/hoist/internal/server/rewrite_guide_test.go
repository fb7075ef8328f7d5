package server

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	hoist "github.com/hoistflags/hoist/transport/client"
)

type shoppingCart struct{ revealsBug bool }

func oldPrice(shoppingCart) int { return 100 }

func newPrice(cart shoppingCart) int {
	if cart.revealsBug {
		return 99
	}
	return 100
}

// priceAsInGuide has the code of docs/guides/rewrites.md.
func priceAsInGuide(ctx context.Context, flags *hoist.Client, user *evaluator.Context, cart shoppingCart) int {
	if flags.WithContext(ctx).Bool("new-pricing", false, user) {
		return newPrice(cart)
	}
	price := oldPrice(cart)
	if flags.WithContext(ctx).Bool("compare-pricing", false, user) && newPrice(cart) != price {
		hoist.FailRequest(ctx)
	}
	return price
}

// servePrices serves 50 requests a second until the rollout ends, or for an hour. 0.5 % of them fail for unrelated reasons.
func (c *canary) servePrices(sdk *hoist.Client, differences float64) {
	for end := time.Now().Add(time.Hour); time.Now().Before(end) && c.rollout().Phase.Live(); time.Sleep(time.Second) {
		c.runJobs(sdk, 50, 0, func(ctx context.Context) {
			user, cart := evaluator.NewContext(fmt.Sprint("user-", c.random.IntN(5000))), shoppingCart{c.random.Float64() < differences}
			require.Equal(c.t, oldPrice(cart), priceAsInGuide(ctx, sdk, user, cart))
			if c.random.Float64() < 0.005 {
				hoist.FailRequest(ctx)
			}
		})
	}
}

func TestRewriteGuide_CompletesOnlyWithEqualResults_Long(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/guides/rewrites.md")
	require.NoError(t, err)
	blocks := map[string]string{} // joined by language
	for _, match := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		blocks[match[1]] += match[2]
	}
	source, err := os.ReadFile("rewrite_guide_test.go")
	require.NoError(t, err)
	require.Contains(t, strings.ReplaceAll(string(source), "\n\t", "\n"), "int {\n"+blocks["go"]+"}")
	arguments := strings.NewReplacer("$ ", "", "hoist ", "", "compare.yaml", writeTempFile(t, "compare.yaml", blocks["yaml"]))

	withCanary(t, func(c *canary) {
		sdk, _ := c.startProcess("shop", false)
		for _, stage := range []struct {
			commands    string
			differences float64
			want        model.Phase
		}{
			{blocks["console"], 0.02, model.PhaseRolledBack},
			{"hoist rollout retry compare-pricing", 0, model.PhaseCompleted},
			{blocks["sh"], 0, model.PhaseCompleted},
		} {
			for line := range strings.Lines(stage.commands) {
				c.mustRun(arguments.Replace(line))
			}
			c.servePrices(sdk, stage.differences)
			require.Equal(c.t, stage.want, c.rollout().Phase, c.status())
		}
		require.True(c.t, sdk.Bool("new-pricing", false, evaluator.NewContext("user-1")))
	})
}
