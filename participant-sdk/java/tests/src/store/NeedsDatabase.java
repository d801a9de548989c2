package store;

import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;

import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;

/** Skips a test unless DATABASE_URL is set. */
@Retention(RetentionPolicy.RUNTIME)
@EnabledIfEnvironmentVariable(
        named = "DATABASE_URL",
        matches = ".+",
        disabledReason = "set DATABASE_URL to a PostgreSQL database with Concordat's schema")
public @interface NeedsDatabase {}
