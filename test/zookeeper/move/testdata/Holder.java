import java.util.Collections;
import java.util.List;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.retry.RetryForever;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.Watcher;

/**
 * Holds a lock until standard input ends, while a second session waits for it. Arguments: hosts, and the session timeout in ms.
 * It prints these lines:
 *
 * <pre>
 * ready            the waiter is in the queue, and the watches are set
 * created PATH     a write was acknowledged
 * holds            the holder's node is the first of the same two
 * changed PATH     a watch has fired
 * disconnected T   the holder is connected again
 * lost WHO         a session has expired
 * acquired         the waiter has the lock
 * </pre>
 */
public class Holder {
    static final String LOCK = "/curator-lock";

    interface Task {
        void run() throws Exception;
    }

    public static void main(String[] args) throws Exception {
        CuratorFramework holder = connect(args, "holder"), waiter = connect(args, "waiter");
        InterProcessMutex lock = new InterProcessMutex(holder, LOCK);
        lock.acquire();
        background(() -> {
            new InterProcessMutex(waiter, LOCK).acquire();
            System.out.println("acquired");
        });
        while (queue(holder).size() < 2) {
            Thread.sleep(20);
        }
        List<String> queue = queue(holder);
        for (String path : List.of("/on-coord", "/back")) {
            holder.getData().usingWatcher((Watcher) event -> {
                if (event.getType() == Watcher.Event.EventType.NodeDataChanged) {
                    System.out.println("changed " + event.getPath());
                }
            }).forPath(path);
        }
        System.out.println("ready");
        background(() -> {
            for (int i = 0; ; i++) {
                System.out.println("created " + holder.create().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath("/load/curator-"));
                if (i % 10 == 0 && queue(holder).equals(queue)) {
                    System.out.println("holds");
                }
                Thread.sleep(10);
            }
        });
        System.in.readAllBytes();
        lock.release();
    }

    static List<String> queue(CuratorFramework client) throws Exception {
        List<String> names = client.getChildren().forPath(LOCK);
        Collections.sort(names);
        return names;
    }

    static CuratorFramework connect(String[] args, String who) {
        int timeout = Integer.parseInt(args[1]);
        CuratorFramework client = CuratorFrameworkFactory.newClient(args[0], timeout, timeout, new RetryForever(100));
        long[] since = {0};
        client.getConnectionStateListenable().addListener((c, state) -> {
            switch (state.name()) {
                case "SUSPENDED" -> since[0] = System.nanoTime();
                case "LOST" -> System.out.println("lost " + who);
                case "RECONNECTED" -> {
                    if (who.equals("holder")) {
                        System.out.println("disconnected " + (System.nanoTime() - since[0]) / 1_000_000 + " ms");
                    }
                }
                default -> { }
            }
        });
        client.start();
        return client;
    }

    static void background(Task task) {
        new Thread(() -> {
            try {
                task.run();
            } catch (Exception e) {
                e.printStackTrace();
            }
        }).start();
    }
}
