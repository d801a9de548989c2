package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"example.org/concordat.git/participant-sdk/go/internal/adapters"
	"example.org/concordat.git/participant-sdk/go/internal/events"
)

const (
	receiveAll = `SELECT string_agg(%s(
    r->>0, r->>1, (r->>2)::int, (r->>3)::bigint, (r->>4)::bigint, decode(r->>5, 'base64'), decode(r->>6, 'base64'),
    (r->>7)::bigint, (r->>8)::int, r->>9, (r->>10)::int, (r->>11)::bigint, (r->>12)::bigint, NULL, NULL,
    (r->>15)::boolean)::text, '') FROM jsonb_array_elements($1::text::jsonb) r`
	addSkipped = `UPDATE %s SET skipped = skipped + $1
 WHERE consumer = $2 AND topic = $3 AND partition = $4 RETURNING 1`
	guardBatch = "DECLARE concordat_batch NO SCROLL CURSOR WITH HOLD FOR SELECT %s()"
)

// ReceiveAll stores the ids of one partition's records, and passes their verdicts to the work. A cursor keeps the work
// from committing the ids before all effects.
func (db *Database) ReceiveAll(
	ctx context.Context, tx adapters.QueryFunc, consumer string, records []events.Record, work func([]string) error,
) error {
	newest := slices.MaxFunc(records, func(a, b events.Record) int { return a.Time.Compare(b.Time) })
	moves := func(i int) bool { return i == 0 || i == len(records)-1 || records[i].Offset == newest.Offset }
	rows := make([][]any, len(records))
	for i, record := range records {
		rows[i] = append(record.ReceiveArguments(consumer), moves(i))
	}
	text, err := json.Marshal(rows)
	if err != nil {
		return err
	}
	answer, err := selectText(ctx, tx, fmt.Sprintf(receiveAll, db.qualified("receive")), []any{string(text)})
	verdicts, skipped := strings.Split(answer, ""), 0
	for i, verdict := range verdicts {
		if verdict != events.New && !moves(i) {
			skipped++
		}
	}
	if skipped > 0 {
		statement := fmt.Sprintf(addSkipped, db.qualified("inbox_position"))
		err = tx(ctx, new(int), statement, skipped, consumer, newest.Topic, newest.Partition)
	}
	if err == nil {
		err = tx(ctx, nil, fmt.Sprintf(guardBatch, db.qualified("refuse_commit")))
	}
	if err == nil {
		err = work(verdicts)
	}
	if err != nil {
		return err
	}
	return tx(ctx, nil, "CLOSE concordat_batch")
}
