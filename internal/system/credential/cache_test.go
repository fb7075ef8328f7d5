package credential

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCache_KeepsCredentialUntilItExpires(t *testing.T) {
	for name, outage := range map[string]func(context.Context) error{
		"issuer fails": func(context.Context) error { return errors.New("unavailable") },
		"issuer hangs": func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var cache Cache[string]
				start, calls := time.Now(), make(chan struct{}, 1000)
				get := func() (string, error) {
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					defer cancel()
					return cache.Get(ctx, "", func(ctx context.Context) (Lease[string], error) {
						calls <- struct{}{}
						if age := time.Since(start); age > 0 && age < 65*time.Minute {
							return Lease[string]{}, outage(ctx)
						}
						return Lease[string]{time.Since(start).String(), time.Now().Add(30 * time.Minute), time.Now().Add(time.Hour)}, nil
					})
				}
				for ; time.Since(start) < time.Hour-time.Second; time.Sleep(5 * time.Second) {
					got, err := get()
					require.NoError(t, err)
					require.Equal(t, "0s", got)
					if time.Since(start) < 30*time.Minute {
						require.Len(t, calls, 1)
					}
				}
				require.InDelta(t, 40, len(calls), 25, "failed renewals are retried, but not by every caller")
				time.Sleep(time.Second)
				_, err := get()
				require.Error(t, err, "an expired credential is not used")
				time.Sleep(time.Until(start.Add(70 * time.Minute)))
				got, err := get()
				require.NoError(t, err)
				require.Equal(t, "1h10m0s", got)
			})
		})
	}
}

func TestCache_DoesNotFallBackToDroppedCredential(t *testing.T) {
	issue := func(context.Context) (Lease[int], error) {
		return Lease[int]{Value: 1, Refresh: time.Now().Add(time.Hour)}, nil
	}
	fail := func(context.Context) (Lease[int], error) { return Lease[int]{}, errors.New("unavailable") }
	var cache Cache[int]
	_, err := cache.Get(t.Context(), "old secret", issue)
	require.NoError(t, err)
	cache.Drop()
	_, err = cache.Get(t.Context(), "old secret", fail)
	require.Error(t, err)
	_, err = cache.Get(t.Context(), "old secret", issue)
	require.NoError(t, err)
	_, err = cache.Get(t.Context(), "new secret", fail)
	require.Error(t, err)
}
