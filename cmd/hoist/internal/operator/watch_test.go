package operator

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
)

// emptyFlagSetAPI has no FlagSets. It passes each watch to the test, which may end it.
type emptyFlagSetAPI struct {
	dynamic.NamespaceableResourceInterface
	watches chan *watch.RaceFreeFakeWatcher
}

func (a emptyFlagSetAPI) Namespace(string) dynamic.ResourceInterface { return a }

func (a emptyFlagSetAPI) List(context.Context, metav1.ListOptions) (*unstructured.UnstructuredList, error) {
	return &unstructured.UnstructuredList{}, nil
}

func (a emptyFlagSetAPI) Watch(ctx context.Context, _ metav1.ListOptions) (watch.Interface, error) {
	w := watch.NewRaceFreeFake()
	context.AfterFunc(ctx, w.Stop)
	select {
	case a.watches <- w:
	case <-ctx.Done():
	}
	return w, nil
}

func TestRun_RestartsABrokenWatchWithBackoff_Long(t *testing.T) {
	for name, c := range map[string]struct {
		status *apierrors.StatusError // nil: the server closes the watch
		warns  bool
	}{
		"closed":       {},
		"expired":      {status: apierrors.NewResourceExpired("too old resource version")},
		"unauthorized": {status: apierrors.NewUnauthorized("token expired"), warns: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var log strings.Builder
				api := emptyFlagSetAPI{watches: make(chan *watch.RaceFreeFakeWatcher)}
				o := &operator{store: store{api: api, timeout: time.Second}, log: slog.New(slog.NewTextHandler(&log, nil))}
				go o.run(t.Context(), time.Hour)
				w := <-api.watches
				for range 15 { // until the pause has reached the interval
					w = <-api.watches
				}
				for _, seconds := range []float64{0.5, 1, 2, 4, 8, 16, 30, 30} {
					broken := time.Now()
					if c.status != nil {
						w.Error(&c.status.ErrStatus)
					}
					w.Stop()
					w = <-api.watches
					require.Equal(t, seconds, time.Since(broken).Seconds())
				}
				require.Equal(t, c.warns, log.Len() > 0, log.String())
			})
		})
	}
}
