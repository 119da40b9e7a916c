//go:build gin

package frameworks

import (
	"context"
	"io"
	"net/http"

	"github.com/gin-gonic/gin"
)

func init() {
	gin.SetMode(gin.ReleaseMode)
	routers["Gin"] = ginRouter
}

// redirected sends what Gin's handlers write to the writer of a middleware. As in the usual adapters, the other methods
// go straight to Gin's own writer.
type redirected struct {
	gin.ResponseWriter
	to http.ResponseWriter
}

func (w redirected) WriteHeader(status int)            { w.to.WriteHeader(status) }
func (w redirected) Write(b []byte) (int, error)       { return w.to.Write(b) }
func (w redirected) WriteString(s string) (int, error) { return io.WriteString(w.to, s) }

// adapt makes a middleware of net/http one of Gin, which has no function for that.
func adapt(inside hook) gin.HandlerFunc {
	return func(c *gin.Context) {
		inside(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			c.Request, c.Writer = r, redirected{c.Writer, w}
			c.Next()
		})).ServeHTTP(c.Writer, c.Request)
		c.Abort()
	}
}

func ginRouter(inside hook, handled func()) http.Handler {
	g := gin.New()
	renderErrors := func(c *gin.Context) {
		if c.Next(); len(c.Errors) > 0 {
			c.JSON(http.StatusServiceUnavailable, c.Errors)
		}
	}
	g.Use(gin.RecoveryWithWriter(io.Discard), renderErrors, adapt(inside), func(*gin.Context) { handled() })
	success := func(c *gin.Context) {
		c.Header("Location", "/orders/1")
		c.JSON(http.StatusCreated, gin.H{"order": 1})
	}
	g.POST("/success", success)
	g.POST("/empty", func(c *gin.Context) { c.JSON(http.StatusNoContent, nil) })
	g.POST("/silence", func(*gin.Context) {})
	g.POST("/error", func(c *gin.Context) { c.Error(errClosed) })
	g.POST("/abort", func(c *gin.Context) { c.AbortWithStatus(http.StatusForbidden) }, success)
	g.POST("/panic", func(*gin.Context) { panic(errClosed) })
	g.POST("/late-panic", success, func(*gin.Context) { panic(errClosed) })
	g.POST("/timeout", func(c *gin.Context) {
		ctx, cancel := context.WithTimeout(c.Request.Context(), timeout)
		defer cancel()
		c.AbortWithStatusJSON(http.StatusGatewayTimeout, expire(ctx).Error())
	})
	return g
}
