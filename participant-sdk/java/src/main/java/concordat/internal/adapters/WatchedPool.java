package concordat.internal.adapters;

/** Marks the proxy of a DataSource bean. */
public interface WatchedPool {
    /** Returns the DataSource. */
    Object getWrappedObject();
}
