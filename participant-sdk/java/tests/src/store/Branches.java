package store;

import concordat.Refused;
import concordat.spring.ConcordatParticipant;

import org.springframework.stereotype.Component;

import store.Store.Shop;

import java.math.BigDecimal;
import java.util.List;
import java.util.concurrent.CompletableFuture;

@Component
class Branches {
    record PlaceOrder(String order, int quantity) {}

    private final Shop shop;

    Branches(Shop shop) {
        this.shop = shop;
    }

    @ConcordatParticipant("orders")
    PlaceOrder place(PlaceOrder order) {
        shop.place(order.order(), order.quantity());
        return order;
    }

    @ConcordatParticipant.Undo("orders")
    void cancel(PlaceOrder order) {
        shop.cancel(order.order());
    }

    /** Work that takes no notice of a failure which has marked the transaction for rollback. */
    @ConcordatParticipant("careless")
    void careless(PlaceOrder order) {
        try {
            shop.place(order.order(), 0);
        } catch (IllegalArgumentException e) {
            shop.place(order.order(), 1);
        }
    }

    @ConcordatParticipant("promised")
    CompletableFuture<Void> promise(PlaceOrder order) {
        shop.place(order.order(), 1);
        return order.quantity() > 1
                ? CompletableFuture.failedFuture(new Refused("too many"))
                : CompletableFuture.completedFuture(null);
    }

    @ConcordatParticipant.Undo("promised")
    CompletableFuture<Void> breakPromise(PlaceOrder order) {
        return CompletableFuture.failedFuture(new Refused("too late"));
    }

    @ConcordatParticipant("bank")
    List<BigDecimal> pay(List<BigDecimal> amounts) {
        return amounts;
    }
}
