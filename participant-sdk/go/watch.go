package concordat

import (
	"database/sql"
	"database/sql/driver"
	"slices"
	"sync"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
)

var registering sync.Mutex

// Driver returns the name of a driver that wraps the named one: sql.Open(concordat.Driver("pgx"), url). The wrapper
// shows the package each statement, so that it can refuse a write beside a handler's transaction. If a tracer wraps the
// driver too, this wrapper must be the outer one.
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

// WatchGORM is [Driver] for a *gorm.DB, which keeps all its settings. Call it directly after gorm.Open.
// It returns its argument, and panics if the pool is already in use.
func WatchGORM[DB adapters.GORMDB[DB]](db DB) DB {
	if pool, err := db.DB(); err != nil || !adapters.WatchPool(pool) {
		panic("concordat: WatchGORM needs an unused pool: call it directly after gorm.Open, or give GORM a Conn " +
			"from sql.OpenDB(concordat.Connector(connector))")
	}
	return db
}

// WatchPgx is [Driver] for a *pgxpool.Config of pgx 5.7.6 or later. Call it last before pgxpool.NewWithConfig.
// It returns its argument, and panics for any other type.
func WatchPgx[Config any](config Config) Config {
	if !adapters.WatchPgx(config) {
		panic("concordat: WatchPgx needs a *pgxpool.Config of pgx 5.7.6 or later")
	}
	return config
}
