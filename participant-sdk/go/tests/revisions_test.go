package tests

import (
	"context"
	"database/sql"
	"testing"
	"testing/synctest"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"example.org/concordat.git/participant-sdk/go/concordattest"
	"example.org/concordat.git/participant-sdk/go/internal/mysql"
)

func TestTheHighestRevisionIsCalledWithinAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var procedures mysql.Procedures
		var installed any
		list := func(_ context.Context, to any, _ string, _ ...any) error { return to.(sql.Scanner).Scan(installed) }
		echo := func(_ context.Context, to any, text string, _ ...any) error { return to.(sql.Scanner).Scan(text) }
		callOf := func(name string) string {
			must(t, procedures.Refresh(t.Context(), list))
			statement, err := procedures.Call(t.Context(), echo, name, 1, 2)
			must(t, err)
			return statement
		}
		equal(t, callOf("claim"), "CALL concordat_claim_1(?, ?)")
		installed = `["concordat_claim_10", "concordat_claim_9", "concordat_claim_joined_12", "concordat_leave_old"]`
		equal(t, callOf("claim"), "CALL concordat_claim_1(?, ?)")
		<-time.After(time.Minute) // of synctest's clock
		equal(t, callOf("claim"), "CALL concordat_claim_10(?, ?)")
		equal(t, callOf("leave"), "CALL concordat_leave_1(?, ?)")
	})
}

// These revisions have no arguments, so the server's error names them.
func TestServersAServiceWithoutStartOrProbeCallsCorrections(t *testing.T) {
	db := openMySQL(t, mysqlDSN(t))
	db.SetMaxOpenConns(2)
	for _, name := range []string{"concordat_receive_99", "concordat_fence_99"} {
		must(t, errorOf(db.Exec("CREATE PROCEDURE "+name+"() SELECT 1")))
		t.Cleanup(func() { must(t, errorOf(db.Exec("DROP PROCEDURE "+name))) })
	}
	fence := func(ctx context.Context, _ *sql.Tx) error { return concordat.CurrentBranch(ctx).Fence(ctx, "hall", 1) }
	record := concordat.Record{Topic: "seats", Time: time.Now()}
	contains(t, onMySQL(t, db, concordat.Options{}).Once(t.Context(), "hall", record, fence), "concordat_receive_99")
	contains(t, onMySQL(t, db, concordat.Options{}).WithTx(t.Context(), fence), "concordat_fence_99")
}

// A statement that waits for the prepared branch fails at the lock's time-out.
func TestServersInstallRestoresAProcedureDuringAPreparedBranch(t *testing.T) {
	observer := emptySeats(t)
	service := onMySQL(t, openMySQL(t, mysqlDSN(t)+"?lock_wait_timeout=20"), concordat.Options{})
	branch, err := concordattest.New(t, service.On("seats", concordat.Work(takeSeat))).Prepare("seats", 1)
	must(t, err)
	must(t, errorOf(observer.Exec("DROP PROCEDURE concordat_forget_1")))
	must(t, service.Install(t.Context()))
	must(t, errorOf(observer.Exec("CALL concordat_forget_1(30)")))
	must(t, branch.Commit(t.Context()))
}
