package tests

import (
	"context"
	"database/sql"
	"net/http"
	"testing"
	"time"
	_ "time/tzdata"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/stdlib"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
)

// openInZone is shown in docs/sdk/joining-go.md.
func openInZone(config *pgx.ConnConfig, zone *time.Location) (*gorm.DB, error) {
	config.DefaultQueryExecMode = pgx.QueryExecModeSimpleProtocol // only in place of PreferSimpleProtocol
	readInZone := stdlib.OptionAfterConnect(func(_ context.Context, conn *pgx.Conn) error {
		codec := &pgtype.TimestampCodec{ScanLocation: zone}
		conn.TypeMap().RegisterType(&pgtype.Type{Name: "timestamp", OID: pgtype.TimestampOID, Codec: codec})
		return nil
	})
	pool := sql.OpenDB(concordat.Connector(stdlib.GetConnector(*config, readInZone)))
	return gorm.Open(postgres.New(postgres.Config{Conn: pool}))
}

func closeWithTest(t *testing.T, db *gorm.DB) {
	pool, err := db.DB()
	must(t, err)
	t.Cleanup(func() { must(t, pool.Close()) })
}

func TestSettingsThatGORMIgnoresGetAWarning(t *testing.T) {
	watched, zoned := concordat.Driver("pgx"), databaseURL(t)+"?TimeZone=Asia/Shanghai"
	for _, c := range []struct {
		config   postgres.Config
		warnings []int
	}{
		{postgres.Config{DriverName: watched, DSN: zoned}, []int{1, 0}},
		{postgres.Config{DriverName: watched, DSN: databaseURL(t), PreferSimpleProtocol: true}, []int{0, 1}},
		{postgres.Config{DriverName: watched, DSN: databaseURL(t) + "?TimeZone=UTC"}, []int{0, 0}},
		{postgres.Config{DSN: zoned, PreferSimpleProtocol: true}, []int{0, 0}},
	} {
		db, err := gorm.Open(postgres.New(c.config))
		must(t, err)
		closeWithTest(t, db)
		options, log := logged()
		newService(concordat.GORM(db), options)
		equal(t, []int{log.count("TimeZone"), log.count("PreferSimpleProtocol")}, c.warnings)
	}
}

func TestThePagesPoolForGORMKeepsTheTimeZone(t *testing.T) {
	zone, err := time.LoadLocation("Asia/Shanghai")
	must(t, err)
	config, err := pgx.ParseConfig(databaseURL(t) + "?TimeZone=Asia/Shanghai")
	must(t, err)
	db, err := openInZone(config, zone)
	must(t, err)
	closeWithTest(t, db)
	var deadline time.Time
	must(t, db.Raw("SELECT timestamp '2026-12-24 12:00'").Row().Scan(&deadline))
	equal(t, deadline.Format(time.RFC3339), "2026-12-24T12:00:00+08:00")
	_, join := strictJoiner(t, concordat.GORM(db))
	contains(t, join(func(request *http.Request) error {
		return db.WithContext(request.Context()).Exec("SELECT 1").Error
	}), "bypass: a statement on the pool")
}
