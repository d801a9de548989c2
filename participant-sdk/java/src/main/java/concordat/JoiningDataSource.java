package concordat;

import concordat.internal.participant.OtherConnection;

import java.io.PrintWriter;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.util.logging.Logger;

import javax.sql.DataSource;

/**
 * Shows the library the connections that the application takes from a pool. A write on one of them
 * during joined work or a participant's function is refused, because it would commit separately.
 * Spring Boot watches its DataSource beans without this class. Thread-safe.
 */
public final class JoiningDataSource implements DataSource {
    private final DataSource target;

    /** Wraps a pool, which the application still owns and closes. */
    public JoiningDataSource(DataSource target) {
        this.target = target;
    }

    /** Returns the pool. */
    public DataSource getTargetDataSource() {
        return target;
    }

    @Override
    public Connection getConnection() throws SQLException {
        return OtherConnection.take(this, target::getConnection);
    }

    @Override
    public Connection getConnection(String user, String password) throws SQLException {
        return OtherConnection.take(this, () -> target.getConnection(user, password));
    }

    @Override
    public PrintWriter getLogWriter() throws SQLException {
        return target.getLogWriter();
    }

    @Override
    public void setLogWriter(PrintWriter writer) throws SQLException {
        target.setLogWriter(writer);
    }

    @Override
    public int getLoginTimeout() throws SQLException {
        return target.getLoginTimeout();
    }

    @Override
    public void setLoginTimeout(int seconds) throws SQLException {
        target.setLoginTimeout(seconds);
    }

    @Override
    public Logger getParentLogger() throws SQLFeatureNotSupportedException {
        return target.getParentLogger();
    }

    @Override
    public <T> T unwrap(Class<T> type) throws SQLException {
        return type.isInstance(this) ? type.cast(this) : target.unwrap(type);
    }

    @Override
    public boolean isWrapperFor(Class<?> type) throws SQLException {
        return type.isInstance(this) || target.isWrapperFor(type);
    }
}
