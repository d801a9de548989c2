package concordat.spring;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.util.RawValue;

import concordat.Participants;
import concordat.Refused;

import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.context.ApplicationListener;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.event.ContextClosedEvent;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.util.ReflectionUtils;

import java.lang.annotation.Annotation;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Type;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Function;

/**
 * Finds the annotated methods and starts the participants, before the web server takes calls. When
 * the application begins to close, it puts off new work.
 */
final class ParticipantMethods
        implements SmartInitializingSingleton, ApplicationListener<ContextClosedEvent> {
    private final ConfigurableApplicationContext application;
    private final ObjectProvider<Participants> participants;
    private PayloadMapper json;

    ParticipantMethods(
            ConfigurableApplicationContext application, ObjectProvider<Participants> participants) {
        this.application = application;
        this.participants = participants;
    }

    @Override
    public void afterSingletonsInstantiated() {
        json = PayloadMapper.of(application.getBeanFactory());
        Set<String> undone = new HashSet<>();
        each(
                ConcordatParticipant.class,
                ConcordatParticipant::value,
                (name, call) ->
                        service()
                                .on(
                                        name,
                                        JsonNode.class,
                                        (connection, payload) -> call.with(payload)));
        each(
                ConcordatParticipant.Undo.class,
                ConcordatParticipant.Undo::value,
                (name, call) -> {
                    undone.add(name);
                    service()
                            .undo(
                                    name,
                                    JsonNode.class,
                                    JsonNode.class,
                                    (connection, payload, result) -> call.with(payload, result));
                });
        Participants service = participants.getIfAvailable();
        if (service == null) {
            return;
        }
        undone.removeAll(service.names());
        if (!undone.isEmpty()) {
            throw new IllegalStateException(
                    "@ConcordatParticipant.Undo without a @ConcordatParticipant: " + undone);
        }
        if (!service.names().isEmpty()) {
            service.start();
        }
    }

    @Override
    public void onApplicationEvent(ContextClosedEvent event) {
        if (event.getApplicationContext() == application) {
            participants.ifAvailable(Participants::stop);
        }
    }

    private Participants service() {
        return participants.getIfAvailable(
                () -> {
                    throw new IllegalStateException(
                            "@ConcordatParticipant needs a DataSource and its transaction manager, or a bean of the class "
                                    + Participants.class.getName());
                });
    }

    private <A extends Annotation> void each(
            Class<A> kind, Function<A, String> name, BiConsumer<String, BeanMethod> take) {
        ConfigurableListableBeanFactory beans = application.getBeanFactory();
        for (String bean : beans.getBeanDefinitionNames()) {
            Class<?> type = AutoProxyUtils.determineTargetClass(beans, bean);
            if (type == null || !AnnotationUtils.isCandidateClass(type, kind)) {
                continue;
            }
            MethodIntrospector.MetadataLookup<A> lookup =
                    method -> AnnotatedElementUtils.findMergedAnnotation(method, kind);
            Map<Method, A> found = MethodIntrospector.selectMethods(type, lookup);
            found.forEach(
                    (method, annotation) ->
                            take.accept(name.apply(annotation), new BeanMethod(bean, method)));
        }
    }

    /** Calls a method of a bean, through its proxy if it has one. */
    private final class BeanMethod {
        private final String bean;
        private final Method method;

        BeanMethod(String bean, Method method) {
            this.bean = bean;
            this.method = method;
        }

        /** With as many values as the method has parameters. */
        RawValue with(JsonNode... told) throws Exception {
            Object target = application.getBeanFactory().getBean(bean);
            Method callable = AopUtils.selectInvocableMethod(method, target.getClass());
            ReflectionUtils.makeAccessible(callable);
            Type[] types = method.getGenericParameterTypes();
            Object[] values = new Object[types.length];
            for (int i = 0; i < types.length && i < told.length; i++) {
                values[i] = read(told[i], types[i]);
            }
            try {
                Object result = callable.invoke(target, values);
                return result == null ? null : new RawValue(json.write(result));
            } catch (InvocationTargetException e) {
                throw e.getCause() instanceof Exception thrown ? thrown : e;
            }
        }

        private Object read(JsonNode told, Type type) {
            try {
                return json.read(told.toString(), type);
            } catch (Exception e) { // of either Jackson
                String name =
                        type instanceof Class<?> ofValue
                                ? ofValue.getSimpleName()
                                : type.getTypeName();
                throw new Refused(
                        "the payload does not fit "
                                + name
                                + ": "
                                + String.valueOf(e.getMessage()).lines().findFirst().orElse(""));
            }
        }
    }
}
