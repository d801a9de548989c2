package concordat.spring;

import concordat.Joining;
import concordat.Results;
import concordat.TransactionOptions;

import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.TargetClassAware;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.StaticMethodMatcherPointcutAdvisor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.convert.DurationStyle;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.Ordered;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;
import org.springframework.util.StringUtils;

import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.UndeclaredThrowableException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/** Runs the methods with {@link GlobalTransactional} in joined transactions. */
@SuppressWarnings("serial") // it is never serialized
final class GlobalTransactionAdvisor extends StaticMethodMatcherPointcutAdvisor {
    private static final String LOCAL_ADVISOR =
            "org.springframework.transaction.config.internalTransactionAdvisor";

    private final ConfigurableListableBeanFactory beans;

    GlobalTransactionAdvisor(ConfigurableListableBeanFactory beans) {
        this.beans = beans;
        setClassFilter(GlobalTransactionAdvisor::isCandidate);
        setAdvice((MethodInterceptor) this::invoke);
    }

    /** Returns true if a bean has the annotation. It throws if an annotation cannot work. */
    static boolean isUsed(ConfigurableListableBeanFactory beans) {
        return !methodsOf(beans).isEmpty();
    }

    static List<Method> methodsOf(ConfigurableListableBeanFactory beans) {
        List<Method> found = new ArrayList<>();
        for (String name : beans.getBeanDefinitionNames()) {
            Class<?> type =
                    beans.containsSingleton(name)
                                    && beans.getSingleton(name) instanceof TargetClassAware proxy
                            ? proxy.getTargetClass()
                            : beans.getType(name, false);
            if (type != null && isCandidate(type)) {
                for (Method method : annotatedMethods(ClassUtils.getUserClass(type))) {
                    check(method, find(method, type), beans);
                    found.add(method);
                }
            }
        }
        return found;
    }

    private static Set<Method> annotatedMethods(Class<?> type) {
        return MethodIntrospector.selectMethods(
                type, (ReflectionUtils.MethodFilter) method -> find(method, type) != null);
    }

    private static void check(
            Method method, GlobalTransactional annotation, ConfigurableListableBeanFactory beans) {
        if ((method.getModifiers() & (Modifier.PRIVATE | Modifier.STATIC | Modifier.FINAL)) != 0) {
            throw new IllegalStateException(
                    "@GlobalTransactional has no effect on "
                            + method
                            + ": it must not be private, static or final");
        }
        options(annotation, beans);
    }

    private static boolean isCandidate(Class<?> type) {
        return !type.getName().startsWith("org.springframework.")
                && AnnotationUtils.isCandidateClass(type, GlobalTransactional.class);
    }

    private static GlobalTransactional find(Method method, Class<?> type) {
        Method specific = AopUtils.getMostSpecificMethod(method, type);
        GlobalTransactional own =
                AnnotatedElementUtils.findMergedAnnotation(specific, GlobalTransactional.class);
        if (own != null
                || !Modifier.isPublic(specific.getModifiers())
                || Modifier.isStatic(specific.getModifiers())
                || ReflectionUtils.isObjectMethod(specific)) {
            return own;
        }
        return AnnotatedElementUtils.findMergedAnnotation(
                ClassUtils.getUserClass(type), GlobalTransactional.class);
    }

    private static TransactionOptions options(
            GlobalTransactional annotation, ConfigurableListableBeanFactory beans) {
        String timeout = beans.resolveEmbeddedValue(annotation.timeout());
        if (!StringUtils.hasText(timeout)) {
            return TransactionOptions.DEFAULT;
        }
        if (!timeout.matches("[1-9][0-9]*(ms|s|m|h|d)|P.+")) {
            throw new IllegalArgumentException(
                    "the timeout \""
                            + timeout
                            + "\" of @GlobalTransactional needs a number and a unit, as in 30s");
        }
        return TransactionOptions.ofTimeout(DurationStyle.detectAndParse(timeout));
    }

    @Override
    public boolean matches(Method method, Class<?> type) {
        return find(method, type) != null;
    }

    /** Runs directly around `@Transactional`, whatever order the application has given that. */
    @Override
    public int getOrder() {
        int local =
                beans.getSingleton(LOCAL_ADVISOR) instanceof Ordered advisor
                        ? advisor.getOrder()
                        : LOWEST_PRECEDENCE;
        return local == HIGHEST_PRECEDENCE ? local : local - 1;
    }

    private Object invoke(MethodInvocation call) throws Exception {
        Class<?> type = AopUtils.getTargetClass(call.getThis());
        GlobalTransactional annotation = find(call.getMethod(), type);
        String name =
                annotation.name().isEmpty()
                        ? type.getSimpleName() + "." + call.getMethod().getName()
                        : annotation.name();
        return beans.getBean(Joining.class)
                .transaction(
                        name,
                        options(annotation, beans),
                        annotation.isolation(),
                        connection -> proceed(call));
    }

    private static Object proceed(MethodInvocation call) throws Exception {
        try {
            Object value = call.proceed();
            Results.await(value);
            return value;
        } catch (Exception | Error thrown) {
            throw thrown;
        } catch (Throwable other) {
            throw new UndeclaredThrowableException(other);
        }
    }
}
