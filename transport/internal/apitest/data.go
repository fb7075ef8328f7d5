package apitest

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// CheckoutFlagJSON is the JSON of the flag "checkout".
const CheckoutFlagJSON = `{"key":"checkout","type":"boolean","enabled":true,"tags":["shop"],"owner":"payments",
	"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`

// NewGoldenNode returns a node with the state that the golden responses assume: six flags, at revision 42.
func NewGoldenNode(t testing.TB) *Node {
	t.Helper()
	n := NewNode(t)
	for _, flag := range []string{
		`{"key":"theme","type":"string","enabled":true,"variants":[{"key":"blue","value":"blue"},{"key":"green","value":"green"}],
		  "rules":[{"id":"eu","if":[{"attribute":"country","operator":"in","values":["DE","FR"]}],"then":{"variant":"blue"}}],"default":{"variant":"green"}}`,
		`{"key":"split","type":"boolean","enabled":true,"variants":[{"key":"first","value":true},{"key":"second","value":false}],
		  "default":{"split":{"salt":"split/default","weights":[{"variant":"first","weight":50000},{"variant":"second","weight":50000}]}}}`,
		`{"key":"dark","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`,
		`{"key":"legacy","type":"string","variants":[{"key":"a","value":"a"}],"default":{"variant":"a"}}`,
		`{"key":"hidden","type":"boolean","enabled":true,"archived":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":"on"}}`,
	} {
		n.PutFlagJSON(t, flag)
	}
	n.SkipToRevision(42)
	receipt := n.PutFlagJSON(
		t,
		`{"key":"banner","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"default":{"variant":"on"}}`,
	)
	require.Equal(t, uint64(42), receipt.Revision)
	return n
}

// OFREPRequestBody is an OFREP request for the user "user-1".
const OFREPRequestBody = `{"context":{"targetingKey":"user-1"}}`

// PreviewResponse is the JSON of an impact preview.
type PreviewResponse struct {
	People, Changed int
	Off             bool
	Groups          []struct {
		RuleID string
		People int
	}
	Examples []struct {
		Key           string
		Before, After struct {
			Variant string
			RuleID  string
		}
	}
}

// PromotionBody returns the body of a promotion request. more is appended to its fields.
func PromotionBody(from, to, kind, more string) string {
	return fmt.Sprintf(`{"sourceEnvironment":%q,"targetEnvironment":%q,"promotionType":%q%s}`, from, to, kind, more)
}

// PayFlagJSON is the JSON of the enabled flag "pay".
const PayFlagJSON = `{"key":"pay","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`
