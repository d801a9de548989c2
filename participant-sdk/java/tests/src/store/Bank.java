package store;

import concordat.spring.ConcordatParticipant;

import jakarta.persistence.Entity;
import jakarta.persistence.EntityManager;
import jakarta.persistence.Id;
import jakarta.persistence.LockModeType;
import jakarta.persistence.Version;

import org.hibernate.annotations.Cache;
import org.hibernate.annotations.CacheConcurrencyStrategy;
import org.hibernate.envers.Audited;
import org.springframework.stereotype.Component;

import java.time.LocalDate;

/** Participants that use what Hibernate does around a commit. */
@Component
class Bank {
    @Entity(name = "account")
    @Audited
    static class Account {
        @Id String id;
        int money;
        @Version int version;
    }

    @Entity(name = "card")
    @Cache(usage = CacheConcurrencyStrategy.READ_WRITE)
    static class Card {
        @Id String id;
        boolean blocked;
    }

    @Entity(name = "voucher")
    @Cache(usage = CacheConcurrencyStrategy.NONSTRICT_READ_WRITE)
    static class Voucher {
        @Id String id;
        boolean blocked;
    }

    record Debit(String accountId, int amountInCents, LocalDate dueDate) {}

    private final EntityManager entities;
    volatile Runnable inWork;

    Bank(EntityManager entities) {
        this.entities = entities;
    }

    @ConcordatParticipant("debit")
    Debit debit(Debit debit) {
        entities.find(Account.class, debit.accountId()).money -= debit.amountInCents();
        entities.find(
                Account.class,
                debit.accountId() + "-limit",
                LockModeType.OPTIMISTIC_FORCE_INCREMENT);
        return debit;
    }

    @ConcordatParticipant("block")
    void block(String id) {
        entities.find(Card.class, id).blocked = true;
        entities.find(Voucher.class, id).blocked = true;
    }

    @ConcordatParticipant("any")
    void any() {
        inWork.run();
    }
}
