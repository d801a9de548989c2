package tests

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	concordat "example.org/concordat.git/participant-sdk/go"
	"github.com/jackc/pgx/v5/pgxpool"
	"gorm.io/gorm"
)

type publishVector struct {
	Name, Form, Hex, Key, ID, Returned string
	Value                              any
	Topic, Sent                        *string
	Headers                            map[string]string
	Repeat                             int
	Refused                            bool
}

type onceVector struct {
	Name    string
	Applied []bool
	Records []struct {
		Topic     string
		Partition int
		Offset    int64
		TimeMS    int64 `json:"time_ms"`
		Headers   [][2]string
	}
}

type failureVector struct {
	Thrown, PostgreSQL, MySQL string
	Waits                     bool
}

type answerVector struct {
	Status int
	Code   string
	Waits  bool
}

// eventCases run on each database.
type eventCases[Tx any] struct {
	store                                  concordat.Store[Tx]
	db                                     *sql.DB
	keyColumn, partitionColumn, endSession string
}

func onPostgres[Tx any](t *testing.T, url string, store concordat.Store[Tx]) {
	must(t, newService(store, concordat.Options{}).Install(t.Context()))
	eventCases[Tx]{store, open(t, url), "key", "partition", "SELECT pg_terminate_backend(pg_backend_pid())"}.run(t)
	aReadOnlyConnectionIsDropped(t, store)
}

func TestEventsWithSQL(t *testing.T) {
	url := bareDatabase(t)
	onPostgres(t, url, concordat.SQL(open(t, url)))
}

func TestARecordWaitsAfterAJoinedAbortOnlyInAnOutage(t *testing.T) {
	db := database(t)
	for number, one := range []struct {
		callee, step int
		code         string
		own          error
		waits        bool
	}{
		{callee: 503, waits: true},
		{callee: 503, own: errOwn, waits: true},
		{callee: 409, own: errOwn},
		{callee: 200, step: 409, code: "participant-paused", waits: true},
		{callee: 200, step: 422, code: "too-many-branches"},
	} {
		url := serve(t, http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
			switch {
			case request.URL.Path == "/debit":
				response.Header().Set("Concordat-Steps", "-")
				response.WriteHeader(one.callee)
			case request.Method == http.MethodPut:
				response.WriteHeader(http.StatusCreated)
				_, _ = fmt.Fprint(response, `{"state": "active"}`)
			case strings.HasSuffix(request.URL.Path, "/steps"):
				response.WriteHeader(one.step)
				_, _ = fmt.Fprintf(response, `{"code": %q, "effect": "none"}`, one.code)
			default:
				_, _ = fmt.Fprint(response, `{"state": "aborted", "outcome": "aborted"}`)
			}
		}))
		options, _ := logged()
		options.Name, options.Coordinators = "orders", url
		service := newService(concordat.SQL(db), options)
		buy := func(ctx context.Context, tx *sql.Tx) error {
			request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/debit", nil)
			must(t, err)
			response, err := services.Do(request)
			must(t, err)
			must(t, response.Body.Close())
			must(t, place(ctx, tx))
			return one.own
		}
		cursor := service.Cursor(fmt.Sprint("joining-", number), "order", 0)
		cursor.Offset, cursor.MaxAttempts = 0, 1
		must(t, cursor.Resume(t.Context()))
		record := concordat.Record{Topic: "order", Time: time.Now()}
		err := cursor.Process(t.Context(), record, nil, nil, func(ctx context.Context, _ *sql.Tx) error {
			failure := service.Transaction(concordat.Outside(ctx), defaults, buy)
			equal(t, errors.Is(failure, concordat.ErrAborted), one.own == nil)
			return failure
		})
		if waits := err != nil; waits != one.waits {
			t.Errorf("%+v: %v", one, err)
		}
	}
}

func TestEventsWithPgx(t *testing.T) {
	url := bareDatabase(t)
	pool, err := pgxpool.New(t.Context(), url)
	must(t, err)
	defer pool.Close()
	onPostgres(t, url, concordat.Pgx(pool))
}

func TestServersEvents(t *testing.T) {
	db := openMySQL(t, mysqlDSN(t))
	eventCases[*sql.Tx]{concordat.SQL(db), db, "event_key", "part", "KILL CONNECTION_ID()"}.run(t)
}

