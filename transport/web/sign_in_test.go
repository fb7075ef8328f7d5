package web_test

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/web"
)

func newSignIn() *web.SignIn {
	return &web.SignIn{
		Authenticate: func(h http.Header) *model.Error {
			if h.Get("Authorization") == "" {
				return &model.Error{Kind: model.KindUnknownToken}
			}
			return nil
		},
		Code: func(*http.Request) (string, error) { return "", errors.New("no quorum") },
		Fail: func(w http.ResponseWriter, _ *http.Request, err *model.Error) {
			http.Error(w, string(err.Kind), http.StatusTeapot)
		},
	}
}

func postToHandler(h http.HandlerFunc, token, body string) (code, responded string, status int) {
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	h(w, r)
	var got struct{ Code, Token string }
	_ = json.Unmarshal(w.Body.Bytes(), &got) // error responses in this test are not JSON
	return got.Code, got.Token, w.Code
}

func TestSignIn_CodeIsSingleUse(t *testing.T) {
	s := newSignIn()
	code, _, _ := postToHandler(s.IssueCode, "secret", "")
	require.NotEmpty(t, code)
	_, token, _ := postToHandler(s.RedeemCode, "", `{"code":"`+code+`"}`)
	require.Equal(t, "secret", token)
	_, token, status := postToHandler(s.RedeemCode, "", `{"code":"`+code+`"}`)
	require.Empty(t, token)
	require.Equal(t, http.StatusTeapot, status)
}

func TestSignIn_CodeExpiresAfterOneMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSignIn()
		first, _, _ := postToHandler(s.IssueCode, "secret", "")
		second, _, _ := postToHandler(s.IssueCode, "secret", "")
		time.Sleep(59 * time.Second)
		_, token, _ := postToHandler(s.RedeemCode, "", `{"code":"`+first+`"}`)
		require.Equal(t, "secret", token)
		time.Sleep(2 * time.Second)
		_, token, _ = postToHandler(s.RedeemCode, "", `{"code":"`+second+`"}`)
		require.Empty(t, token)
	})
}

func TestSignIn_RequiresValidToken(t *testing.T) {
	s := newSignIn()
	code, _, status := postToHandler(s.IssueCode, "", "")
	require.Empty(t, code)
	require.Equal(t, http.StatusTeapot, status)
	_, token, _ := postToHandler(s.RedeemCode, "", `{"code":""}`)
	require.Empty(t, token)
}

func TestSignIn_LimitsPendingCodes(t *testing.T) {
	s := newSignIn()
	for range 1000 {
		_, _, status := postToHandler(s.IssueCode, "secret", "")
		require.Equal(t, http.StatusOK, status)
	}
	_, _, status := postToHandler(s.IssueCode, "secret", "")
	require.Equal(t, http.StatusTeapot, status)
}
