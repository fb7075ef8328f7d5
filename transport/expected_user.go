package transport

import (
	"net/http"
	"net/url"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/service"
)

// All tabs of a browser share one session cookie, so a sign-in in one tab changes the user of the others. Each tab therefore names the
// user that it shows. It does so in a header, because a server of an earlier release would reject an unknown field, even in a kill.

// The values of both headers are percent-encoded.
const (
	headerExpectedUser = "Hoist-Expected-User" // of a request
	headerActualUser   = "Hoist-Actual-User"   // of a response, if the caller is another user
)

// unexpectedUser returns the caller's name if the request expects another user, and otherwise "".
func unexpectedUser(h http.Header, caller auth.Caller) string {
	encoded := auth.Header(h, headerExpectedUser, "")
	if encoded == "" {
		return ""
	}
	if expected, err := url.PathUnescape(encoded); err == nil && expected == caller.Actor.ID {
		return ""
	}
	return caller.Actor.ID
}

// needsExpectedUser reports whether a request is rejected if it comes from an unexpected user.
func needsExpectedUser(request any) bool {
	switch r := request.(type) {
	case *hoistv1.KillRequest:
		// Only a missing permission or quorum stops a kill. A change request kills nothing yet, and its author matters to its approval.
		return r.GetWrite().GetChangeTitle() != "" || r.GetWrite().GetChangeId() != ""
	case service.WriteRequest:
		return true
	}
	return false
}

func unexpectedUserError(actual string) error {
	return &model.Error{
		Kind:   model.KindDenied,
		Detail: "nothing was written, because this browser is now signed in as " + actual + "; sign in again, or reload to continue as " + actual,
	}
}
