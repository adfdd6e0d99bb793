import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.leader.*;
import org.apache.curator.framework.recipes.locks.*;
import org.apache.zookeeper.KeeperException;

/** Takes and releases Curator's locks for locks_test.go, which describes the commands. The argument is the connect string. */
public class Holder extends Checks {
    static CuratorFramework client;

    public static void main(String[] args) throws Exception {
        servers = args[0];
        client = curator();
        Action release = null;
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            String verb = in.next();
            if (verb.equals("release")) {
                release.run();
                System.out.println("released");
                continue;
            }
            try {
                release = take(in.next(), in.next(), verb.equals("try") ? 300 : 3_600_000);
                System.out.println(release == null ? "busy" : "held");
            } catch (KeeperException.BadArgumentsException e) {
                System.out.println("refused");
            }
        }
        Runtime.getRuntime().halt(0);
    }

    /** Returns how to release the lock, or null if it wasn't acquired. */
    static Action take(String recipe, String path, long millis) throws Exception {
        InterProcessReadWriteLock rw = new InterProcessReadWriteLock(client, path);
        switch (recipe) {
            case "mutex":
                return take(new InterProcessMutex(client, path), millis);
            case "writer":
                return take(rw.writeLock(), millis);
            case "reader":
                return take(rw.readLock(), millis);
            case "downgraded":
                Action write = take(rw.writeLock(), millis);
                if (write == null) return null;
                Action read = take(rw.readLock(), millis);
                write.run();
                return read;
            case "latch":
                LeaderLatch latch = new LeaderLatch(client, path);
                latch.start();
                if (latch.await(millis, MILLISECONDS)) return latch::close;
                until(() -> latch.getOurPath() != null);
                latch.close();
                return null;
            case "selector":
                CountDownLatch leads = new CountDownLatch(1);
                LeaderSelector selector = new LeaderSelector(client, path, new LeaderSelectorListenerAdapter() {
                    public void takeLeadership(CuratorFramework c) throws InterruptedException {
                        leads.countDown();
                        new CountDownLatch(1).await(); // until close
                    }
                });
                selector.start();
                if (leads.await(millis, MILLISECONDS)) return selector::close;
                until(() -> selector.getParticipants().size() == 2);
                selector.close();
                return null;
        }
        throw new IllegalArgumentException(recipe);
    }

    static Action take(InterProcessLock lock, long millis) throws Exception {
        return lock.acquire(millis, MILLISECONDS) ? lock::release : null;
    }
}
