package shared

import (
	"context"
	"net/http"
	"reflect"
)

const (
	ginContextKey    = "_gin-gonic/gin/contextkey" // makes Gin's context return itself
	oldGinRequestKey = 0                           // makes it return its request, before Gin 1.8
)

// Lookup is ctx.Value. It also looks into the request of Gin's context, which hides those values by default.
func Lookup(ctx context.Context, key any) any {
	if value := ctx.Value(key); value != nil {
		return value
	}
	request, _ := ctx.Value(oldGinRequestKey).(*http.Request)
	if gin := ctx.Value(ginContextKey); gin != nil {
		request, _ = As[*http.Request](Field(reflect.ValueOf(gin), "Request"))
	}
	if request == nil {
		return nil
	}
	return request.Context().Value(key)
}
