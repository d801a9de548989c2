package store;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;

/**
 * Loads the real frameworks as a new version would be: they work, but a private name has changed.
 * Concordat's classes still use the old name.
 */
final class RenamingLoader extends ClassLoader {
    private final String before;
    private final String after;

    RenamingLoader(String name) {
        super(RenamingLoader.class.getClassLoader());
        before = name;
        after = name.substring(0, name.length() - 1) + "_"; // class files store the length
    }

    /** Calls a static method without arguments in this loader's copy of the class. */
    void run(String type, String name) throws Throwable {
        Method method = loadClass(type).getDeclaredMethod(name);
        method.setAccessible(true);
        ClassLoader outer = Thread.currentThread().getContextClassLoader();
        Thread.currentThread().setContextClassLoader(this);
        try {
            method.invoke(null);
        } catch (InvocationTargetException e) {
            throw e.getCause();
        } finally {
            Thread.currentThread().setContextClassLoader(outer);
        }
    }

    @Override
    public String getName() {
        return before;
    }

    @Override
    protected synchronized Class<?> loadClass(String name, boolean resolve)
            throws ClassNotFoundException {
        boolean isFramework = name.matches("org\\.(hibernate|postgresql|springframework)\\..*");
        if (!isFramework && !name.matches("(concordat|store)\\..*")) {
            return super.loadClass(name, resolve);
        }
        Class<?> loaded = findLoadedClass(name);
        if (loaded != null) {
            return loaded;
        }
        try (InputStream file =
                getResourceAsStream(name.replace(after, before).replace('.', '/') + ".class")) {
            if (file == null || (isFramework && name.contains(before))) {
                throw new ClassNotFoundException(name);
            }
            String code = new String(file.readAllBytes(), ISO_8859_1);
            byte[] bytes = (isFramework ? code.replace(before, after) : code).getBytes(ISO_8859_1);
            return defineClass(name, bytes, 0, bytes.length);
        } catch (IOException e) {
            throw new ClassNotFoundException(name, e);
        }
    }
}
