import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import org.apache.curator.RetryPolicy;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.imps.CuratorFrameworkBase;
import org.apache.curator.framework.imps.EnsembleTracker;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryUntilElapsed;
import org.apache.zookeeper.Watcher.Event.EventType;

/**
 * Curator with its default settings. The argument has the hosts. Like Flink, the process ends on
 * any unhandled error.
 */
final class CuratorDriver extends Driver {
    private static final RetryPolicy RETRY = new RetryUntilElapsed(120_000, 100);

    private final CuratorFramework client;
    private final InterProcessMutex mutex;
    private final LeaderLatch latch;
    private final CuratorCache cache;
    private final ExecutorService mutexOwner = Executors.newSingleThreadExecutor();
    private final AtomicInteger reconnections = new AtomicInteger();
    private final AtomicInteger changes = new AtomicInteger();

    private CuratorDriver(String hosts) throws Exception {
        client = CuratorFrameworkFactory.newClient(hosts, RETRY);
        client.getUnhandledErrorListenable().addListener((message, error) -> {
            new AssertionError("unhandled error: " + message, error).printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        client.getConnectionStateListenable().addListener((same, state) -> {
            if (state == ConnectionState.RECONNECTED) {
                reconnections.incrementAndGet();
            }
        });
        client.start();
        client.blockUntilConnected();
        // The mutex is held for as long as a LeaderSelector would hold it.
        mutex = new InterProcessMutex(client, "/selector");
        latch = new LeaderLatch(client, "/latch");
        cache = CuratorCache.build(client, "/cached");
    }

    public static void main(String[] arguments) throws Exception {
        new CuratorDriver(arguments[0]).serve();
    }

    /** Whether the ensemble tracker has processed every configuration that it has asked for. */
    boolean isSettled() throws Exception {
        Method getTracker = CuratorFrameworkBase.class.getDeclaredMethod("getEnsembleTracker");
        getTracker.setAccessible(true);
        boolean isAnswered = !((EnsembleTracker) getTracker.invoke(client)).hasOutstanding();
        // Callbacks run in order on one thread, so this one runs after the tracker's has returned.
        CompletableFuture<Void> called = new CompletableFuture<>();
        client.checkExists().inBackground((same, event) -> called.complete(null)).forPath("/");
        called.get();
        return isAnswered;
    }

    String connectString() {
        String whole = client.getZookeeperClient().getCurrentConnectionString();
        String hosts = whole.split("/")[0];
        return Arrays.stream(hosts.split(",")).sorted().collect(Collectors.joining(","))
                + whole.substring(hosts.length());
    }

    int reconnections() {
        return reconnections.get();
    }

    long session() throws Exception {
        return client.getZookeeperClient().getZooKeeper().getSessionId();
    }

    void put(String path, String value) throws Exception {
        client.create().orSetData().creatingParentsIfNeeded().forPath(path, value.getBytes());
    }

    /** Sets a one-time watch, whose event `changes` counts. */
    void watch(String path) throws Exception {
        client.getZookeeperClient().getZooKeeper().getData(path, event -> {
            if (event.getType() == EventType.NodeDataChanged) {
                changes.incrementAndGet();
            }
        }, null);
    }

    int changes() {
        return changes.get();
    }

    int countChildren(String path) throws Exception {
        return client.getChildren().forPath(path).size();
    }

    long increment() throws Exception {
        return new DistributedAtomicLong(client, "/counter", RETRY).increment().postValue();
    }

    /** Queues for the mutex and for the leadership, and starts the cache. */
    void startRecipes() throws Exception {
        mutexOwner.submit(() -> {
            mutex.acquire();
            return null;
        });
        latch.start();
        cache.start();
    }

    String holdings() {
        return (mutex.isAcquiredInThisProcess() ? "mutex" : "-") + " "
                + (latch.hasLeadership() ? "latch" : "-");
    }

    void release() throws Exception {
        mutexOwner.submit(() -> {
            mutex.release();
            return null;
        }).get();
        latch.close();
    }

    String cached(String path) {
        return cache.get(path).map(node -> new String(node.getData())).orElse("");
    }
}
