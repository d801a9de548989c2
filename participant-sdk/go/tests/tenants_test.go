package tests

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"net/http"
	"testing"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
)

func enterTenant(ctx context.Context, conn *pgx.Conn) error {
	tenant, _ := ctx.Value(tenantKey{}).(string)
	return errorOf(conn.Exec(ctx, "SELECT set_config('app.tenant', $1, false)", tenant))
}

type tenantConnector struct{ driver.Connector }

func (c tenantConnector) Connect(ctx context.Context) (driver.Conn, error) {
	conn, err := c.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return tenantConn{conn.(*stdlib.Conn)}, enterTenant(ctx, conn.(*stdlib.Conn).Conn())
}

type tenantConn struct{ *stdlib.Conn }

func (c tenantConn) ResetSession(ctx context.Context) error { return enterTenant(ctx, c.Conn.Conn()) }

type tenantPool struct{ *pgxpool.Pool }

func (p tenantPool) Begin(ctx context.Context) (pgx.Tx, error) {
	tx, err := p.Pool.Begin(ctx)
	if err != nil {
		return nil, err
	}
	return tx, enterTenant(ctx, tx.Conn())
}

func TestNoRequestKeepsTheTenantOfAnEarlierOne(t *testing.T) {
	configWith := func(change func(*pgxpool.Config)) *pgxpool.Config {
		config, err := pgxpool.ParseConfig(databaseURL(t))
		must(t, err)
		change(config)
		return config
	}
	poolOf := func(config *pgxpool.Config) *pgxpool.Pool {
		pool, err := pgxpool.NewWithConfig(t.Context(), config)
		must(t, err)
		t.Cleanup(pool.Close)
		return pool
	}
	plain := configWith(func(*pgxpool.Config) {})
	prepares := configWith(func(config *pgxpool.Config) {
		config.PrepareConn = func(ctx context.Context, conn *pgx.Conn) (bool, error) { return true, enterTenant(ctx, conn) }
	})
	acquires := configWith(func(config *pgxpool.Config) {
		//lint:ignore SA1019 applications still use it
		config.BeforeAcquire = func(ctx context.Context, conn *pgx.Conn) bool { return enterTenant(ctx, conn) == nil }
	})
	for hook, store := range map[string]concordat.Store[pgx.Tx]{
		"PrepareConn":           concordat.Pgx(poolOf(concordat.WatchPgx(prepares.Copy()))),
		"BeforeAcquire":         concordat.Pgx(poolOf(concordat.WatchPgx(acquires))),
		"a wrapper of the pool": concordat.Pgx(tenantPool{poolOf(concordat.WatchPgx(plain.Copy()))}),
	} {
		t.Run(hook, func(t *testing.T) { checkTenants(t, store, hook) })
	}
	for hook, connector := range map[string]driver.Connector{
		"OptionResetSession":      stdlib.GetConnector(*plain.ConnConfig, stdlib.OptionResetSession(enterTenant)),
		"a wrapper of the driver": tenantConnector{stdlib.GetConnector(*plain.ConnConfig)},
		"the pgxpool beneath":     stdlib.GetPoolConnector(poolOf(prepares)),
	} {
		t.Run(hook, func(t *testing.T) {
			db := sql.OpenDB(concordat.Connector(connector))
			t.Cleanup(func() { must(t, db.Close()) })
			checkTenants(t, concordat.SQL(db), hook)
		})
	}
}

func checkTenants[Tx any](t *testing.T, store concordat.Store[Tx], hook string) {
	database(t)
	r := plainReplica(t)
	service := serviceAt(r, "orders", store)
	defer service.Stop()
	joined := service.Join(everything)(handling(func(request *http.Request) error {
		return service.WithTx(request.Context(), func(ctx context.Context, tx Tx) error {
			return store.Query(ctx, &tx, nil, "INSERT INTO orders VALUES (random()::text, 1)")
		})
	}))
	r.handler = http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		joined.ServeHTTP(response, request.WithContext(context.WithValue(request.Context(), tenantKey{}, request.URL.Path)))
	})
	contains(t, r.transact(t, "POST "+r.URL+"/north", "POST "+r.URL+"/south"), "already-joined")
	equal(t, r.log.count(hook), 1)
}

func TestAnUnclearSettingBeneathALocalOneEndsWithItsRequest(t *testing.T) {
	db, r := database(t), plainReplica(t)
	must(t, errorOf(db.Exec(`CREATE FUNCTION enter(is_local boolean) RETURNS text LANGUAGE sql AS $$
		SELECT set_config('app.mixed', 'first', false) WHERE NOT is_local; SELECT set_config('app.mixed', 'first', true) $$`)))
	t.Cleanup(func() { must(t, errorOf(db.Exec("DROP FUNCTION enter"))) })
	service := serviceAt(r, "orders", concordat.SQL(watchedDatabase(t)))
	statements := map[string][]string{
		"/enter": {"SELECT enter(true)", "SET LOCAL app.mixed = 'other'", "INSERT INTO orders VALUES ('a', 1)"},
		"/read":  {"INSERT INTO orders VALUES (concat('tenant:', current_setting('app.mixed', true)), 1)"},
	}
	r.handler = service.Join(everything)(handling(func(request *http.Request) error {
		return service.WithTx(request.Context(), func(_ context.Context, tx *sql.Tx) error {
			for _, statement := range statements[request.URL.Path] {
				if _, err := tx.Exec(statement); err != nil {
					return err
				}
			}
			return nil
		})
	}))
	must(t, r.transact(t, "POST "+r.URL+"/enter", "POST "+r.URL+"/read"))
	equal(t, placed(t, db), []string{"a 1", "tenant: 1"})
}
