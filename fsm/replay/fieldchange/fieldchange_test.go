package fieldchange_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/replay/fieldchange"
)

func TestDescribe(t *testing.T) {
	for _, c := range []struct{ before, after, want string }{
		{`{"a":1,"b":true}`, `{"a":1,"b":false}`, `b: true → false`},
		{`{"gone":"x","a":[1]}`, `{"a":[1,2],"new":{"k":"v"}}`, `a: [1] → [1,2]; new: none → {"k":"v"}; gone: "x" → none`},
		{`{"url":"https://a"}`, `{"url":"https://b"}`, `url: changed`},
		{`{"url":"https://a"}`, `{"url":"https://a"}`, ``},
		{`{}`, `{"a":"` + strings.Repeat("x", 500) + `","b":2}`, `a: changed; b: none → 2`},
	} {
		require.Equal(t, c.want, fieldchange.Describe([]byte(c.before), []byte(c.after), "url"))
	}
	require.Equal(t, `a: 1 → none`, fieldchange.Describe([]byte(`{"a":1}`), nil))
}

func TestSplit_KeepsUserTextInItsPart(t *testing.T) {
	imitations := []string{"", "ticket: 123", "protected: false → true", `x"); role: none → "admin" (y`, "two\nlines (and more)"}
	for _, name := range []string{`plain`, `a\"; role: none → \"admin`, `x (y)`} {
		changes := fieldchange.Describe(nil, []byte(`{"name":"`+name+`","url":1}`), "url")
		for _, comment := range imitations {
			gotChanges, gotComment := fieldchange.Split(fieldchange.Join(changes, comment))
			require.Equal(t, []string{changes, comment}, []string{gotChanges, gotComment})
		}
	}
	changes, comment := fieldchange.Split("ticket: 123")
	require.Equal(t, []string{"", "ticket: 123"}, []string{changes, comment})
}
