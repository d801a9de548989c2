package concordat.spring;

import com.fasterxml.jackson.databind.JsonNode;

import concordat.Participants;
import concordat.PayloadCodec;
import concordat.Reservation;
import concordat.spring.ConcordatParticipant.Confirm;
import concordat.spring.ConcordatParticipant.Release;
import concordat.spring.ConcordatParticipant.Reserve;
import concordat.spring.ConcordatParticipant.Undo;

import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.ApplicationListener;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.SmartLifecycle;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.core.annotation.MergedAnnotations;
import org.springframework.util.ReflectionUtils;

import java.lang.System.Logger.Level;
import java.lang.annotation.Annotation;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;

/**
 * Finds the annotated methods and starts the participants, before the web server takes calls. When
 * the application closes, it drains and stops them.
 */
final class ParticipantMethods
        implements SmartInitializingSingleton, ApplicationListener<ContextClosedEvent> {
    private static final List<Class<? extends Annotation>> KINDS =
            List.of(
                    ConcordatParticipant.class,
                    Undo.class,
                    Reserve.class,
                    Confirm.class,
                    Release.class);

    /** The three methods of a reservation. */
    private record ReservationMethods(BeanMethod reserves, BeanMethod confirms, BeanMethod releases)
            implements Reservation.WithResult<JsonNode> {
        @Override
        public Object reserveWithResult(Connection connection, JsonNode payload) throws Exception {
            return reserves.callForJson(payload);
        }

        @Override
        public void confirm(Connection connection, JsonNode payload) throws Exception {
            confirms.call(payload);
        }

        @Override
        public void release(Connection connection, JsonNode payload) throws Exception {
            releases.call(payload);
        }

        @Override
        public boolean releaseWhenBegun() {
            return AnnotatedElementUtils.findMergedAnnotation(reserves.method(), Reserve.class)
                    .releaseWhenBegun();
        }
    }

    private final ConfigurableApplicationContext application;
    private final ObjectProvider<Participants> participants;
    private final Runnable endEarlyRecovery;
    private final Map<Class<?>, Map<String, BeanMethod>> found = new HashMap<>();
    private Participants started;
    private volatile boolean isClosing;

    ParticipantMethods(
            ConfigurableApplicationContext application,
            ObjectProvider<Participants> participants,
            Runnable endEarlyRecovery) {
        this.application = application;
        this.participants = participants;
        this.endEarlyRecovery = endEarlyRecovery;
    }

    /** Returns the methods of the class that have one of the annotations. */
    static Set<Method> annotatedMethods(Class<?> type) {
        if (type == null
                || type.getName().startsWith("org.springframework.")
                || !AnnotationUtils.isCandidateClass(type, KINDS)) {
            return Set.of();
        }
        ReflectionUtils.MethodFilter isAnnotated =
                method -> KINDS.stream().anyMatch(annotationsOf(method)::isPresent);
        return MethodIntrospector.selectMethods(type, isAnnotated);
    }

    private static MergedAnnotations annotationsOf(Method method) {
        return MergedAnnotations.from(method, MergedAnnotations.SearchStrategy.TYPE_HIERARCHY);
    }

    @Override
    public void afterSingletonsInstantiated() {
        findMethods();
        methods(ConcordatParticipant.class)
                .forEach((name, method) ->
                        service()
                                .on(
                                        name,
                                        JsonNode.class,
                                        (connection, payload) -> method.callForJson(payload)));
        addReservations();
        methods(Undo.class)
                .forEach((name, method) -> {
                    if (!service().names().contains(name)) {
                        throw new IllegalStateException(
                                "@ConcordatParticipant.Undo without a @ConcordatParticipant: "
                                        + name);
                    }
                    service()
                            .undo(
                                    name,
                                    JsonNode.class,
                                    JsonNode.class,
                                    (connection, payload, result) -> method.call(payload, result));
                });
        application
                .getBeanProvider(JoiningStart.class)
                .ifAvailable(JoiningStart::afterSingletonsInstantiated);
        started = participants.getIfAvailable();
        if (started != null && !started.names().isEmpty()) {
            application.getBean(BeanWatching.class).requireWatchedPools();
            started.start();
            warnOfOpenInView();
        }
        endEarlyRecovery.run();
    }

    @Override
    public void onApplicationEvent(ContextClosedEvent event) {
        if (event.getApplicationContext() == application) {
            isClosing = true;
        }
    }

    /**
     * Runs the action in a phase of the shutdown. Spring also stops the phases of a context that it
     * only pauses, but participants cannot start again.
     */
    SmartLifecycle atShutdown(int phase, Consumer<Participants> action) {
        return new Phase(
                phase,
                () -> {},
                () -> {
                    if (isClosing && started != null) {
                        action.accept(started);
                    }
                });
    }

    private void findMethods() {
        ConfigurableListableBeanFactory beans = application.getBeanFactory();
        PayloadCodec codec = new ApplicationCodec(beans);
        for (String bean : beans.getBeanDefinitionNames()) {
            for (Method method :
                    annotatedMethods(AutoProxyUtils.determineTargetClass(beans, bean))) {
                for (Class<? extends Annotation> kind : KINDS) {
                    boolean isNewWork = kind == ConcordatParticipant.class || kind == Reserve.class;
                    BeanMethod handler = new BeanMethod(beans, codec, bean, method, isNewWork);
                    annotationsOf(method)
                            .get(kind)
                            .getValue("value", String.class)
                            .ifPresent(
                                    name -> add(kind, beans.resolveEmbeddedValue(name), handler));
                }
            }
        }
    }

    private void add(Class<?> kind, String name, BeanMethod method) {
        if (methods(kind).putIfAbsent(name, method) != null) {
            throw new IllegalArgumentException(name + " is there twice");
        }
    }

    private Map<String, BeanMethod> methods(Class<?> kind) {
        return found.computeIfAbsent(kind, key -> new LinkedHashMap<>());
    }

    private void addReservations() {
        Set<String> names = methods(Reserve.class).keySet();
        if (!names.equals(methods(Confirm.class).keySet())
                || !names.equals(methods(Release.class).keySet())) {
            throw new IllegalStateException(
                    "each reservation needs methods with @ConcordatParticipant.Reserve, .Confirm and .Release");
        }
        for (String name : names) {
            service()
                    .reservation(
                            name,
                            JsonNode.class,
                            new ReservationMethods(
                                    methods(Reserve.class).get(name),
                                    methods(Confirm.class).get(name),
                                    methods(Release.class).get(name)));
        }
    }

    private void warnOfOpenInView() {
        if (application.containsBean("openEntityManagerInViewInterceptor")
                && application.getBeanFactory().containsSingleton("concordatClient")) {
            System.getLogger("concordat")
                    .log(
                            Level.WARNING,
                            "with open-in-view a request keeps its connection while it submits, and the "
                                    + "service's own branches wait for the pool: set spring.jpa.open-in-view=false");
        }
    }

    private Participants service() {
        return participants.getIfAvailable(() -> {
            throw new IllegalStateException(
                    "@ConcordatParticipant needs a DataSource and its transaction "
                            + "manager, or a bean of the class "
                            + Participants.class.getName());
        });
    }
}
