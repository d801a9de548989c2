package store;

import static org.assertj.core.api.Assertions.assertThat;

import concordat.Client;

import org.junit.jupiter.api.Test;

import java.lang.reflect.Executable;
import java.lang.reflect.Field;
import java.lang.reflect.Member;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Set;
import java.util.TreeSet;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.stream.Stream;

/** Compares what the jar offers to programs with public-names.txt. */
class PublicNamesTest {
    private static final Path LIST = Path.of("participant-sdk/java/public-names.txt");

    @Test
    void theJarOffersTheListedNames() throws Exception {
        Set<String> offered = offered();
        assertThat(offered).noneMatch(line -> line.contains("concordat.internal."));
        if ("1".equals(System.getenv("CONCORDAT_UPDATE_NAMES"))) {
            Set<String> all = new TreeSet<>(Files.readAllLines(LIST));
            all.addAll(offered);
            Files.write(LIST, all);
        }
        var listed = Files.readAllLines(LIST);
        assertThat(listed.stream().filter(line -> !offered.contains(line)))
                .as("public names that are gone or have changed")
                .isEmpty();
        assertThat(offered.stream().filter(line -> !listed.contains(line)))
                .as("new public names, which CONCORDAT_UPDATE_NAMES=1 adds to the list")
                .isEmpty();
        assertThat(listed).isSorted().doesNotHaveDuplicates();
    }

    private static Set<String> offered() throws Exception {
        Set<String> lines = new TreeSet<>();
        var location = Client.class.getProtectionDomain().getCodeSource().getLocation();
        try (JarFile jar = new JarFile(Path.of(location.toURI()).toFile())) {
            for (String file : jar.stream().map(JarEntry::getName).toList()) {
                if (file.matches("(?!concordat/internal/)[^$]+\\.class")) {
                    String name = file.replace(".class", "").replace('/', '.');
                    add(Class.forName(name, false, Client.class.getClassLoader()), lines);
                }
            }
        }
        return lines;
    }

    private static void add(Class<?> type, Set<String> lines) {
        if (!isVisible(type.getModifiers())) {
            return;
        }
        lines.add(type.getName() + ": " + plain(type.toGenericString()));
        Stream.concat(
                        Stream.ofNullable(type.getGenericSuperclass()),
                        Arrays.stream(type.getGenericInterfaces()))
                .filter(parent -> parent != Object.class)
                .forEach(parent ->
                        lines.add(type.getName() + ": is a " + plain(parent.getTypeName())));
        Stream.<Member[]>of(
                        type.getDeclaredConstructors(),
                        type.getDeclaredMethods(),
                        type.getDeclaredFields())
                .flatMap(Arrays::stream)
                .filter(member -> isVisible(member.getModifiers()) && !member.isSynthetic())
                .forEach(member -> lines.add(line(type.getName(), member)));
        Arrays.stream(type.getDeclaredClasses()).forEach(nested -> add(nested, lines));
    }

    private static String line(String owner, Member member) {
        String signature =
                member instanceof Field field
                        ? field.toGenericString()
                        : ((Executable) member).toGenericString();
        if (member instanceof Executable callable && callable.isVarArgs()) {
            signature = signature.replace("[])", "...)");
        }
        if (member instanceof Method method && method.getDefaultValue() != null) {
            signature += " with a default";
        }
        String name = member.getName().equals(owner) ? "new" : member.getName();
        return owner + "." + name + ": " + plain(signature.replace(owner + ".", ""));
    }

    /** Leaves out what no caller depends on, and what only newer JDKs print. */
    private static String plain(String signature) {
        return signature.replaceAll(
                "\\b(public|synchronized|(non-)?sealed) |java\\.lang\\.(?=[A-Z])", "");
    }

    private static boolean isVisible(int modifiers) {
        return Modifier.isPublic(modifiers) || Modifier.isProtected(modifiers);
    }
}
