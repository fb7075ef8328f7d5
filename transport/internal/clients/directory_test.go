package clients

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/internal/peers"
)

func TestDirectory_UnreadableResponseMakesViewPartial(t *testing.T) {
	for _, response := range []string{"", "\x80", "\x00\xff"} {
		cluster := &peers.Local{}
		d := NewDirectory(new(Registry), cluster, nil, nil, func(string) []*fsm.Token { return nil }, nil, nil)
		cluster.HandleQuery(queryTopic, func(context.Context, []byte) ([]byte, error) { return []byte(response), nil })
		require.Equal(t, []string{"server local sent a response that cannot be read"},
			d.gather(t.Context(), query{}).partial, "%q", response)
	}
}
