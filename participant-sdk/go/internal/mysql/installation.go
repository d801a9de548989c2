package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/participant"
	"example.org/concordat.git/participant-sdk/go/internal/shared"
)

const listMySQLTables = "SELECT 'TABLE', table_name FROM information_schema.tables WHERE table_schema = DATABASE()"

const listMySQLRoutines = "SELECT routine_type, routine_name FROM information_schema.routines " +
	"WHERE routine_schema = DATABASE()"

var errNotInstalled = errors.New("the database lacks Concordat's procedures (mysqldump needs --routines): " +
	participant.InstallAdvice)

var createdObject = regexp.MustCompile(`(?m)^CREATE (TABLE|PROCEDURE) IF NOT EXISTS (\w+)`)

// Install skips what exists. Even with IF NOT EXISTS a statement needs the right, and may wait for prepared branches.
func (db *Database) Install(ctx context.Context, pool adapters.QueryFunc) error {
	var existing []string
	err := db.Decisions.application.WithConn(ctx, func(conn *sql.Conn) error {
		tables, tablesErr := adapters.QueryLines(ctx, conn, listMySQLTables)
		routines, routinesErr := adapters.QueryLines(ctx, conn, listMySQLRoutines)
		existing = append(tables, routines...)
		return cmp.Or(tablesErr, routinesErr)
	})
	missing := slices.DeleteFunc(db.Statements(), func(statement string) bool {
		object := createdObject.FindStringSubmatch(statement)
		return object != nil && slices.Contains(existing, object[1]+" "+object[2])
	})
	if err != nil || !slices.ContainsFunc(missing, createdObject.MatchString) {
		return err
	}
	for _, statement := range missing {
		if err := pool(ctx, nil, statement); err != nil {
			return err
		}
	}
	return nil
}

func (db *Database) Refresh(ctx context.Context, pool adapters.QueryFunc) error {
	return db.Decisions.procedures.Refresh(ctx, pool)
}

func (db *Database) CheckDatabase(ctx context.Context) error {
	var info participant.SchemaInfo
	err := db.Decisions.withConn(ctx, func(ctx context.Context, conn *sql.Conn) (err error) {
		info, err = decoded[participant.SchemaInfo](db.inspect(ctx, conn, "ready"))
		if info.Problem != "" || !info.Identity || !db.Decisions.procedures.areCurrent() { // only a new session sees the remedy
			adapters.Discard(conn)
		}
		return err
	})
	if err != nil {
		return explainMySQL(err)
	}
	if !info.Identity || !db.Decisions.procedures.areCurrent() {
		return db.Reject("")
	}
	if db.IsOutdated() { // the application's sessions keep the old privileges, and would refuse branches
		db.Decisions.application.CloseIdle(ctx)
	}
	if info.XA && db.Decisions.second == nil {
		info.XA, info.Refusal, info.Problem = false, secondPoolAdvice, secondPoolAdvice
	}
	if info.Warning != "" {
		db.warnOnce.Do(func() { db.Log.Warn("concordat: " + info.Warning) })
	}
	info.KeepsResults = db.Decisions.procedures.revisionOf("keep_result") > 1
	return db.Accept(&info)
}

// checkInbox follows Refresh. Its statements need a table and a privilege, but change nothing and fix no snapshot.
func (db *Database) checkInbox(ctx context.Context, tx adapters.QueryFunc) error {
	isCurrent := db.Decisions.procedures.areCurrent()
	for _, table := range []string{"inbox", "inbox_id", "inbox_state", "inbox_retry"} {
		err := tx(ctx, nil, "DELETE FROM concordat_"+table+" WHERE FALSE")
		switch number := shared.MySQLErrorOf(err).Number; {
		case number == shared.MySQLNoTable && table == "inbox":
			return errNotInstalled
		case number == shared.MySQLNoTable, number == shared.MySQLNoRightOnTable:
			isCurrent = false
		case err != nil:
			return err
		}
	}
	if isCurrent {
		return nil
	}
	var name string // a session sees new privileges on its database only after USE
	if tx(ctx, &name, "SELECT DATABASE()") == nil {
		_ = tx(ctx, nil, "USE `"+strings.ReplaceAll(name, "`", "``")+"`") // the next check tries it again
	}
	return participant.Outdated{}
}

// explainMySQL says why concordat_ready_1() has failed.
func explainMySQL(err error) error {
	switch shared.MySQLErrorOf(err).Number {
	case shared.MySQLNoProcedure:
		return errNotInstalled
	case shared.MySQLNoRightToExecute:
		return errors.New("the user cannot call Concordat's procedures: GRANT EXECUTE on the database")
	case shared.MySQLNoDatabase:
		return errors.New("the DSN names no database: write it as user:password@tcp(host)/database")
	}
	return fmt.Errorf("the database does not answer: %w", err)
}

func (db *Database) Facts(ctx context.Context) (facts string, err error) {
	err = db.Decisions.withConn(ctx, func(ctx context.Context, conn *sql.Conn) (err error) {
		facts, err = db.inspect(ctx, conn, "facts")
		return err
	})
	return facts, err
}

// inspect reads the revisions, and calls a procedure that has the arguments of concordat_ready().
func (db *Database) inspect(ctx context.Context, conn *sql.Conn, procedure string) (string, error) {
	if err := db.Decisions.procedures.read(ctx, adapters.QueryMySQL(conn)); err != nil {
		return "", err
	}
	ignored := shared.MustJSON(append([]string{}, db.IgnoredTables...))
	return db.Decisions.converse(ctx, conn, procedure, min(1, db.MaxPrepares), ignored, nil)
}
