package tests

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
)

const outdated = "Concordat's tables or this role's privileges are older than version 0.9.0. " +
	"As the tables' owner, run: concordat schema apply --database URL --grant service="

// remedy is the command that the refusal names.
type remedy struct{ ownerURL, role, roleInText string }

func (r remedy) run(t *testing.T) {
	program := filepath.Join(filepath.Dir(os.Getenv("CONCORDATD")), "concordat")
	command := exec.Command(program, "schema", "apply", "--database", r.ownerURL, "--grant", "service="+r.role)
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatal(err, string(output))
	}
}

// refusesUntil keeps its services and their connections across the remedy.
func refusesUntil(t *testing.T, r remedy, refusesBranches bool, connect func() *sql.DB) {
	needsNode(t)
	ctx, runs := t.Context(), 0
	count := func(context.Context, *sql.Tx) error { runs++; return nil }
	options, _ := logged()
	options.SecretFile = secretFile(t)
	pool := connect()
	must(t, pool.Ping()) // this session begins with the old privileges
	service := newService(concordat.SQL(pool), options).WithDecisionPool(concordat.SQL(connect())).
		On("seats", concordat.Work(func(ctx context.Context, tx *sql.Tx, _ int) error { return count(ctx, tx) })).Start()
	defer service.Stop()
	if refusesBranches {
		contains(t, service.Problem(ctx), outdated+r.roleInText)
		contains(t, errorOf(concordattest.Prepare(ctx, service, "seats", 1)), outdated)
		contains(t, errorOf(concordattest.Do(ctx, service, "seats", 1)), outdated)
	} else {
		must(t, service.Problem(ctx))
	}

	consumer, record := newService(concordat.SQL(connect()), options), concordat.Record{Topic: "order", Time: time.Now()}
	cursor := consumer.Cursor("reading", "order", 0)
	cursor.Offset, cursor.MaxAttempts = 0, 1
	contains(t, consumer.Once(ctx, "once", record, count), outdated+r.roleInText)
	contains(t, cursor.Locate(ctx, nil), outdated)
	contains(t, cursor.Process(ctx, record, nil, nil, count), outdated)
	equal(t, runs, 0)

	r.run(t)
	eventually(t, "the service is ready", func() bool { return service.Problem(ctx) == nil })
	must(t, errorOf(concordattest.Do(ctx, service, "seats", 1)))
	eventually(t, "the consumer finds its place", func() bool { return cursor.Locate(ctx, nil) == nil })
	must(t, cursor.Process(ctx, record, nil, nil, count))
	must(t, consumer.Once(ctx, "once", record, count))
	equal(t, runs, 3)
}

func TestOldTablesAndPrivilegesAreRefusedUntilTheCommand(t *testing.T) {
	migrations, err := filepath.Glob("../../../migrations/participant/*.up.sql")
	must(t, err)
	for name, one := range map[string]struct {
		migrations      int
		revoked         string
		refusesBranches bool
	}{
		"tables without functions":   {11, "", true},
		"tables without a revision":  {16, "", true},
		"tables one migration short": {34, "", true},
		"privileges without ids":     {35, "concordat_identity, concordat_inbox_id", true},
		"privileges without state":   {35, "concordat_inbox_state", false},
	} {
		t.Run(name, func(t *testing.T) {
			url, role := bareDatabase(t), "role_"+strings.ToLower(rand.Text())
			owner := open(t, url)
			for _, file := range migrations[:one.migrations] {
				text, err := os.ReadFile(file)
				must(t, err)
				must(t, errorOf(owner.Exec(string(text))))
			}
			const grant = "CREATE ROLE %s LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO %[1]s"
			must(t, errorOf(owner.Exec(fmt.Sprintf(grant, role))))
			if one.revoked != "" {
				must(t, errorOf(owner.Exec("REVOKE ALL ON "+one.revoked+" FROM "+role)))
			}
			_, server, _ := strings.Cut(url, "@")
			connect := func() *sql.DB { return open(t, "postgresql://"+role+"@"+server) }
			refusesUntil(t, remedy{url, role, role}, one.refusesBranches, connect)
		})
	}
}

func TestARunningServiceNoticesOldPrivileges(t *testing.T) {
	url, role := bareDatabase(t), "role_"+strings.ToLower(rand.Text())
	owner := open(t, url)
	must(t, errorOf(owner.Exec(concordat.Schema())))
	must(t, errorOf(owner.Exec("CREATE ROLE "+role+" LOGIN; GRANT ALL ON ALL TABLES IN SCHEMA public TO "+role)))
	_, server, _ := strings.Cut(url, "@")
	service := newService(concordat.SQL(open(t, "postgresql://"+role+"@"+server)), concordat.Options{}).
		On("seats", concordat.Work(func(context.Context, *sql.Tx, int) error { return nil }))
	record := concordat.Record{Topic: "order", Time: time.Now()}
	must(t, errorOf(concordattest.Do(t.Context(), service, "seats", 1)))
	equal(t, isApplied(t, service, "once", record), true)

	must(t, errorOf(owner.Exec("REVOKE ALL ON concordat_identity, concordat_inbox_id FROM "+role)))
	contains(t, service.Problem(t.Context()), outdated)
	contains(t, errorOf(concordattest.Do(t.Context(), service, "seats", 1)), outdated)
	contains(t, service.Once(t.Context(), "once", record, nil), "permission denied")
	contains(t, service.Once(t.Context(), "once", record, nil), outdated)
}

func TestAConsumerWithoutTablesIsToldToInstallThem(t *testing.T) {
	service := newService(concordat.SQL(open(t, bareDatabase(t))), concordat.Options{})
	contains(t, service.Once(t.Context(), "once", concordat.Record{Topic: "order"}, nil), "call Install")
}

func TestServersOldTablesAndPrivilegesAreRefusedUntilTheCommand(t *testing.T) {
	connecting := func(dsn, database string) func() *sql.DB {
		return func() *sql.DB { return openMySQL(t, strings.TrimSuffix(dsn, "hall")+database) }
	}
	command := func(database string) remedy {
		return remedy{fmt.Sprintf(mysqlLogin(t, "ROOT_URL"), database), "outdated", "ROLE"}
	}
	owner := connecting(mysqlDSN(t), "old_tables")
	consumer := newService(concordat.SQL(owner()), concordat.Options{})
	contains(t, consumer.Once(t.Context(), "once", concordat.Record{Topic: "order"}, nil), "call Install")
	statements, db := concordat.MySQLSchemaStatements(), owner()
	end := slices.IndexFunc(statements, func(one string) bool { return strings.Contains(one, "_25(") })
	for _, statement := range statements[:end] {
		must(t, errorOf(db.Exec(statement)))
	}
	refusesUntil(t, command("old_tables"), true, owner)
	refusesUntil(t, command("old_privileges"), true, connecting(mysqlLogin(t, "OUTDATED_DSN"), "old_privileges"))
}
