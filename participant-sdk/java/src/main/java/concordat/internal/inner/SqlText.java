package concordat.internal.inner;

import concordat.Isolation;
import concordat.internal.inner.SqlLexer.Token;
import concordat.internal.inner.SqlLexer.Type;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.IntFunction;
import java.util.regex.Pattern;

/**
 * What the text of a statement shows. participant-sdk/contract/statement-vectors.json has the
 * cases. It does not change after it is built.
 */
public final class SqlText {
    /** The weakest first. With UNKNOWN only the database can tell. */
    public enum Effect {
        NONE,
        UNKNOWN,
        LOCKS,
        WRITES
    }

    /** What else a statement does. */
    public enum Trait {
        SAVEPOINT,
        CONSTRAINTS,
        LOCKS_TABLE,
        NOTIFIES,
        UNLOCKS,
        READ_ONLY,
        /** It computes the name of a local setting. */
        HIDES_SETTING,
        /** It changes something that lasts for the session, also on MySQL. */
        CHANGES_SESSION,
        /** The text is one SET TRANSACTION. */
        SETS_TRANSACTION
    }

    private static final Set<String> CHANGES = words("insert update delete merge");
    private static final Set<String> OTHER_WRITES =
            words("replace notify truncate create alter drop load grant revoke");
    private static final Set<String> QUIET = words("show savepoint release rollback set reset");
    private static final Set<String> BEFORE_STATEMENT = words("; begin then else loop");
    private static final Set<String> OPERATORS = words("| = < >");
    private static final Set<String> NOT_RESTORED =
            words(
                    "all characteristics transaction_isolation transaction_read_only transaction_deferrable");
    private static final Pattern ROW_LOCK =
            Pattern.compile("for (update |share |no key|key share)|lock in share");
    private static final Pattern SETTING = Pattern.compile("(?U)\\w[\\w$.]*+(?<!\\.)");
    private static final int LONGEST_CONSTANT = 16; // tokens, with its cast
    private static final Set<String> FALSE = words("false f off no n 0");
    private static final Set<String> UNLOCKING =
            words(
                    "pg_advisory_unlock pg_advisory_unlock_shared pg_advisory_unlock_all release_lock release_all_locks");
    private static final Token END = new Token(Type.SIGN, ";");

    public static final SqlText SAVEPOINT = of("SAVEPOINT a", false, number -> null);

    private final Set<Trait> traits = new HashSet<>();
    private final Map<String, Boolean> settings = new LinkedHashMap<>();
    private Effect effect = Effect.NONE;
    private Isolation level = Isolation.DEFAULT;

    private SqlText() {}

    private static Set<String> words(String text) {
        return Set.of(text.split(" "));
    }

    /** `parameters` gives the value of each placeholder, from 1. */
    public static SqlText of(String sql, boolean isMysql, IntFunction<Object> parameters) {
        SqlText text = new SqlText();
        List<Token> tokens = SqlLexer.tokens(sql, isMysql);
        int statements = 0;
        for (int start = 0, end = 0; end <= tokens.size(); end++) {
            if (at(tokens, end).is(";")) {
                if (end > start) {
                    statements++;
                    text.readStatement(tokens.subList(start, end), isMysql, parameters);
                }
                start = end + 1;
            } else if (end == start && tokens.get(end).is("(")) {
                start++;
            }
        }
        if (isMysql) { // it has no settings that end with a transaction
            text.settings.clear();
            text.traits.remove(Trait.HIDES_SETTING);
        }
        if (statements > 1) {
            text.traits.remove(Trait.SETS_TRANSACTION);
        }
        return text;
    }

    /** Returns what the statements of a batch show together. */
    static SqlText ofBatch(Collection<SqlText> statements) {
        SqlText all = new SqlText();
        for (SqlText one : statements) {
            all.show(one.effect);
            all.traits.addAll(one.traits);
            all.settings.putAll(one.settings);
        }
        all.traits.remove(Trait.SETS_TRANSACTION);
        return all;
    }

    public Effect effect() {
        return effect;
    }

    /** Returns true if the text shows no write, lock or setting. A stored function may hide one. */
    public boolean mayOnlyRead() {
        return effect == Effect.UNKNOWN && traits.isEmpty() && settings.isEmpty();
    }

    public boolean has(Trait trait) {
        return traits.contains(trait);
    }

    /** Returns the names of the settings that it changes, each with true if that is local. */
    public Map<String, Boolean> settings() {
        return Collections.unmodifiableMap(settings);
    }

    public Isolation level() {
        return level;
    }

