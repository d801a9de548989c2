package concordat

import (
	"database/sql"
	"database/sql/driver"
	"slices"
	"sync"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
)

var registering sync.Mutex

// Driver returns the name of a driver that wraps the named one: sql.Open(concordat.Driver("pgx"), url). GORM's Config
// takes it as DriverName. The wrapper shows the package the statements of joined work, and each use of the pool beside
// it. Strict joined work needs that. If a tracer wraps the driver too, this wrapper must be the outer one.
//
// With any DriverName, GORM on PostgreSQL ignores PreferSimpleProtocol, and reads timestamp columns as UTC even if the
// DSN has a TimeZone. If you need either setting, configure pgx yourself and use [Connector].
//
// In [sql.Conn.Raw], the method Unwrap of the connection returns the driver's own. Driver panics for an unknown name.
func Driver(name string) string {
	registering.Lock()
	defer registering.Unlock()
	wrapper := "concordat-" + name
	if !slices.Contains(sql.Drivers(), wrapper) {
		db, err := sql.Open(name, "")
		if err != nil {
			panic("concordat: " + err.Error())
		}
		defer db.Close()
		sql.Register(wrapper, adapters.WatchedDriver{Driver: db.Driver()})
	}
	return wrapper
}

// Connector is [Driver] for [sql.OpenDB].
func Connector(connector driver.Connector) driver.Connector {
	return &adapters.WatchedConnector{Connector: connector}
}

// WatchPgx is [Driver] for a *pgxpool.Config of pgx 5.7.6 or later. Call it last before pgxpool.NewWithConfig.
// It returns its argument, and panics for any other type.
func WatchPgx[Config any](config Config) Config {
	if !adapters.WatchPgx(config) {
		panic("concordat: WatchPgx needs a *pgxpool.Config of pgx 5.7.6 or later")
	}
	return config
}
