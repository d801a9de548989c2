package concordat.internal.inner;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;

/** Splits SQL into tokens in one pass, and leaves out the comments. */
final class SqlLexer {
    enum Type {
        WORD,
        QUOTED_NAME,
        STRING,
        PARAMETER,
        SIGN
    }

    /** Words and names are in lower case. The text of a parameter is its number, from 1. */
    record Token(Type type, String text) {
        boolean is(String word) {
            return (type == Type.WORD || type == Type.SIGN) && text.equals(word);
        }
    }

    private final String sql;
    private final boolean isMysql;
    private final List<Token> tokens = new ArrayList<>();
    private int at;
    private int parameters;

    private SqlLexer(String sql, boolean isMysql) {
        this.sql = sql;
        this.isMysql = isMysql;
    }

    static List<Token> tokens(String sql, boolean isMysql) {
        SqlLexer lexer = new SqlLexer(sql, isMysql);
        while (lexer.at < sql.length()) {
            lexer.next();
        }
        return lexer.tokens;
    }

    private char peek(int offset) {
        return at + offset < sql.length() ? sql.charAt(at + offset) : '\0';
    }

    private void next() {
        char first = peek(0);
        if (Character.isWhitespace(first)) {
            at++;
        } else if (startsLineComment()) {
            while (at < sql.length() && peek(0) != '\n' && (isMysql || peek(0) != '\r')) {
                at++;
            }
        } else if (isMysql && (sql.startsWith("/*!", at) || sql.startsWith("/*M!", at))) {
            at = after("!", at); // the server runs what follows the optional version
            while (Character.isDigit(peek(0))) {
                at++;
            }
        } else if (isMysql && first == '*' && peek(1) == '/' && peek(2) != '*') {
            at += 2;
        } else if (first == '/' && peek(1) == '*') {
            skipComment();
        } else if (first == '\'' || (first == '"' && isMysql)) {
            tokens.add(new Token(Type.STRING, quoted(isMysql)));
        } else if ((first == 'E' || first == 'e') && peek(1) == '\'') {
            at++;
            tokens.add(new Token(Type.STRING, quoted(true)));
        } else if (first == '"' || first == '`') {
            tokens.add(new Token(Type.QUOTED_NAME, quoted(false).toLowerCase(Locale.ROOT)));
        } else if (first == '?' && peek(1) == '?') { // an operator of PostgreSQL
            at += 2;
        } else if (first == '?') {
            at++;
            tokens.add(new Token(Type.PARAMETER, Integer.toString(++parameters)));
        } else if (first == '$' && !isMysql) {
            dollarQuoted();
        } else if (isLetter(first)) {
            int start = at;
            while (isLetter(peek(0)) || peek(0) == '$') {
                at++;
            }
            tokens.add(new Token(Type.WORD, sql.substring(start, at).toLowerCase(Locale.ROOT)));
        } else {
            at++;
            tokens.add(new Token(Type.SIGN, String.valueOf(first)));
        }
    }

    private static boolean isLetter(char one) {
        return one == '_' || Character.isLetterOrDigit(one);
    }

    private boolean startsLineComment() {
        return (peek(0) == '-' && peek(1) == '-' && (!isMysql || peek(2) <= ' '))
                || (peek(0) == '#' && isMysql);
    }

    private int after(String end, int from) {
        int found = sql.indexOf(end, from);
        return found < 0 ? sql.length() : found + end.length();
    }

    /** Only PostgreSQL nests comments. */
    private void skipComment() {
        at += 2;
        for (int depth = 1; depth > 0 && at < sql.length(); at++) {
            if (peek(0) == '*' && peek(1) == '/') {
                depth--;
                at++;
            } else if (!isMysql && peek(0) == '/' && peek(1) == '*') {
                depth++;
                at++;
            }
        }
    }

    private String quoted(boolean hasEscapes) {
        char quote = sql.charAt(at++);
        StringBuilder text = new StringBuilder();
        while (at < sql.length() && (peek(0) != quote || peek(1) == quote)) {
            if (peek(0) == quote || (hasEscapes && peek(0) == '\\')) {
                at++;
            }
            text.append(peek(0));
            at++;
        }
        at++;
        return text.toString();
    }

    private void dollarQuoted() {
        int start = at++;
        while (isLetter(peek(0))) {
            at++;
        }
        if (peek(0) == '$') {
            String tag = sql.substring(start, ++at);
            int body = at;
            at = after(tag, body);
            tokens.add(
                    new Token(Type.STRING, sql.substring(body, Math.max(body, at - tag.length()))));
        }
    }
}
