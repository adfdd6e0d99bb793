import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.KeeperException;

/** Runs checks at the same time, and prints their results for runChecks of clients_test.go. */
class Checks {
    interface Action {
        void run() throws Exception;
    }

    interface Check {
        void run(String path) throws Exception;
    }

    static final int SESSION_MILLIS = 40_000;
    static String servers, base;
    private static final List<Thread> threads = new ArrayList<>();

    static void check(String name, Check check) {
        Thread thread = new Thread(() -> {
            try {
                check.run(base + "/" + name);
                System.out.println("ok " + name);
            } catch (Throwable e) {
                System.out.println("FAIL " + name + ": " + e);
                e.printStackTrace();
            }
        });
        threads.add(thread);
        thread.start();
    }

    static void finish() throws InterruptedException {
        for (Thread thread : threads) thread.join();
        System.out.println("done");
        Runtime.getRuntime().halt(0);
    }

    static CuratorFramework curator() throws InterruptedException {
        CuratorFramework client = CuratorFrameworkFactory.newClient(servers, SESSION_MILLIS, SESSION_MILLIS, new RetryNTimes(100, 200));
        client.start();
        client.blockUntilConnected();
        return client;
    }

    static void equal(Object got, Object want) {
        if (!Objects.equals(got, want)) throw new AssertionError("got " + got + ", want " + want);
    }

    static void fails(KeeperException.Code want, Action action) throws Exception {
        try {
            action.run();
        } catch (KeeperException e) {
            equal(e.code(), want);
            return;
        }
        throw new AssertionError("no error, want " + want);
    }

    /** Polls a condition. runChecks limits the time. */
    static void until(Callable<Boolean> done) throws Exception {
        while (!done.call()) Thread.sleep(50);
    }
}
