import java.util.Optional;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.pulsar.metadata.api.GetResult;
import org.apache.pulsar.metadata.api.MetadataStoreConfig;
import org.apache.pulsar.metadata.api.MetadataStoreException.LockBusyException;
import org.apache.pulsar.metadata.api.Notification;
import org.apache.pulsar.metadata.api.NotificationType;
import org.apache.pulsar.metadata.api.coordination.LockManager;
import org.apache.pulsar.metadata.api.coordination.ResourceLock;
import org.apache.pulsar.metadata.api.extended.MetadataStoreExtended;
import org.apache.pulsar.metadata.coordination.impl.CoordinationServiceImpl;

/** Pulsar's metadata store. The arguments are its URL and, optionally, its configuration file. */
final class PulsarDriver extends Driver {
    private final MetadataStoreExtended store;
    private final CoordinationServiceImpl coordination;
    private final LockManager<String> locks;
    private final BlockingQueue<Notification> notifications = new LinkedBlockingQueue<>();
    private ResourceLock<String> lock;

    private PulsarDriver(String url, String file) throws Exception {
        store = MetadataStoreExtended.create(url, MetadataStoreConfig.builder()
                .sessionTimeoutMillis(60_000).configFilePath(file).build());
        store.registerListener(notifications::add);
        coordination = new CoordinationServiceImpl(store);
        locks = coordination.getLockManager(String.class);
    }

    public static void main(String[] arguments) throws Exception {
        new PulsarDriver(arguments[0], arguments.length > 1 ? arguments[1] : null).serve();
    }

    void put(String path, String value) throws Exception {
        store.put(path, value.getBytes(), Optional.empty()).get();
    }

    /** Returns the new version. The expected version -1 stands for a key that does not exist. */
    long putIf(String path, String value, String version) throws Exception {
        return store.put(path, value.getBytes(), Optional.of(Long.valueOf(version))).get()
                .getVersion();
    }

    String get(String path) throws Exception {
        return new String(store.get(path).get().map(GetResult::getValue).orElse(new byte[0]));
    }

    void delete(String path) throws Exception {
        store.delete(path, Optional.empty()).get();
    }

    boolean hasNotifications() {
        return !notifications.isEmpty();
    }

    /** Skips those of other paths, and those about children. */
    NotificationType nextNotification(String path) throws InterruptedException {
        Notification next;
        do {
            next = notifications.take();
        } while (!next.getPath().equals(path)
                || next.getType() == NotificationType.ChildrenChanged);
        return next.getType();
    }

    /** Each broker takes one. With ZooKeeper, it is an ephemeral sequential znode. */
    long nextProducerId() throws Exception {
        return coordination.getNextCounterValue("/counters/producer-name").get();
    }

    boolean tryLock(String owner) throws Exception {
        try {
            lock = locks.acquireLock("/locks/bundle", owner).get();
            return true;
        } catch (ExecutionException error) {
            if (error.getCause() instanceof LockBusyException) {
                return false;
            }
            throw error;
        }
    }

    void unlock() throws Exception {
        lock.release().get();
    }
}
