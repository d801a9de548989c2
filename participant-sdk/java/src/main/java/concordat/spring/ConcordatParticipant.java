package concordat.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * A method of a bean that takes part in transactions under this name. It gets the payload, in the
 * type of its parameter, and may return a result. It runs in a transaction of the service's
 * transaction manager, which the services that it calls join.
 *
 * <p>The name may contain placeholders. A TransientDataAccessException or a failed optimistic lock
 * is a conflict. Only servlet filters with an order below -104 see the coordinator's request.
 */
@Documented
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.METHOD)
public @interface ConcordatParticipant {
    /**
     * Names the participant. The name may contain placeholders, such as ${spring.application.name}.
     */
    String value();

    /**
     * A method that undoes a step of a saga, which the participant of this name did. It gets the
     * payload, and then the step's result if it wants it.
     */
    @Documented
    @Retention(RetentionPolicy.RUNTIME)
    @Target(ElementType.METHOD)
    @interface Undo {
        /** Names the participant. */
        String value();
    }

    /**
     * A method that makes a {@link concordat.Reservation}. It gets the payload, and may return a
     * result. Its transaction commits at once.
     */
    @Documented
    @Retention(RetentionPolicy.RUNTIME)
    @Target(ElementType.METHOD)
    @interface Reserve {
        /** Names the participant. */
        String value();

        /** Runs the release also after this method has failed or was interrupted. */
        boolean releaseWhenBegun() default false;
    }

    /**
     * A method that makes a reservation final. It gets the payload, and runs again after an
     * exception.
     */
    @Documented
    @Retention(RetentionPolicy.RUNTIME)
    @Target(ElementType.METHOD)
    @interface Confirm {
        /** Names the participant. */
        String value();
    }

    /**
     * A method that cancels a reservation. It gets the payload, and runs again after an exception.
     */
    @Documented
    @Retention(RetentionPolicy.RUNTIME)
    @Target(ElementType.METHOD)
    @interface Release {
        /** Names the participant. */
        String value();
    }
}
