package concordat.internal.postgres;

import concordat.internal.events.InboxRecord;
import concordat.internal.participant.Database;
import concordat.internal.participant.Dialect;
import concordat.internal.shared.Json;

import java.sql.Connection;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;

/**
 * Stores the ids of several records with one statement. A cursor keeps the handlers from committing
 * them before all effects.
 */
final class InboxBatch {
    private static final String RECEIVE_ALL =
            """
            SELECT string_agg(%s(
                r->>0, r->>1, (r->>2)::int, (r->>3)::bigint, (r->>4)::bigint, decode(r->>5, 'base64'),
                decode(r->>6, 'base64'), (r->>7)::bigint, (r->>8)::int, r->>9, (r->>10)::int,
                (r->>11)::bigint, (r->>12)::bigint, decode(r->>13, 'base64'), decode(r->>14, 'base64'),
                (r->>15)::boolean)::text, '') FROM jsonb_array_elements(?::text::jsonb) r
            """;
    private static final String ADD_SKIPPED =
            "UPDATE %s SET skipped = skipped + ?"
                    + " WHERE consumer = ? AND topic = ? AND partition = ? RETURNING 1";
    private static final String GUARD =
            "DECLARE concordat_batch NO SCROLL CURSOR WITH HOLD FOR SELECT %s()";

    private InboxBatch() {}

    static void receive(
            PostgresCalls postgres,
            Connection connection,
            String consumer,
            List<InboxRecord> records,
            Dialect.Receiver receiver)
            throws Exception {
        InboxRecord newest =
                Collections.max(records, Comparator.comparingLong(InboxRecord::timestamp));
        IntPredicate moves = at -> at == 0 || at == records.size() - 1 || records.get(at) == newest;
        List<List<Object>> rows = new ArrayList<>();
        for (InboxRecord record : records) {
            List<Object> row =
                    new ArrayList<>(Arrays.asList(record.receiveArguments(consumer, false)));
            row.add(moves.test(rows.size()));
            rows.add(row);
        }
        String sql = RECEIVE_ALL.formatted(postgres.qualified("receive"));
        String verdicts =
                (String) Database.query(connection, sql, Json.MAPPER.writeValueAsString(rows));
        long skipped =
                IntStream.range(0, records.size())
                        .filter(at -> verdicts.charAt(at) == '1' && !moves.test(at))
                        .count();
        if (skipped > 0) {
            sql = ADD_SKIPPED.formatted(postgres.qualified("inbox_position"));
            Database.query(connection, sql, skipped, consumer, newest.topic(), newest.partition());
        }
        Database.execute(connection, GUARD.formatted(postgres.qualified("refuse_commit")));
        for (int at = 0; at < records.size(); at++) {
            receiver.accept(at, verdicts.charAt(at));
        }
        Database.execute(connection, "CLOSE concordat_batch");
    }
}