func (c eventCases[Tx]) run(t *testing.T) {
	var vectors struct {
		Publish  []publishVector
		Once     []onceVector
		Failures []failureVector
		Answers  []answerVector
	}
	text, err := os.ReadFile("../../contract/event-vectors.json")
	must(t, err)
	must(t, json.Unmarshal(text, &vectors))
	equal(t, len(vectors.Publish) > 0 && len(vectors.Once) > 0, true)
	c.failures(t, vectors.Failures, vectors.Answers)
	for _, vector := range vectors.Publish {
		t.Run(vector.Name, func(t *testing.T) { c.publish(t, vector) })
	}
	for _, vector := range vectors.Once {
		t.Run(vector.Name, func(t *testing.T) { c.once(t, vector) })
	}
	t.Run("an unknown record is an error", c.unknown)
	t.Run("a failing record blocks by default", c.block)
	t.Run("a cursor counts only failures of the record", c.park)
	t.Run("a parked record is applied from its row", c.retry)
	t.Run("a consumer can choose its ids", c.chooseIDs)
	t.Run("a batch skips duplicates, and fails as a whole", c.batch)
	t.Run("Once lets old ids expire", c.trim)
}

func unhex(t *testing.T, text string) []byte {
	value, err := hex.DecodeString(text)
	must(t, err)
	return value
}

func (c eventCases[Tx]) publish(t *testing.T, v publishVector) {
	repeat := func(text string) string { return strings.Repeat(text, max(1, v.Repeat)) }
	forms := map[string]any{
		"bytes": concordat.Bytes(unhex(t, repeat(v.Hex))), "text": concordat.Text(repeat(fmt.Sprint(v.Value))),
		"json": concordat.JSON(v.Value), "tombstone": concordat.Tombstone(), "bare": repeat(fmt.Sprint(v.Value)),
	}
	topic, service := "order", newService(c.store, concordat.Options{})
	event := concordat.Event{
		Topic: *cmp.Or(v.Topic, &topic), Payload: forms[v.Form], Key: string(unhex(t, v.Key)), ID: v.ID,
		Headers: v.Headers,
	}
	must(t, errorOf(c.db.Exec("DELETE FROM concordat_outbox")))
	err := service.WithTx(t.Context(), func(ctx context.Context, tx Tx) error {
		return service.Publish(ctx, tx, event)
	})
	if v.Refused {
		contains(t, err, "concordat: ")
		return
	}
	must(t, err)
	var id string
	var key, payload []byte
	must(t, c.db.QueryRow("SELECT event_id, "+c.keyColumn+", payload FROM concordat_outbox").Scan(&id, &key, &payload))
	equal(t, []any{id, string(key), payload == nil}, []any{cmp.Or(v.Returned, id), event.Key, v.Sent == nil})
	equal(t, hex.EncodeToString(payload), repeat(*cmp.Or(v.Sent, new(string))))
}

func isApplied[Tx any](t *testing.T, service *concordat.Participants[Tx], consumer string, record any) (hasRun bool) {
	must(t, service.Once(t.Context(), consumer, record, func(context.Context, Tx) error { hasRun = true; return nil }))
	return hasRun
}

func (c eventCases[Tx]) once(t *testing.T, v onceVector) {
	service := newService(c.store, concordat.Options{})
	var applied []bool
	for _, one := range v.Records {
		stamp := time.UnixMilli(cmp.Or(one.TimeMS, 1766476800000))
		record := kafkaGoMessage{cmp.Or(one.Topic, "order"), one.Partition, one.Offset, stamp, nil}
		for _, pair := range one.Headers {
			record.Headers = append(record.Headers, header[string]{pair[0], unhex(t, pair[1])})
		}
		applied = append(applied, isApplied(t, service, v.Name, record))
	}
	equal(t, applied, v.Applied)
}

