package concordat.internal.shared;

import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/** Builds the wrappers of JDBC objects. */
public final class Proxies {
    /** Programs may cast a connection or a statement to an interface of its driver. */
    private static final ClassValue<List<Class<?>>> INTERFACES =
            new ClassValue<>() {
                @Override
                protected List<Class<?>> computeValue(Class<?> type) {
                    Set<Class<?>> all = new LinkedHashSet<>();
                    for (Class<?> one = type; one != null; one = one.getSuperclass()) {
                        all.addAll(List.of(one.getInterfaces()));
                    }
                    all.removeIf(one -> !Modifier.isPublic(one.getModifiers()));
                    return List.copyOf(all);
                }
            };

    private Proxies() {}

    /** Returns a proxy with the interfaces of the target. It equals only itself. */
    public static <T> T of(Object target, Class<T> declared, InvocationHandler handler) {
        Set<Class<?>> interfaces = new LinkedHashSet<>(INTERFACES.get(target.getClass()));
        interfaces.add(declared);
        return declared.cast(
                Proxy.newProxyInstance(
                        target.getClass().getClassLoader(),
                        interfaces.toArray(Class<?>[]::new),
                        (proxy, method, arguments) ->
                                switch (method.getName()) {
                                    case "equals" -> proxy == arguments[0];
                                    case "hashCode" -> System.identityHashCode(proxy);
                                    case "toString" -> target.toString();
                                    default -> handler.invoke(proxy, method, arguments);
                                }));
    }

    public static Object forward(Object target, Method method, Object[] arguments)
            throws Throwable {
        try {
            return method.invoke(target, arguments);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        }
    }
}
