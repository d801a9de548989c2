package concordat.internal.shared;

import java.util.Optional;
import java.util.Set;

/** Looks at classes of drivers and frameworks on which the library does not depend. */
public final class Reflection {
    private Reflection() {}

    public static boolean isPresent(String className) {
        return find(className).isPresent();
    }

    public static Optional<Class<?>> find(String className) {
        try {
            return Optional.of(Class.forName(className, false, Reflection.class.getClassLoader()));
        } catch (ClassNotFoundException | LinkageError e) {
            return Optional.empty();
        }
    }

    /** Returns true if the class of the value, or a superclass, has one of the names. */
    public static boolean isInstance(Object value, Set<String> classNames) {
        for (Class<?> type = value.getClass(); type != null; type = type.getSuperclass()) {
            if (classNames.contains(type.getName())) {
                return true;
            }
        }
        return false;
    }

    /** Calls a public method without arguments. The result is empty if there is no such method. */
    public static Optional<Object> get(Object target, String method) {
        try {
            return Optional.ofNullable(target.getClass().getMethod(method).invoke(target));
        } catch (ReflectiveOperationException e) {
            return Optional.empty();
        }
    }
}
