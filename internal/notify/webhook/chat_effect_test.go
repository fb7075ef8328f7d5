package webhook

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

func TestNewChatMessage_HasLinePerFlagOfEffect(t *testing.T) {
	m, err := newChatMessage(&fsm.Notification{
		Kind: "changes", Data: []byte(`{"summary":"Flag a.\nFlag b.","count":1,"changes":[{"type":"flag.changed","subject":"flag/a"}]}`),
	})
	require.NoError(t, err)
	require.Equal(t, []string{"Flag a.", "Flag b."}, m.lines[:2])
}
