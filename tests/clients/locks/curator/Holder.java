import java.nio.charset.StandardCharsets;
import java.util.concurrent.Callable;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.CuratorWatcher;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.KeeperException;

/** {@code Holder ADDRESS}: a holder with Curator, for the suite of the proxy. See holders.py. */
final class Holder {
    private static final int TIMEOUT_MS = 30_000;
    private static final int RETRY_MS = 50;

    private Holder() {}

    private static void watch(CuratorFramework client) throws Exception {
        CuratorWatcher again = event -> watch(client);
        byte[] value = client.getData().usingWatcher(again).forPath("/watched");
        System.out.println("seen " + new String(value, StandardCharsets.UTF_8));
    }

    private static void timed(Callable<?> call) throws Exception {
        long began = System.nanoTime();
        boolean succeeded = true;
        try {
            call.call();
        } catch (KeeperException.ConnectionLossException error) {
            succeeded = false;
        }
        System.out.println("call " + (System.nanoTime() - began) / 1e9 + " " + succeeded);
    }

    public static void main(String[] arguments) throws Exception {
        // The tracker would replace the proxy's address with those of the members.
        CuratorFramework client = CuratorFrameworkFactory.builder().connectString(arguments[0])
                .ensembleTracker(false).sessionTimeoutMs(TIMEOUT_MS).connectionTimeoutMs(TIMEOUT_MS)
                .retryPolicy(new RetryForever(RETRY_MS)).build();
        client.getConnectionStateListenable().addListener((changed, state) -> {
            if (!state.isConnected()) {
                System.out.println("lost " + state);
                Runtime.getRuntime().halt(1);
            }
        });
        client.start();
        new InterProcessMutex(client, "/held/curator").acquire();
        watch(client);
        InterProcessMutex brief = new InterProcessMutex(client, "/written/curator");
        while (true) {
            timed(() -> client.setData().forPath("/written/curator"));
            timed(() -> {
                brief.acquire();
                brief.release();
                return null;
            });
        }
    }
}
