package sentence

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestPercent_HasNoTrailingZerosOrExponent(t *testing.T) {
	assert.Equal(t, "12.5 %", Percent(PercentOfWeight(12_500)))
	assert.Equal(t, "0.001%", PercentCell(PercentOfWeight(1)))
	assert.Equal(t, "33.3", PercentNumber(PercentOf(1, 3, 1)))
	assert.Equal(t, "100", PercentNumber(PercentOf(3, 3, 3)))
}
