package canonical

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestFrom_SkipsNestedFieldsAndStrings(t *testing.T) {
	const start = `{"key":"f","name":"\\\",\"rules\":[{","tags":["a","rules"],"variants":[{"key":"a","value":{"x":1,"rules":[]}}]`
	assert.Nil(t, From([]byte(start+`}`), "rules"))
	assert.Nil(t, From(nil, "rules"))
	assert.Equal(t, `,"rules":[1],"default":2}`, string(From([]byte(start+`,"rules":[1],"default":2}`), "default", "rules")))
}

func TestSameField_ComparesOneValue(t *testing.T) {
	const record = `{"key":"f","rules":[{"id":"a"},{"id":"b"}],"default":"on"}`
	for other, same := range map[string]bool{
		`{"key":"g","off":"x","rules":[{"id":"a"},{"id":"b"}],"default":"off"}`: true,
		`{"key":"f","rules":[{"id":"a"},{"id":"c"}],"default":"on"}`:            false,
		`{"key":"f","value":{"x":1,"rules":[{"id":"a"},{"id":"b"}],"y":2}}`:     false,
	} {
		assert.Equal(t, same, SameField([]byte(record), []byte(other), "rules"), other)
		assert.True(t, SameField([]byte(record), []byte(other), "schema"), other)
	}
	assert.True(t, SameField([]byte(`{"key":"f","rules":[1]}`), []byte(`{"key":"f","rules":[1],"default":"on"}`), "rules"))
}