func (c eventCases[Tx]) unknown(t *testing.T) {
	must(t, errorOf(c.db.Exec("INSERT INTO concordat_inbox_position (consumer, topic, "+c.partitionColumn+
		", next_offset, newest_ms, updated_at) VALUES ('late', 'order', 0, 9, 0, now())")))
	record := concordat.Record{Topic: "order", Offset: 3, Time: time.Unix(1e9, 0)}
	service := newService(c.store, concordat.Options{})
	for range 2 {
		err := service.Once(t.Context(), "late", record, nil)
		equal(t, errors.Is(err, concordat.ErrUnknownRecord), true)
		contains(t, err, "offset 3 of order[0]")
	}
	labels := map[string]string{"consumer": "late", "result": "unknown"}
	equal(t, metric(service, "concordat_inbox_records_total", labels), 2)
}

// notBegunAt returns the errors of a submission and of a joined transaction.
func notBegunAt(t *testing.T, url string, deadline time.Duration) []error {
	client := concordat.NewClient(url, concordat.ClientOptions{Deadline: deadline})
	failures := []error{
		errorOf(client.Submit(t.Context(), "x", branches)),
		client.Transaction(t.Context(), concordat.TransactionOptions{}, func(context.Context) error { return nil }),
	}
	for _, err := range failures {
		equal(t, errors.Unwrap(err), concordat.ErrNotBegun)
	}
	return failures
}

func (c eventCases[Tx]) block(t *testing.T) {
	cursor := newService(c.store, concordat.Options{}).Cursor("blocking", "order", 0)
	cursor.Offset = 4
	must(t, cursor.Resume(t.Context()))
	for range 12 {
		equal(t, cursor.Process(t.Context(), concordat.Record{Topic: "order", Offset: 4}, nil, nil,
			func(context.Context, Tx) error { return errOwn }), errOwn)
	}
	equal(t, cursor.Offset, 4)
}

func (c eventCases[Tx]) park(t *testing.T) {
	cursor := newService(c.store, concordat.Options{}).Cursor("parking", "order", 0)
	must(t, cursor.Resume(t.Context()))
	equal(t, cursor.Offset, -1)
	cursor.Offset, cursor.Checkpoint, cursor.MaxAttempts = 4, "\x00", 3
	must(t, cursor.Resume(t.Context()))
	process := func(handle func(context.Context, Tx) error) error {
		return cursor.Process(t.Context(), concordat.Record{Topic: "order", Offset: 4}, nil, []byte{0xff}, handle)
	}
	contains(t, process(func(ctx context.Context, tx Tx) error {
		return fmt.Errorf("without a code: %v", c.store.Query(ctx, &tx, nil, c.endSession))
	}), "without a code")
	if strings.HasPrefix(c.endSession, "KILL") {
		for _, number := range []string{"3", "1020", "1206", "3100", "3101", "3572"} {
			contains(t, process(func(ctx context.Context, tx Tx) error {
				return c.store.Query(ctx, &tx, nil, "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = "+number)
			}), number)
		}
	}
	unanswered := notBegunAt(t, nobody(), 20*time.Millisecond)
	for _, outage := range append(unanswered, concordat.ErrNotBegun, concordat.ErrOutcomeUnknown) {
		contains(t, process(func(context.Context, Tx) error { return outage }), outage.Error())
	}
	contains(t, process(func(context.Context, Tx) error { return context.DeadlineExceeded }), "deadline")
	_, invalid := concordat.NewClient("", concordat.ClientOptions{}).Submit(t.Context(), "no valid xid", concordat.Submission{})
	contains(t, process(func(context.Context, Tx) error { return invalid }), "1 to 64 letters")
	must(t, process(func(context.Context, Tx) error { panic("a bug") }))
	equal(t, cursor.Offset, 5)
	equal(t, column(t, c.db, "SELECT payload FROM concordat_inbox_parked"), []string{"\xff"})
}

