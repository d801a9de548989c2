package shop;

import concordat.Participants;
import concordat.Refused;
import concordat.spring.ConcordatParticipant;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.simple.JdbcClient;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/** A service that takes part, with Spring Boot. */
@RestController
@SpringBootApplication(proxyBeanMethods = false)
public record Orders(JdbcClient database, Participants participants) {
    record PlaceOrder(String order, int quantity) {}

    record Placed(String order) {}

    @ConcordatParticipant("orders")
    Placed place(PlaceOrder order) {
        if (order.quantity() < 1) {
            throw new Refused("quantity must be positive");
        }
        database.sql("INSERT INTO orders VALUES (?, ?)")
                .params(order.order(), order.quantity())
                .update();
        return new Placed(order.order());
    }

    @ConcordatParticipant.Undo("orders")
    void cancel(PlaceOrder order, Placed placed) {
        database.sql("DELETE FROM orders WHERE id = ?").param(placed.order()).update();
    }

    @GetMapping("/readyz")
    ResponseEntity<String> ready() {
        var problem = participants.problem();
        return ResponseEntity.status(problem.isEmpty() ? 200 : 503).body(problem.orElse("ready"));
    }

    public static void main(String[] args) {
        SpringApplication.run(Orders.class, args);
    }
}
