package model_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestFreeze_CoversItsScopeAndNamesItsEnd(t *testing.T) {
	for fields, c := range map[string]struct {
		coversOthers bool
		command      string
	}{
		`{}`:                              {true, "hoist env unfreeze"},
		`{"of":"flag","flag":"checkout"}`: {false, "hoist env unfreeze --flag checkout"},
		`{"of":"tenant"}`:                 {true, "hoist env unfreeze --whole tenant"},
		`{"kind":"budget"}`:               {true, "hoist env budget --remove"},
	} {
		f := decode[model.Frozen](t, fields)
		assert.Equal(t, []bool{true, c.coversOthers, c.coversOthers}, []bool{f.Covers("checkout"), f.Covers("search"), f.Covers("")},
			fields)
		assert.Equal(t, c.command, f.UnfreezeCommand())
		assert.Equal(t, fields == `{}`, f.Same(&model.Frozen{Kind: model.FreezeWindow}), fields)
	}
}

func TestOrderFreezes_PutsLatestEndFirst(t *testing.T) {
	soon, later, open := &model.Frozen{Until: start}, &model.Frozen{Until: start + hour}, &model.Frozen{}
	assert.Equal(t, []*model.Frozen{open, later, soon},
		slices.SortedFunc(slices.Values([]*model.Frozen{soon, open, later}), model.OrderFreezes))
}
