package adapters

import (
	"context"
	"database/sql/driver"
	"reflect"
	"runtime"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

// An application may set a tenant each time a pool hands out a connection. A further request takes none.

// watchKey is the key of the *Watch whose transaction takes a connection with this context.
type watchKey struct{}

func noteHook(ctx context.Context, name string) {
	if watch, exists := ctx.Value(watchKey{}).(*Watch); exists {
		watch.BorrowingHook = name
	}
}

// hookOfConn names such code in a connection of database/sql, or returns "".
func hookOfConn(conn driver.Conn) string {
	value := shared.Indirect(reflect.ValueOf(conn))
	switch path := value.Type().PkgPath(); {
	case path == "github.com/lib/pq", path == "github.com/go-sql-driver/mysql":
		return ""
	case !strings.HasPrefix(path, "github.com/jackc/pgx/"):
		return "a wrapper of the driver"
	}
	// The default is a function too, and its name depends on what the compiler has inlined.
	if reset := shared.Field(value, "resetSessionFunc"); reset.Kind() == reflect.Func && !reset.IsNil() {
		file, _ := runtime.FuncForPC(reset.Pointer()).FileLine(reset.Pointer())
		if !strings.HasSuffix(file, "/stdlib/sql.go") && !strings.HasSuffix(file, "/stdlib/connect2.go") {
			return "OptionResetSession"
		}
	}
	return ""
}

// hookOfConnector does the same for stdlib.GetPoolConnector, whose connections return to their pgxpool after each use.
func hookOfConnector(connector driver.Connector) string {
	if prepare := shared.Field(reflect.ValueOf(connector), "pool", "prepareConn"); prepare.IsValid() && !prepare.IsZero() {
		return "PrepareConn of the pgxpool beneath"
	}
	return ""
}
