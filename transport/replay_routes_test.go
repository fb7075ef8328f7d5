package transport_test

import (
	"net/http"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// Replay cases for routes.

const shopRoute = `{"key":"shop","flag":"checkout","user":"cookie:uid","targets":[{"variant":"off","target":"v1"},{"variant":"on","target":"v2"}]}`

func afterCreatingRoute(e writeRequest) func(*nodePair) writeRequest {
	return func(w *nodePair) writeRequest {
		w.mustSend(restCall("POST", "/routes", shopRoute))
		return e
	}
}

// routeReplayCases returns the cases for routes. They have no history, so a replay after a change returns only the position.
func routeReplayCases() []replayCase {
	other := strings.Replace(shopRoute, "cookie:uid", "X-User", 1)
	flag := sendingAll(restCall("POST", flagsPath, freshFlagJSON()))
	fresh := strings.Replace(shopRoute, "checkout", "fresh", 1)
	call := func(name, body string) writeRequest {
		return connectCall("RouteService/"+name, `{"environment":"dev",`+body+`}`)
	}
	return []replayCase{
		{pattern: "POST /api/v1/routes", write: fixedWrite(restCall("POST", "/routes", shopRoute)), otherBody: other, positionOnly: true,
			rejectedWrite: fixedWrite(restCall("POST", "/routes", fresh)), fixRejection: flag},
		{
			pattern: "PUT /api/v1/routes/{key}", write: afterCreatingRoute(restCall("PUT", "/routes/shop", other)),
			otherBody: shopRoute, positionOnly: true,
			rejectedWrite: fixedWrite(restCall("PUT", "/routes/shop", fresh)), fixRejection: flag,
		},
		{pattern: "DELETE /api/v1/routes/{key}", write: afterCreatingRoute(restCall("DELETE", "/routes/shop", "")), positionOnly: true,
			rejectedWrite: fixedWrite(restCall("DELETE", "/routes/shop", "")),
			fixRejection:  sendingAll(restCall("POST", "/routes", shopRoute))},
		{pattern: "DELETE /api/v1/routes/{key}/outputs/{output}", write: func(w *nodePair) writeRequest {
			afterCreatingRoute(writeRequest{})(w)
			require.Equal(w.t, http.StatusOK, apitest.ReportRouteStatus(w.t, w.urls[0], `{"name":"web-1","kind":"haproxy"}`).Status)
			return restCall("DELETE", "/routes/shop/outputs/web-1", "")
		}, positionOnly: true},

		{
			pattern: "/hoist.v1.RouteService/Put", write: fixedWrite(call("Put", `"route":`+shopRoute)),
			otherBody: `{"environment":"dev","route":` + other + `}`, positionOnly: true,
			rejectedWrite: fixedWrite(call("Put", `"route":`+fresh)), fixRejection: flag,
		},
		{
			pattern: "/hoist.v1.RouteService/Delete", write: afterCreatingRoute(call("Delete", `"key":"shop"`)),
			otherBody: `{"key":"others"}`, positionOnly: true,
		},
	}
}
