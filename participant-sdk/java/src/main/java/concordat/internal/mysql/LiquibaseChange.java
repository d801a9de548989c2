package concordat.internal.mysql;

import concordat.ConcordatSchema;

import liquibase.change.custom.CustomSqlChange;
import liquibase.database.Database;
import liquibase.database.jvm.JdbcConnection;
import liquibase.exception.CustomChangeException;
import liquibase.exception.ValidationErrors;
import liquibase.resource.ResourceAccessor;
import liquibase.statement.SqlStatement;
import liquibase.statement.core.RawSqlStatement;

import java.sql.SQLException;
import java.util.List;

/** The change of concordat/liquibase.yaml that creates what a MySQL database lacks. */
public final class LiquibaseChange implements CustomSqlChange {
    @Override
    @SuppressWarnings("deprecation") // MySQL cannot prepare CREATE PROCEDURE
    public SqlStatement[] generateStatements(Database database) throws CustomChangeException {
        List<String> statements = ConcordatSchema.mysqlStatements();
        if (database.getConnection() instanceof JdbcConnection online) {
            try {
                statements = MysqlSchema.missing(online.getUnderlyingConnection(), statements);
            } catch (SQLException e) {
                throw new CustomChangeException("the tables and procedures cannot be listed", e);
            }
        }
        return statements.stream()
                .map(sql -> new RawSqlStatement(sql, "\n-- statement-breakpoint"))
                .toArray(SqlStatement[]::new);
    }

    @Override
    public String getConfirmationMessage() {
        return "Concordat's tables and procedures are complete";
    }

    @Override
    public void setUp() {}

    @Override
    public void setFileOpener(ResourceAccessor resources) {}

    @Override
    public ValidationErrors validate(Database database) {
        return new ValidationErrors();
    }
}
