package credential

// The protocol with which a workload exchanges its ID token for a session. The server and its clients share these definitions.
const (
	SignInPath = "/auth/workload"
	// RevisionHeader carries SignInResponse.Revision in later requests, so that a server that lags waits for the session.
	RevisionHeader = "Hoist-Session-Revision"
)

// SignInRequest is the JSON body of a POST to SignInPath.
type SignInRequest struct {
	IDToken string `json:"idToken"`
	Tenant  string `json:"tenant,omitempty"` // considers only the bindings of this tenant; empty: all
}

// SignInResponse is the response to a successful sign-in.
type SignInResponse struct {
	Token       string `json:"token"`
	ExpiresInMs int64  `json:"expiresInMs"` // relative, so that the client's clock does not matter
	Revision    uint64 `json:"revision"`
}
