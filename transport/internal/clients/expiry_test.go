package clients

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestExplainExpiredTokens_NamesOnlyClientsThatTheExpiryDisconnected(t *testing.T) {
	const age = 5 * time.Minute
	d := &Directory{tokens: func(string) []*fsm.Token {
		shop := model.Grant{Name: "shop"}
		return []*fsm.Token{{Grant: shop}, {Grant: shop, Expires: time.Now().Add(-age).UnixMilli()}}
	}}
	for name, c := range map[string]struct {
		client Client
		want   bool
	}{
		"disconnected at the expiry": {Client{TokenName: "shop", State: Silent, Heard: age}, true},
		"uses the successor":         {Client{TokenName: "shop", State: Lagging, Heard: time.Second}, false},
		"crashed earlier":            {Client{TokenName: "shop", State: Silent, Heard: 2 * age}, false},
		"suspended, but connected":   {Client{TokenName: "shop", State: Silent, Heard: age, Connections: 1}, false},
		"another token":              {Client{TokenName: "other", State: Silent, Heard: age}, false},
	} {
		list := []Client{c.client}
		d.explainExpiredTokens(model.Scope{Environment: "dev"}, list)
		assert.Equal(t, c.want, strings.HasPrefix(list[0].Reason, "its token shop expired at "), name)
	}
}
