package concordat.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * A method of a bean that takes part in transactions under this name. It gets the payload, in the
 * type of its parameter, and may return the result of a saga's step. It runs in a transaction of
 * the service's transaction manager, which the services that it calls join.
 */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface ConcordatParticipant {
    String value();

    /**
     * A method that undoes a step of a saga, which the participant of this name did. It gets the
     * payload, and then the step's result if it wants it.
     */
    @Documented
    @Retention(RetentionPolicy.RUNTIME)
    @Target(ElementType.METHOD)
    @interface Undo {
        String value();
    }
}
