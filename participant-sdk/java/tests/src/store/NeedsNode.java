package store;

import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;

import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;

/** Skips a test unless CONCORDATD is set. */
@Retention(RetentionPolicy.RUNTIME)
@EnabledIfEnvironmentVariable(
        named = "CONCORDATD",
        matches = ".+",
        disabledReason = "set CONCORDATD to the path of a built concordatd")
public @interface NeedsNode {}
