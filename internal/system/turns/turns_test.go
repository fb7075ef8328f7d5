package turns_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/system/turns"
)

func TestQueue_Order(t *testing.T) {
	for name, c := range map[string]struct {
		turn time.Duration
		want []int
	}{
		"a server that keeps up serves in order":   {10 * time.Millisecond, []int{0, 1, 2, 3, 4}},
		"a crowded server serves the newest first": {2 * time.Second, []int{0, 1, 4, 3, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				queue, served := new(turns.Queue), make(chan int, len(c.want))
				for caller := range c.want {
					go func() {
						queue.Take()
						time.Sleep(c.turn)
						served <- caller
						queue.Release()
					}()
					synctest.Wait()
				}
				for _, caller := range c.want {
					require.Equal(t, caller, <-served)
				}
			})
		})
	}
}

func TestQueue_GrantsOneTurnAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queue turns.Queue
		for range 2 { // the second round shows that a crowd leaves the queue free
			began, finished := time.Now(), make(chan struct{})
			for range 10 {
				go func() {
					queue.Take()
					time.Sleep(time.Second)
					queue.Release()
					finished <- struct{}{}
				}()
			}
			for range 10 {
				<-finished
			}
			require.Equal(t, 10*time.Second, time.Since(began))
		}
	})
}
