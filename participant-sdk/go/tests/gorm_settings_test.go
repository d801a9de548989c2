package tests

import (
	"context"
	"testing"
	"time"
	_ "time/tzdata"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/jackc/pgx/v5/stdlib"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
)

func gormOf(t *testing.T, config postgres.Config) *gorm.DB {
	db, err := gorm.Open(postgres.New(config))
	must(t, err)
	pool, err := db.DB()
	must(t, err)
	t.Cleanup(func() { must(t, pool.Close()) })
	return db
}

func TestNewRejectsSettingsThatGORMIgnores(t *testing.T) {
	watched, url := concordat.Driver("pgx"), databaseURL(t)
	for setting, config := range map[string]postgres.Config{
		"TimeZone":             {DriverName: watched, DSN: url + "?TimeZone=Asia/Shanghai"},
		"PreferSimpleProtocol": {DriverName: watched, DSN: url, PreferSimpleProtocol: true},
		"OptionOpenDB":         {DriverName: watched, DSN: url, OptionOpenDB: []stdlib.OptionOpenDB{nil}},
	} {
		failure := panicOf(func() { newService(concordat.GORM(gormOf(t, config)), concordat.Options{}) })
		contains(t, failure, "ignores "+setting)
		contains(t, failure, "concordat.WatchGORM(db)")
	}
	inUTC := gormOf(t, postgres.Config{DriverName: watched, DSN: url + "?TimeZone=UTC"})
	must(t, newService(concordat.GORM(inUTC), concordat.Options{Name: "orders"}).WithTx(t.Context(),
		func(context.Context, *gorm.DB) error { return nil }))
}

func TestAWatchedGORMKeepsItsSettings(t *testing.T) {
	plain := database(t)
	config := postgres.Config{DSN: databaseURL(t) + "?TimeZone=Asia/Shanghai", PreferSimpleProtocol: true}
	db := concordat.WatchGORM(gormOf(t, config))
	var deadline time.Time
	must(t, db.Raw("SELECT timestamp '2026-12-24 12:00'").Row().Scan(&deadline))
	equal(t, deadline.Format(time.RFC3339), "2026-12-24T12:00:00+08:00")
	var sent string
	must(t, db.Raw("SELECT current_query() || ?", "").Row().Scan(&sent))
	equal(t, sent, "SELECT current_query() ||  '' ") // the simple protocol has no parameters
	contains(t, errorOf(prepare(t, concordat.GORM(db), func(context.Context, *gorm.DB) error {
		return db.Exec(insertOrder, order.ID, 1).Error
	})), "bypass:")
	equal(t, placed(t, plain), nil)
}

func TestWatchGORMRejectsAPoolInUse(t *testing.T) {
	db := gormOf(t, postgres.Config{DSN: databaseURL(t)})
	tx := db.Begin()
	defer tx.Rollback()
	contains(t, panicOf(func() { concordat.WatchGORM(db) }), "directly after gorm.Open")
}