func (c eventCases[Tx]) retry(t *testing.T) {
	service := newService(c.store, concordat.Options{})
	cursor := service.Cursor("retrying", "order", 0)
	cursor.Offset, cursor.MaxAttempts = 1, 1
	must(t, cursor.Locate(t.Context(), &concordat.PartitionRange{First: 4, End: 9}))
	record := concordat.ParkedRecord{
		Topic: "order", Offset: 4, Time: time.UnixMilli(time.Now().UnixMilli()), Value: []byte{},
		Headers: []concordat.RecordHeader{{Key: "a"}, {Key: "a", Value: []byte{}}, {Key: "\xff", Value: []byte{0}}},
	}
	must(t, cursor.Process(t.Context(), record, nil, record.Value, func(context.Context, Tx) error { panic("a bug") }))
	cursor.StoreError(t.Context(), errors.New("a fetch has failed"))
	must(t, errorOf(c.db.Exec("UPDATE concordat_inbox_state SET failing_since = '2020-01-01' WHERE error_offset = 5")))
	service.MaintainInbox(t.Context(), "retrying")
	labels := map[string]string{"consumer": "retrying"}
	equal(t, metric(service, "concordat_inbox_parked_records", labels), 1)
	equal(t, metric(service, "concordat_inbox_lost_offsets", labels), 3)
	equal(t, metric(service, "concordat_inbox_blocked_seconds", labels) > 0, true)

	var seen []concordat.ParkedRecord
	for _, result := range []error{errors.New("still a bug"), nil} {
		handle := func(_ context.Context, _ Tx, parked concordat.ParkedRecord) error {
			seen = append(seen, parked)
			return result
		}
		must(t, errorOf(c.db.Exec("UPDATE concordat_inbox_retry SET is_requested = true")))
		must(t, cursor.Locate(t.Context(), nil))
		equal(t, []bool{cursor.Retry(t.Context(), handle), cursor.Retry(t.Context(), handle)}, []bool{true, false})
	}
	equal(t, seen, []concordat.ParkedRecord{record, record})
	equal(t, cursor.Offset, 5)
	equal(t, column(t, c.db, "SELECT consumer FROM concordat_inbox_retry"), nil)

	// An adapter that uses Resume never calls Retry, so its records must be read from Kafka again.
	cursor = service.Cursor("resuming", "order", 0)
	cursor.Offset, cursor.MaxAttempts = 4, 1
	must(t, cursor.Resume(t.Context()))
	must(t, cursor.Process(t.Context(), record, nil, nil, func(context.Context, Tx) error { panic("a bug") }))
	equal(t, column(t, c.db, "SELECT consumer FROM concordat_inbox_retry"), nil)
}

// errorsAfter returns the error of each kind of call that gets this answer.
func errorsAfter(t *testing.T, vector answerVector) []error {
	node := httptest.NewServer(http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		if strings.HasSuffix(request.URL.Path, "/open") {
			_, _ = fmt.Fprint(response, `{"state": "active"}`)
			return
		}
		response.WriteHeader(vector.Status)
		_, _ = fmt.Fprintf(response, `{"code": %q, "effect": "none"}`, vector.Code)
	}))
	defer node.Close()
	deadline := time.Minute
	if isRepeated := vector.Status >= 500 || vector.Status == 408 || vector.Status == 429; isRepeated {
		deadline = 10 * time.Millisecond
	}
	ctx, client := t.Context(), concordat.NewClient(node.URL, concordat.ClientOptions{Deadline: deadline})
	locks := client.Locks(concordat.LocksOptions{Owner: "shop"})
	defer locks.Close()
	hold := func(ctx context.Context, saga *concordat.Saga) error { return saga.Hold(ctx, "orders", 1) }
	return []error{
		errorOf(client.Submit(ctx, "x", branches)),
		client.Abort(ctx, "x"),
		client.Saga(ctx, "x", concordat.TransactionOptions{}, hold),
		client.Saga(ctx, "open", concordat.TransactionOptions{}, hold),
		client.Transaction(ctx, concordat.TransactionOptions{}, func(context.Context) error { return nil }),
		client.Cut(ctx, concordat.CutOptions{Attempts: 1}, nil),
		errorOf(locks.State(ctx, "till")),
	}
}

