package concordat;

import static org.assertj.core.api.Assertions.assertThat;

import concordat.internal.participant.Blockers;
import concordat.internal.participant.Places;
import concordat.internal.participant.Places.Place;

import org.junit.jupiter.api.Test;

import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/** The rules of docs/internals/places.md that the scenes do not show. */
class PlacesTest {
    /** Returns two places that are taken, without a queue. */
    private static Places full(Blockers.Answer answer) {
        Places places = new Places(2, 0, xid -> false, new Blockers(() -> answer));
        assertThat(places.takeForCall("first")).isEqualTo(Place.ORDINARY);
        assertThat(places.takeForCall("second")).isEqualTo(Place.ORDINARY);
        return places;
    }

    /** On a busy machine the brief wait may end before the answer, so the call is repeated. */
    private static Place repeat(Places places, String xid) {
        return Stream.generate(() -> places.takeForCall(xid))
                .limit(1000)
                .filter(Objects::nonNull)
                .findFirst()
                .orElse(null);
    }

    @Test
    void aBlockerPassesAFullQueue() {
        Places places = full(new Blockers.Answer(Set.of("holder"), true));
        assertThat(repeat(places, "holder")).isEqualTo(Place.NOT_NEEDED);
        assertThat(places.takeForCall("other")).isNull();
    }

    @Test
    void transactionsThatAreOnlyPreparedShareTheSparePlace() {
        Places places = full(new Blockers.Answer(Set.of("one", "two"), false));
        assertThat(repeat(places, "one")).isEqualTo(Place.SPARE);
        assertThat(places.takeForCall("two")).isNull();
        places.release(Place.SPARE);
        assertThat(places.takeForPart("two", false)).isEqualTo(Place.SPARE);
    }

    @Test
    void noCallPassesASinglePlace() {
        Blockers blockers = new Blockers(() -> new Blockers.Answer(Set.of("holder"), true));
        Places places = new Places(1, 0, xid -> true, blockers);
        assertThat(places.takeForCall("first")).isEqualTo(Place.ORDINARY);
        assertThat(places.takeForCall("holder")).isNull();
    }

    @Test
    void aStopWaitsForACallThatHasPassed() throws InterruptedException {
        Places places = full(new Blockers.Answer(Set.of("holder"), true));
        repeat(places, "holder");
        places.release(Place.ORDINARY);
        places.release(Place.ORDINARY);
        long deadline = System.nanoTime() + 20_000_000;
        places.awaitIdle(deadline);
        assertThat(System.nanoTime() - deadline).isNotNegative();
    }
}
