package rest

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEffectHeader_IsOneLine(t *testing.T) {
	require.Equal(t, `"Flag a. Flag b."`, effectHeader("Flag a.\nFlag b."))
}
