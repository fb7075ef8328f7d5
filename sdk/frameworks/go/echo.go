package main

import (
	"errors"
	"net/http"

	"github.com/labstack/echo/v4"
	"github.com/labstack/echo/v4/middleware"

	hoist "github.com/hoistflags/hoist/transport/client"
)

func serveEcho(flags *hoist.Client) {
	e := echo.New()
	e.Use(echo.WrapMiddleware(flags.Middleware))
	e.Use(middleware.Recover())
	e.HTTPErrorHandler = func(err error, c echo.Context) {
		if errors.Is(err, errHandled) {
			hoist.FailRequest(c.Request().Context())
			err = echo.NewHTTPError(http.StatusOK, "sorry")
		}
		e.DefaultHTTPErrorHandler(err, c)
	}
	e.GET("/:case", func(c echo.Context) error {
		name := c.Param("case")
		flags.WithContext(c.Request().Context()).Bool(name, false, visitor)
		switch name {
		case "redirect":
			return c.Redirect(http.StatusFound, "/ok")
		case "not-found":
			return echo.ErrNotFound
		case "error":
			return errors.New("broken")
		case "exception":
			panic("broken")
		case "handled-exception":
			return errHandled
		case "caller-timeout":
			waitAtGate(c.Request().Context(), name)
		case "server-timeout":
			return echo.ErrServiceUnavailable
		case "stream", "stream-left":
			exitOnError(c.String(http.StatusOK, "first\n"))
			c.Response().Flush()
			waitAtGate(c.Request().Context(), name)
		}
		return c.Request().Context().Err()
	})
	serveUntilSignal(&http.Server{Handler: e})
}
