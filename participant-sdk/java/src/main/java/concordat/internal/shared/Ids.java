package concordat.internal.shared;

import java.util.HexFormat;
import java.util.UUID;
import java.util.regex.Pattern;

/** The forms of ids and names. */
public final class Ids {
    public static final Pattern XID = Pattern.compile("[A-Za-z0-9._-]{1,64}");

    public static final Pattern GROUP_NAME = Pattern.compile("[a-z0-9-]{1,16}");

    private Ids() {}

    /** Begins with the time, so that new rows share the pages of their indexes. */
    public static String orderedXid() {
        return HexFormat.of().toHexDigits(System.currentTimeMillis(), 12)
                + randomId().substring(12);
    }

    /** Returns 32 random hex digits. */
    public static String randomId() {
        return UUID.randomUUID().toString().replace("-", "");
    }

    public static boolean isXid(String text) {
        return XID.matcher(text).matches() && !text.equals(".") && !text.equals("..");
    }
}
