package percent

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestPercent_HasNoTrailingZerosOrExponent(t *testing.T) {
	assert.Equal(t, "12.5 %", Text(OfWeight(12_500)))
	assert.Equal(t, "0.001%", Cell(OfWeight(1)))
	assert.Equal(t, "33.3", Number(Of(1, 3, 1)))
	assert.Equal(t, "100", Number(Of(3, 3, 3)))
}
