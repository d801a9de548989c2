package concordat.internal.adapters;

import concordat.internal.shared.MissingHook;
import concordat.internal.shared.Reflection;

import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Looks up the private classes and members that an adapter needs, and remembers the first that is
 * missing. It takes types by name, so that it loads without them. Call the lookups in a static
 * initializer.
 */
final class PrivateHooks {
    private final String library;
    private final String testedVersions;
    private String missing;

    PrivateHooks(String library, String testedVersions) {
        this.library = library;
        this.testedVersions = testedVersions;
    }

    /** Returns the class, or null. */
    Class<?> type(String name) {
        return needed(name, Reflection.find(name));
    }

    void constant(String owner, String name) {
        needed(
                owner + "." + name,
                Reflection.find(owner).map(Class::getEnumConstants).stream()
                        .flatMap(Arrays::stream)
                        .filter(one -> ((Enum<?>) one).name().equals(name))
                        .findAny());
    }

    /** Returns the method with exactly this signature, or null. */
    Method method(String result, String owner, String name, Class<?>... parameters) {
        return needed(
                owner + "." + name,
                methods(owner, name, parameters)
                        .filter(one -> one.getReturnType().getName().equals(result))
                        .findAny());
    }

    /** Returns the result of another kind of lookup, or null. */
    <T> T needed(String hook, Optional<T> found) {
        if (found.isEmpty() && missing == null) {
            missing = hook;
        }
        return found.orElse(null);
    }

    static Stream<Method> methods(String owner, String name, Class<?>... parameters) {
        try {
            return Arrays.stream(
                            Reflection.find(owner).map(Class::getMethods).orElse(new Method[0]))
                    .filter(one -> one.getName().equals(name))
                    .filter(one -> Arrays.equals(one.getParameterTypes(), parameters));
        } catch (LinkageError e) {
            return Stream.empty();
        }
    }

    boolean areComplete() {
        return missing == null;
    }

    /** Throws {@link MissingHook} unless all lookups have succeeded. */
    void require() {
        if (!areComplete()) {
            throw new MissingHook(
                    "%s lacks %s, which Concordat needs: use a tested version (%s)"
                            .formatted(library, missing, testedVersions));
        }
    }
}
