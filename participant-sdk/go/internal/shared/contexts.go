package shared

import (
	"context"
	"net/http"
	"reflect"
)

// ginContextKey makes Gin's context return itself.
const ginContextKey = "_gin-gonic/gin/contextkey"

// Lookup is ctx.Value. It also looks into the request of Gin's context, which hides those values by default.
func Lookup(ctx context.Context, key any) any {
	if value := ctx.Value(key); value != nil {
		return value
	}
	if gin := ctx.Value(ginContextKey); gin != nil {
		if request, _ := As[*http.Request](Field(reflect.ValueOf(gin), "Request")); request != nil {
			return request.Context().Value(key)
		}
	}
	return nil
}