    private static Token at(List<Token> tokens, int index) {
        return index >= 0 && index < tokens.size() ? tokens.get(index) : END;
    }

    private static String word(List<Token> tokens, int index) {
        Token token = at(tokens, index);
        return token.type() == Type.WORD || token.type() == Type.SIGN ? token.text() : "";
    }

    private void show(Effect shown) {
        effect = shown.compareTo(effect) > 0 ? shown : effect;
    }

    private void readStatement(
            List<Token> tokens, boolean isMysql, IntFunction<Object> parameters) {
        String first = word(tokens, 0);
        if (writes(tokens)) {
            show(Effect.WRITES);
        } else if (!QUIET.contains(first)
                || (isMysql && first.equals("set") && tokens.contains(new Token(Type.SIGN, "(")))) {
            show(Effect.UNKNOWN);
        }
        switch (first) {
            case "lock" -> {
                show(Effect.LOCKS);
                traits.add(Trait.LOCKS_TABLE);
            }
            case "notify" -> traits.add(Trait.NOTIFIES);
            case "savepoint" -> traits.add(Trait.SAVEPOINT);
            case "set", "reset" -> readSet(tokens, 0);
            case "do" ->
                    tokens.stream()
                            .filter(one -> one.type() == Type.STRING && !isMysql)
                            .forEach(body -> readBlock(SqlLexer.tokens(body.text(), false)));
            default -> {}
        }
        readClauses(tokens);
        readCalls(tokens, parameters);
    }

    private static boolean writes(List<Token> tokens) {
        String first = word(tokens, 0);
        if (first.equals("copy")) {
            return !at(tokens, 1).is("(") && tokens.contains(new Token(Type.WORD, "from"));
        }
        if (first.equals("set") && at(tokens, 1).is("statement")) {
            // MariaDB runs the statement after FOR.
            first = word(tokens, tokens.indexOf(new Token(Type.WORD, "for")) + 1);
        }
        return CHANGES.contains(first) || OTHER_WRITES.contains(first);
    }

    /** The statements of a DO block may not run, so they show no effect. */
    private void readBlock(List<Token> tokens) {
        for (int i = 0; i < tokens.size(); i++) {
            if ((tokens.get(i).is("set") || tokens.get(i).is("reset"))
                    && BEFORE_STATEMENT.contains(word(tokens, i - 1))) {
                readSet(tokens, i);
            } else if (tokens.get(i).type() == Type.STRING) {
                readDynamic(tokens.get(i).text());
            }
        }
        readCalls(tokens, number -> null);
        traits.remove(Trait.SETS_TRANSACTION);
    }

    /**
     * Reads a string that EXECUTE may run. It may also be a mere message, so only local settings
     * count.
     */
    private void readDynamic(String sql) {
        SqlText dynamic = new SqlText();
        List<Token> tokens = SqlLexer.tokens(sql, false);
        for (int i = 0; i < tokens.size(); i++) {
            if (tokens.get(i).is("set") && at(tokens, i - 1).is(";")) {
                dynamic.readSet(tokens, i);
            }
        }
        dynamic.readCalls(tokens, number -> null);
        dynamic.settings.values().removeIf(isLocal -> !isLocal);
        settings.putAll(dynamic.settings);
        if (dynamic.has(Trait.HIDES_SETTING)
                && sql.toLowerCase(Locale.ROOT).startsWith("set local ")) {
            traits.add(Trait.HIDES_SETTING);
        }
    }

    private void readClauses(List<Token> tokens) {
        boolean hasWith = at(tokens, 0).is("with");
        for (int i = 0; i < tokens.size(); i++) {
            String word = word(tokens, i);
            String next = word(tokens, i + 1);
            if (hasWith
                    && (word.equals("(") || word.equals(")"))
                    && CHANGES.contains(next)
                    && at(tokens, i + 2).type() != Type.SIGN) {
                show(Effect.WRITES);
            } else if ((word.equals("for") || word.equals("lock"))
                    && ROW_LOCK.matcher(word + " " + next + " " + word(tokens, i + 2))
                            .lookingAt()) {
                show(Effect.LOCKS);
            }
        }
    }

    private void readCalls(List<Token> tokens, IntFunction<Object> parameters) {
        Deque<List<Integer>> open =
                new ArrayDeque<>(); // for each bracket, where its arguments start
        for (int i = 0; i < tokens.size(); i++) {
            Token token = tokens.get(i);
            if (token.is("(") || token.is("[")) {
                readFunction(word(tokens, i - 1));
                open.push(new ArrayList<>(List.of(i + 1)));
            } else if (token.is(",") && !open.isEmpty()) {
                open.peek().add(i + 1);
            } else if ((token.is(")") || token.is("]")) && !open.isEmpty()) {
                List<Integer> starts = open.pop();
                if (starts.size() == 3 && at(tokens, starts.get(0) - 2).is("set_config")) {
                    readSetConfig(
                            argument(tokens.subList(starts.get(0), starts.get(1) - 1), parameters),
                            argument(tokens.subList(starts.get(2), i), parameters));
                }
            }
        }
    }

