import static org.apache.zookeeper.ZooDefs.Ids.OPEN_ACL_UNSAFE;

import java.io.ByteArrayInputStream;
import java.util.List;
import java.util.Properties;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.Collectors;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.OpResult;
import org.apache.zookeeper.Version;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.Watcher.Event.EventType;
import org.apache.zookeeper.admin.ZooKeeperAdmin;
import org.apache.zookeeper.data.Stat;
import org.apache.zookeeper.server.quorum.QuorumPeerConfig;
import org.apache.zookeeper.server.quorum.flexible.QuorumMaj;

/** ZooKeeper's own client, and its parsers of the configuration. The argument has the hosts. */
final class ZooKeeperDriver extends Driver {
    private final ZooKeeperAdmin client;
    private final BlockingQueue<WatchedEvent> events = new LinkedBlockingQueue<>();
    private final Watcher watcher = events::add;

    private ZooKeeperDriver(String hosts) throws Exception {
        CountDownLatch connected = new CountDownLatch(1);
        client = new ZooKeeperAdmin(hosts, 60_000, event -> connected.countDown());
        connected.await();
    }

    public static void main(String[] arguments) throws Exception {
        new ZooKeeperDriver(arguments[0]).serve();
    }

    String version() {
        return Version.getVersion();
    }

    void checkOperations() throws Exception {
        Stat stat = new Stat();
        client.create("/a", "one".getBytes(), OPEN_ACL_UNSAFE, CreateMode.PERSISTENT, stat);
        expect(stat, client.exists("/a", false));
        expect(1, client.setData("/a", "two".getBytes(), 0).getVersion());
        expect("two", new String(client.getData("/a", false, null)));
        expectError(Code.BADVERSION, () -> client.setData("/a", null, 0));
        expectError(Code.NODEEXISTS, () -> create("/a", CreateMode.PERSISTENT));
        expect("/a/e0000000000", create("/a/e", CreateMode.EPHEMERAL_SEQUENTIAL));
        expect(List.of("/a/e0000000000"), client.getEphemerals("/a"));
        create("/a/container", CreateMode.CONTAINER);
        client.create("/a/ttl", null, OPEN_ACL_UNSAFE, CreateMode.PERSISTENT_WITH_TTL, stat,
                3_600_000);
        client.sync("/a");
        expect(3, client.getAllChildrenNumber("/a"));
        client.delete("/a/ttl", 0);
        expect(List.of("container", "e0000000000"), client.getChildren("/a", false));
        expect(OPEN_ACL_UNSAFE, client.getACL("/a", stat));
        expect(true, client.whoAmI().stream().anyMatch(one -> one.getUser().contains("CN=app")));
    }

    void checkWatches() throws Exception {
        client.exists("/w", watcher);
        create("/w", CreateMode.PERSISTENT);
        expectEvent(EventType.NodeCreated, "/w");
        client.getChildren("/w", watcher);
        create("/w/child", CreateMode.PERSISTENT);
        expectEvent(EventType.NodeChildrenChanged, "/w");
        client.addWatch("/w", watcher, AddWatchMode.PERSISTENT_RECURSIVE);
        for (int version = 0; version < 2; ++version) {
            long zxid = client.setData("/w/child", null, version).getMzxid();
            expect(zxid, expectEvent(EventType.NodeDataChanged, "/w/child").getZxid());
        }
        client.removeWatches("/w", watcher, Watcher.WatcherType.PersistentRecursive, false);
        expectEvent(EventType.PersistentWatchRemoved, "/w");
        client.getData("/w", watcher, null);
        client.delete("/w/child", -1);
        client.delete("/w", -1);
        expectEvent(EventType.NodeDeleted, "/w");
    }

    void checkMulti() throws Exception {
        client.multi(List.of(Op.create("/m", null, OPEN_ACL_UNSAFE, CreateMode.PERSISTENT),
                Op.setData("/m", "set".getBytes(), 0), Op.check("/m", 1)));
        expectError(Code.NONODE,
                () -> client.multi(List.of(Op.delete("/m", 1), Op.check("/missing", 0))));
        List<OpResult> read = client.multi(List.of(Op.getData("/m"), Op.getChildren("/missing")));
        expect("set", new String(((OpResult.GetDataResult) read.get(0)).getData()));
        expect(Code.NONODE.intValue(), ((OpResult.ErrorResult) read.get(1)).getErr());
    }

    String config() throws Exception {
        client.sync("/zookeeper/config");
        return parse(client.getConfig(false, null));
    }

    String removeMember(String id) throws Exception {
        return parse(client.reconfigure(null, id, null, -1, null));
    }

    /** Returns the number of voters, and then their client addresses in ascending order. */
    private static String parse(byte[] text) throws Exception {
        Properties lines = new Properties();
        lines.load(new ByteArrayInputStream(text));
        QuorumMaj quorum = new QuorumMaj(lines);
        expect(true, quorum.getVersion() > 0);
        expect(quorum.toString(),
                QuorumPeerConfig.parseDynamicConfig(lines, 3, true, false, null).toString());
        return quorum.getVotingMembers().size() + quorum.getVotingMembers().values().stream()
                .filter(member -> member.clientAddr != null)
                .map(member -> " " + member.clientAddr.getHostString() + ":"
                        + member.clientAddr.getPort())
                .sorted().collect(Collectors.joining());
    }

    private String create(String path, CreateMode mode) throws Exception {
        return client.create(path, null, OPEN_ACL_UNSAFE, mode);
    }

    private WatchedEvent expectEvent(EventType type, String path) throws InterruptedException {
        WatchedEvent event = events.take();
        expect(type + " " + path, event.getType() + " " + event.getPath());
        return event;
    }

    private static void expectError(Code code, Callable<?> call) throws Exception {
        try {
            expect(code, call.call());
        } catch (KeeperException error) {
            expect(code, error.code());
        }
    }
}
