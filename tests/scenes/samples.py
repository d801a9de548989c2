"""The stores that play a scene which does not depend on the ORM or the driver. README.md has the rule."""

# Each library on each database. Python has a blocking store and one for asyncio.
_EACH_DATABASE = {
    "cpp": "statements statements-mysql statements-mariadb",
    "go": "sql gorm-mysql sql-mariadb",
    "java": "jpa jdbc-mysql jdbc-mariadb",
    "python": "django asyncpg sqlalchemy-mysql pymysql-mariadb",
    "typescript": "typeorm knex-mysql sequelize-mariadb",
}
# The stores whose web framework or HTTP client those above lack.
_OTHER_WEB_FRAMEWORKS = {"go": "gorm", "java": "pinned spring", "python": "psycopg", "typescript": "pg"}


def _names(table):
    return {f"{language}/{store}" for language, stores in table.items() for store in stores.split()}


SAMPLES = {"databases": _names(_EACH_DATABASE), "web": _names(_EACH_DATABASE) | _names(_OTHER_WEB_FRAMEWORKS)}
