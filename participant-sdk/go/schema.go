package concordat

import (
	"context"
	_ "embed"
	"fmt"
	"strings"
)

//go:embed schema.sql
var schema string

//go:embed schema-mysql.sql
var mysqlSchema string

// Schema returns one SQL statement that installs or upgrades Concordat's tables and functions on PostgreSQL. It skips
// what the database already has.
func Schema() string { return schema }

// MySQLSchemaStatements returns the statements that install or upgrade Concordat's tables and procedures on MySQL and
// MariaDB. Run them in order, without parameters. They can be repeated.
func MySQLSchemaStatements() []string { return strings.Split(mysqlSchema, "-- statement-breakpoint") }

// Install runs [Schema] or [MySQLSchemaStatements] on the store's pool. Several replicas may call it at the same time.
// It returns the error of the database, for example if the role may not create tables.
func (p *Participants[Tx]) Install(ctx context.Context) error {
	if err := p.protocol.db.Install(ctx, queryOf(p.protocol.store, nil)); err != nil {
		return fmt.Errorf("concordat: the tables cannot be installed: %w", err)
	}
	_ = p.protocol.db.CheckDatabase(ctx) // readiness reports the problems
	return nil
}
