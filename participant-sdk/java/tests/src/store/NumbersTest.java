package store;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.fasterxml.jackson.databind.util.RawValue;

import concordat.Participants;
import concordat.Refused;
import concordat.Rehearsal;
import concordat.Reservation;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

import java.math.BigDecimal;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.List;

/** A handler gets the number that the client has sent, or the branch is refused. */
@NeedsDatabase
class NumbersTest {
    record Line(long quantity, BigDecimal price) {}

    private final Participants service = Participants.builder(Databases.shared()).build();
    private final Rehearsal shop = new Rehearsal(service);
    private final List<Object> received = new ArrayList<>();

    @AfterEach
    void stop() {
        service.close();
    }

    private static RawValue lines(String quantity) {
        return new RawValue("[{\"quantity\": " + quantity + ", \"price\": 100.00}]");
    }

    @Test
    void aLongTakesOnlyWholeNumbersInItsRange() {
        service.on("lines", Line[].class, (connection, lines) -> received.add(lines[0]));
        for (String wrong : List.of("1.9", "-0.5", "\"1.9\"", "18446744073709551611", "1e30")) {
            assertThatThrownBy(() -> shop.step("lines", lines(wrong)), wrong)
                    .isInstanceOf(Refused.class)
                    .hasMessageContaining("0.quantity");
        }
        List.of("20", "20.0", "2e1").forEach(whole -> shop.step("lines", lines(whole)));
        assertThat(received).hasSize(3).containsOnly(new Line(20, new BigDecimal("100.00")));
    }

    /** The release also stands for that of a reservation which an older version has accepted. */
    @Test
    void aReservationRefusesAFractionButItsReleaseRuns() {
        service.reservation(
                "fractions",
                Long.class,
                new Reservation<Long>() {
                    @Override
                    public void reserve(Connection connection, Long seats) {
                        received.add("reserve " + seats);
                    }

                    @Override
                    public void confirm(Connection connection, Long seats) {}

                    @Override
                    public void release(Connection connection, Long seats) {
                        received.add("release " + seats);
                    }

                    @Override
                    public boolean releaseWhenBegun() {
                        return true;
                    }
                });
        assertThatThrownBy(() -> shop.prepare("fractions", 1.9)).isInstanceOf(Refused.class);
        assertThat(received).containsExactly("release 1");
    }
}
