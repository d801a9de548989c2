package concordat;

/** The isolation levels of SQL, the weakest first. */
public enum Isolation {
    /** The level of the connection, or that of the enclosing transaction. */
    DEFAULT,
    READ_UNCOMMITTED,
    READ_COMMITTED,
    REPEATABLE_READ,
    SERIALIZABLE
}