func (c eventCases[Tx]) failures(t *testing.T, vectors []failureVector, answers []answerVector) {
	equal(t, len(vectors) > 0 && len(answers) > 0, true)
	thrown := map[string]error{
		"TryLater": concordat.ErrTryLater, "OutcomeUnknown": concordat.ErrOutcomeUnknown, "Refused": concordat.Refuse("no"),
	}
	for _, answer := range answers {
		for call, err := range errorsAfter(t, answer) {
			name := fmt.Sprintf("call %d after %d %s", call, answer.Status, answer.Code)
			thrown[name], vectors = err, append(vectors, failureVector{Thrown: name, Waits: answer.Waits})
		}
	}
	quiet, _ := logged()
	cursor := newService(c.store, quiet).Cursor("failing", "order", 0)
	cursor.Offset, cursor.MaxAttempts = 0, 1
	must(t, cursor.Resume(t.Context()))
	for _, vector := range vectors {
		record := concordat.Record{Topic: "order", Offset: cursor.Offset, Time: time.Now()}
		err := cursor.Process(t.Context(), record, nil, nil, func(ctx context.Context, tx Tx) error {
			switch {
			case vector.Thrown != "":
				return thrown[vector.Thrown]
			case c.partitionColumn == "part":
				return c.store.Query(ctx, &tx, nil, vector.MySQL)
			}
			return c.store.Query(ctx, &tx, nil, vector.PostgreSQL)
		})
		if waits := err != nil; waits != vector.Waits {
			t.Errorf("%+v: %v", vector, err)
		}
	}
	must(t, errorOf(c.db.Exec("DELETE FROM concordat_inbox_parked WHERE consumer = 'failing'")))
}

func (c eventCases[Tx]) batch(t *testing.T) {
	must(t, errorOf(c.db.Exec("CREATE TABLE batched (id varchar(10) PRIMARY KEY)")))
	quiet, _ := logged()
	cursor := newService(c.store, quiet).Cursor("batching", "order", 0)
	cursor.MaxAttempts = 1
	must(t, cursor.Locate(t.Context(), &concordat.PartitionRange{}))
	committed := make(chan string, 100)
	// Each letter is the id of a record, and the row that its handler inserts.
	take := func(ids string, afterY func(context.Context, Tx) error) (int, error) {
		var batch []concordat.BatchRecord[Tx]
		for i, id := range strings.Split(ids, "") {
			record := concordat.Record{
				Topic: "order", Offset: cursor.Offset + int64(i), Time: time.Now(), Headers: map[string]string{"id": "\xff" + id},
			}
			batch = append(batch, concordat.BatchRecord[Tx]{Record: record, Handle: func(ctx context.Context, tx Tx) error {
				concordat.CurrentBranch(ctx).AfterCommit(func(context.Context) error { committed <- id; return nil })
				if err := c.store.Query(ctx, &tx, nil, "INSERT INTO batched VALUES ('"+id+"')"); err != nil || id != "y" {
					return err
				}
				return afterY(ctx, tx)
			}})
		}
		return cursor.ProcessBatch(t.Context(), batch)
	}
	expect := func(ids string, wanted int, hooks string) {
		t.Helper()
		taken, err := take(ids, func(context.Context, Tx) error { return nil })
		must(t, err)
		equal(t, taken, wanted)
		for _, id := range hooks {
			equal(t, <-committed, string(id))
		}
	}
	expect("aabac", 5, "abc")
	expect("bcdd", 4, "d")
	position := "SELECT concat(next_offset, ' ', skipped) FROM concordat_inbox_position WHERE consumer = 'batching'"
	equal(t, column(t, c.db, position), []string{"9 5"})

	failures := []func(context.Context, Tx) error{
		func(ctx context.Context, tx Tx) error { _ = c.store.Query(ctx, &tx, nil, "ROLLBACK"); return nil },
		func(context.Context, Tx) error { panic("a bug") },
	}
	if c.partitionColumn == "partition" {
		failures = append(failures, func(ctx context.Context, tx Tx) error { return c.store.Query(ctx, &tx, nil, "COMMIT") })
	}
	for _, failure := range failures {
		cursor = newService(c.store, quiet).Cursor("batching", "order", 0) // which knows of no failure
		cursor.Offset, cursor.MaxAttempts = 9, 1
		must(t, cursor.Locate(t.Context(), nil))
		contains(t, errorOf(take("xyz", failure)), "in a batch")
		equal(t, cursor.Offset, 9)
	}
	expect("xyzvw", 1, "x") // one attempt would have parked it
	expect("yzvw", 1, "y")
	expect("zvw", 1, "z")
	expect("vw", 2, "vw")
	equal(t, strings.Join(column(t, c.db, "SELECT id FROM batched ORDER BY id"), ""), "abcdvwxyz")
}

