"""The oldest schema that services and consumers accept, and what they report below it."""

POSTGRES_REVISION = 35
MYSQL_REVISION = 25
TOO_OLD = (
    "Concordat's tables or this role's privileges are older than version 0.9.0. "
    "As the tables' owner, run: concordat schema apply --database URL --grant service=ROLE"
)
POSTGRES_RESULTS_REVISION = 37
TOO_OLD_FOR = "Concordat's tables are too old for {}. As their owner, run: concordat schema apply --database URL"
MISSING_STATES = ("42883", "42P01", "42501")  # a function, a table or a privilege
POSTGRES_HAS_TABLES = "SELECT to_regclass('concordat_outcome') IS NOT NULL"
MYSQL_HAS_TABLES = """SELECT COUNT(*) FROM information_schema.tables
 WHERE table_schema = DATABASE() AND table_name = 'concordat_outcome'"""
