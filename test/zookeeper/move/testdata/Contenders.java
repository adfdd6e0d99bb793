import java.util.concurrent.atomic.AtomicReference;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.ExponentialBackoffRetry;
import org.apache.zookeeper.CreateMode;

/**
 * Two sessions with Curator's default timeouts take turns with a lock. The holder adds 1 to a counter without checking its version,
 * so only the lock keeps a value from repeating. The argument is the list of hosts. The program prints these lines:
 *
 * <pre>
 * counted N        the counter was set to N
 * created PATH     a sequence node was created
 * two holders      a session has written with the lock after the other one had got it
 * disconnected T   a session is connected again
 * lost             a session has expired
 * </pre>
 */
public class Contenders {
    static final AtomicReference<CuratorFramework> holder = new AtomicReference<>();

    static class Lock extends InterProcessMutex {
        Lock(CuratorFramework client) {
            super(client, "/Curator-lock");
        }

        String node() {
            return getLockPath();
        }
    }

    public static void main(String[] args) {
        for (int i = 0; i < 2; i++) {
            CuratorFramework client = connect(args[0]);
            new Thread(() -> {
                while (true) {
                    try {
                        hold(client);
                    } catch (Exception e) {
                        System.out.println("failed: " + e);
                    }
                }
            }).start();
        }
    }

    static void hold(CuratorFramework client) throws Exception {
        Lock lock = new Lock(client);
        lock.acquire();
        try {
            holder.set(client);
            for (int i = 0; i < 10; i++) {
                int next = Integer.parseInt(new String(client.getData().forPath("/Curator"))) + 1;
                boolean replaced = holder.get() != client;
                client.transaction().forOperations(
                    client.transactionOp().check().forPath(lock.node()),
                    client.transactionOp().setData().forPath("/Curator", String.valueOf(next).getBytes()));
                System.out.println(replaced ? "two holders" : "counted " + next);
                System.out.println("created " + client.create().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath("/load/Curator-"));
                Thread.sleep(20);
            }
        } finally {
            lock.release();
        }
    }

    static CuratorFramework connect(String hosts) {
        CuratorFramework client = CuratorFrameworkFactory.newClient(hosts, new ExponentialBackoffRetry(1000, 3));
        long[] since = {0};
        client.getConnectionStateListenable().addListener((c, state) -> {
            switch (state.name()) {
                case "SUSPENDED" -> since[0] = System.nanoTime();
                case "LOST" -> System.out.println("lost");
                case "RECONNECTED" -> System.out.println("disconnected " + (System.nanoTime() - since[0]) / 1_000_000 + " ms");
                default -> { }
            }
        });
        client.start();
        return client;
    }
}
