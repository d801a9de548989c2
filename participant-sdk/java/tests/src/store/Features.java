package store;

import concordat.Branch;
import concordat.Client;
import concordat.Event;
import concordat.Events;
import concordat.Submission;
import concordat.spring.ConcordatParticipant;

import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.stereotype.Component;

import store.Branches.PlaceOrder;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;

/** The code that the manual shows for hooks, events, reservations and the client. */
@Component
class Features {
    record Seat(String id) {}

    record Booking(String number) {}

    final List<String> mails = new CopyOnWriteArrayList<>();
    private final JdbcClient database;
    private final Store.Shop shop;
    private final Events events;

    Features(JdbcClient database, Store.Shop shop, Events events) {
        this.database = database;
        this.shop = shop;
        this.events = events;
    }

    @ConcordatParticipant("announced")
    void announce(PlaceOrder order) {
        Branch branch = Branch.current();
        branch.publish(Event.of("order", order).withKey(order.order()).withType("order.placed"));
        branch.afterCommit(() -> mails.add("thank you for " + order.order()));
    }

    void receive(ConsumerRecord<String, String> record) {
        events.once("shipping", record, connection -> shop.place(record.key(), 1));
    }

    @ConcordatParticipant.Reserve("seats")
    void reserve(Seat seat) {
        database.sql("INSERT INTO seat VALUES (?, 'reserved')").param(seat.id()).update();
    }

    @ConcordatParticipant.Confirm("seats")
    void confirm(Seat seat) {
        database.sql("UPDATE seat SET state = 'sold' WHERE id = ?").param(seat.id()).update();
    }

    @ConcordatParticipant.Release("seats")
    void release(Seat seat) {
        database.sql("DELETE FROM seat WHERE id = ?").param(seat.id()).update();
    }

    static CompletableFuture<Booking> book(Client client, String xid) {
        Submission trip =
                new Submission()
                        .step("hotel", "hotels", Map.of("city", "Rome"))
                        .timeout(Duration.ofMinutes(1));
        return client.submitAsync(xid, trip)
                .thenApply(saga -> client.result(saga, "hotel", Booking.class));
    }
}