    private void readSetConfig(Argument name, Argument scope) {
        boolean isLocal = scope.isComputed() || !FALSE.contains(scope.value());
        if (!name.isComputed()) {
            noteSetting(name.value(), isLocal);
        } else if (isLocal) {
            traits.add(Trait.HIDES_SETTING);
        }
    }

    private void noteSetting(String name, boolean isLocal) {
        if (!NOT_RESTORED.contains(name)) {
            settings.put(name, isLocal);
        }
        if (!isLocal) {
            traits.add(Trait.CHANGES_SESSION);
        }
    }

    private void readFunction(String name) {
        if (name.equals("pg_notify")) {
            show(Effect.WRITES);
            traits.add(Trait.NOTIFIES);
        } else if (name.startsWith("pg_advisory_xact_lock")
                || name.startsWith("pg_try_advisory_xact_lock")) {
            show(Effect.LOCKS);
        } else if (UNLOCKING.contains(name)) {
            traits.add(Trait.UNLOCKS);
        }
    }

    /**
     * `value` is a constant or a parameter in lower case. It is empty for an expression, unless
     * that begins with a cast of one.
     */
    private record Argument(String value, boolean isComputed) {}

    private static Argument argument(List<Token> tokens, IntFunction<Object> parameters) {
        int index = at(tokens, 0).is("cast") ? 2 : 0;
        Token token = at(tokens, index);
        if (!List.of(";", ":", "as").contains(word(tokens, index + 1))) {
            return new Argument("", true);
        }
        String value =
                switch (token.type()) {
                    case PARAMETER ->
                            Objects.toString(parameters.apply(Integer.parseInt(token.text())), "");
                    case STRING -> token.text();
                    default -> token.is("false") || token.is("0") ? "false" : "";
                };
        boolean isComputed =
                value.isEmpty()
                        || tokens.size() - index > LONGEST_CONSTANT
                        || tokens.stream().map(Token::text).anyMatch(OPERATORS::contains);
        return new Argument(value.toLowerCase(Locale.ROOT), isComputed);
    }

    private void readSet(List<Token> tokens, int start) {
        String scope = at(tokens, start + 2).is(".") ? "" : word(tokens, start + 1);
        boolean isLocal = scope.equals("local");
        boolean hasScope =
                isLocal || (scope.equals("session") && !at(tokens, start + 2).is("authorization"));
        int index = start + (hasScope ? 2 : 1);
        StringBuilder name = new StringBuilder(at(tokens, index).text());
        for (; at(tokens, index + 1).is("."); index += 2) {
            name.append('.').append(at(tokens, index + 2).text());
        }
        switch (name.toString()) {
            case "transaction" -> {
                if (!hasScope) {
                    readModes(tokens, index);
                }
            }
            case "constraints" -> traits.add(Trait.CONSTRAINTS);
            case "time" -> noteSetting("timezone", isLocal);
            case "schema" -> noteSetting("search_path", isLocal);
            case "names" -> noteSetting("client_encoding", isLocal);
            case "session" -> {
                noteSetting("session_authorization", isLocal);
                noteSetting("role", isLocal);
            }
            case "transaction_isolation", "transaction_read_only", "transaction_deferrable" -> {}
            default -> {
                if (isLocal && !SETTING.matcher(name).matches()) {
                    traits.add(Trait.HIDES_SETTING);
                } else {
                    noteSetting(name.toString(), isLocal);
                }
            }
        }
    }

    private void readModes(List<Token> tokens, int start) {
        traits.add(Trait.SETS_TRANSACTION);
        for (int i = start; !at(tokens, i).is(";") && i < start + 12; i++) {
            switch (word(tokens, i)) {
                case "serializable" -> level = Isolation.SERIALIZABLE;
                case "repeatable" -> level = Isolation.REPEATABLE_READ;
                case "committed" -> level = Isolation.READ_COMMITTED;
                case "uncommitted" -> level = Isolation.READ_UNCOMMITTED;
                case "only" -> traits.add(Trait.READ_ONLY);
                case "snapshot" -> traits.remove(Trait.SETS_TRANSACTION);
                default -> {}
            }
        }
    }
}
