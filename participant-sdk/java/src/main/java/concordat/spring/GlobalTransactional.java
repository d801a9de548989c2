package concordat.spring;

import concordat.Isolation;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Runs a method of a bean, its database work and the endpoints that it calls as one transaction.
 * Every exception rolls back, also a checked one. `@Transactional` on this method or below it
 * joins. On a class it applies to all public methods.
 *
 * <p>The method can also throw the exceptions of {@link concordat.Joining#transaction(String,
 * concordat.TransactionOptions, concordat.Joining.Work)}. As with `@Transactional`, a call from the
 * same object has no effect.
 *
 * <p>A private, static or final method stops the application's start.
 *
 * <p>Under open-in-view the method works in the view's session, and keeps its connection and its
 * place of `max-prepares` until the outcome. Spring's callbacks then run on its own thread.
 * Hibernate's `beforeTransactionCompletion` and JTA synchronizations run after the decision. If the
 * outcome is unknown, Hibernate and its cache see a rollback.
 *
 * <p>Joining is beta: see docs/reference/stability.md.
 */
@Documented
@Inherited
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.METHOD, ElementType.TYPE})
public @interface GlobalTransactional {
    /**
     * The time until the coordinators abort, such as `30s` or `${purchase.timeout}`. By default
     * they choose it.
     */
    String timeout() default "";

    /** What operators see. The default is the name of the class and the method. */
    String name() default "";

    /** The level of the method's own database work. By default its first transaction chooses it. */
    Isolation isolation() default Isolation.DEFAULT;
}
