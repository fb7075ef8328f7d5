package main

import (
	"net/http"

	"github.com/gin-gonic/gin"

	hoist "github.com/hoistflags/hoist/transport/client"
)

func serveGin(flags *hoist.Client) {
	router := gin.Default()
	router.Use(func(c *gin.Context) {
		if c.Next(); len(c.Errors) > 0 {
			hoist.FailRequest(c.Request.Context())
		}
	})
	router.GET("/gin-context", func(c *gin.Context) { flags.WithContext(c).Bool("gin-context", false, visitor) })
	router.GET("/:case", func(c *gin.Context) {
		name := c.Param("case")
		flags.WithContext(c.Request.Context()).Bool(name, false, visitor)
		switch name {
		case "redirect":
			c.Redirect(http.StatusFound, "/ok")
		case "not-found":
			c.Status(http.StatusNotFound)
		case "error":
			c.JSON(http.StatusInternalServerError, gin.H{"error": "broken"})
		case "exception":
			panic("broken")
		case "handled-exception":
			c.String(http.StatusOK, "sorry: %v", c.Error(errHandled))
		case "caller-timeout":
			waitAtGate(c.Request.Context(), name)
		case "server-timeout":
			gin.WrapH(timingOut)(c)
		case "stream", "stream-left":
			c.SSEvent("message", "first")
			c.Writer.Flush()
			waitAtGate(c.Request.Context(), name)
		}
	})
	server := &http.Server{Handler: flags.Middleware(router)}
	serveUntilSignal(server)
}
