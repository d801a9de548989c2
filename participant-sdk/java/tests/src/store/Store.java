package store;

import concordat.flyway.ConcordatMigration;

import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Id;
import jakarta.persistence.Table;

import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalEventListener;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;

/** An application with JPA that does not know Concordat. Branches adds it. */
@SpringBootApplication
class Store {
    record Placed(String order) {}

    @Bean
    ConcordatMigration concordatMigration() {
        return new ConcordatMigration();
    }

    @Entity
    @Table(name = "orders")
    static class Order {
        @Id String id;
        int quantity;
    }

    @Service
    static class Shop {
        private final EntityManager entities;
        private final ApplicationEventPublisher events;

        Shop(EntityManager entities, ApplicationEventPublisher events) {
            this.entities = entities;
            this.events = events;
        }

        @Transactional
        public void place(String id, int quantity) {
            if (quantity < 1) {
                throw new IllegalArgumentException("quantity must be positive");
            }
            Order order = new Order();
            order.id = id;
            order.quantity = quantity;
            entities.persist(order);
            events.publishEvent(new Placed(id));
        }

        @Transactional
        public void cancel(String id) {
            entities.remove(entities.find(Order.class, id));
        }
    }

    /** Counts what Spring runs around a commit. */
    @Service
    static class Callbacks {
        final List<String> heard = new CopyOnWriteArrayList<>();

        @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
        void before(Placed placed) {
            heard.add("before the commit of " + placed.order());
        }

        @TransactionalEventListener
        void after(Placed placed) {
            heard.add("after the commit of " + placed.order());
        }

        @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
        void rolledBack(Placed placed) {
            heard.add("after the rollback of " + placed.order());
        }
    }
}