func (c eventCases[Tx]) chooseIDs(t *testing.T) {
	options, lines := logged()
	service := newService(c.store, options)
	applied := func(consumer string, idOf func(any) string) (values string) {
		cursor := service.Cursor(consumer, "order", 0)
		cursor.IDOf = idOf
		must(t, cursor.Locate(t.Context(), &concordat.PartitionRange{}))
		for _, value := range []string{"a", "a", "b", "c"} {
			headers := map[string]string{"id": "7", "ce_id": "7", "line": value}
			record := concordat.Record{Topic: "order", Offset: cursor.Offset, Time: time.Now(), Headers: headers}
			handle := func(context.Context, Tx) error { values += value; return nil }
			must(t, cursor.Process(t.Context(), record, nil, []byte(value), handle))
		}
		return values
	}
	equal(t, applied("header", nil), "a")
	equal(t, applied("line", func(record any) string { return record.(concordat.Record).Headers["line"] }), "abc")
	equal(t, applied("position", func(any) string { return "" }), "aabc")
	equal(t, metric(service, "concordat_inbox_id_conflicts_total", map[string]string{"consumer": "header"}), 2)
	equal(t, lines.count("IDOf"), 1)
}

func (c eventCases[Tx]) trim(t *testing.T) {
	record := concordat.Record{Topic: "order", Time: time.Now()}
	equal(t, isApplied(t, newService(c.store, concordat.Options{}), "expired", record), true)
	must(t, errorOf(c.db.Exec("UPDATE concordat_inbox_id SET day = '2020-01-01' WHERE consumer = 'expired'")))
	must(t, errorOf(c.db.Exec("INSERT INTO concordat_inbox_retention (id, days) VALUES (1, 8)")))
	equal(t, isApplied(t, newService(c.store, concordat.Options{}), "trimming", record), true)
	must(t, errorOf(c.db.Exec("DELETE FROM concordat_inbox_retention")))
	equal(t, column(t, c.db, "SELECT topic FROM concordat_inbox_id WHERE consumer = 'expired'"), nil)
}

func aReadOnlyConnectionIsDropped[Tx any](t *testing.T, store concordat.Store[Tx]) {
	service, record := newService(store, concordat.Options{}), concordat.Record{Topic: "order"}
	must(t, store.Query(t.Context(), nil, nil, "SET default_transaction_read_only = on"))
	contains(t, service.Once(t.Context(), "demoted", record, nil), "25006")
	equal(t, isApplied(t, service, "demoted", record), true)
}

func TestServersOnceNoticesAnIgnoredDeadlock(t *testing.T) {
	observer, service := emptySeats(t), onMySQL(t, openMySQL(t, mysqlDSN(t)), concordat.Options{})
	record := concordat.Record{Topic: "seats", Time: time.Now()}
	equal(t, isApplied(t, service, "careless", record), true) // the next transaction is smaller than its rival
	record.Offset++
	contains(t, service.Once(t.Context(), "careless", record, func(ctx context.Context, tx *sql.Tx) error {
		must(t, takeSeat(ctx, tx, 1))
		_ = loseDeadlock(t, func(seat int) error { return takeSeat(ctx, tx, seat) })
		return takeSeat(ctx, tx, 2)
	}), "1213")
	equal(t, column(t, observer, takenSeats), nil)
}

func TestFlawedEventsAreRefused(t *testing.T) {
	pool := database(t)
	db := openGORM(t, pool)
	tx := db.Begin()
	defer tx.Rollback()
	service := newService(concordat.GORM(db), concordat.Options{})
	check := func(handle *gorm.DB, event concordat.Event, flaw string) {
		contains(t, service.Publish(t.Context(), handle, event), flaw)
	}
	check(tx, concordat.Event{Topic: "order", Payload: []byte{0}}, "base64")
	check(db, concordat.Event{Topic: "order"}, "concordat: autocommit:")
	equal(t, takeEvents(t, pool), nil)
	check(tx, concordat.Event{Topic: "order", Headers: map[string]string{"id": "7"}}, "header id")
	large := concordat.Event{Topic: "order", Payload: strings.Repeat("a", 900_000)}
	check(tx, large, "MaxPayloadBytes")
	roomy := newService(concordat.GORM(db), concordat.Options{MaxPayloadBytes: 2_000_000})
	must(t, roomy.Publish(t.Context(), tx, large))
}
