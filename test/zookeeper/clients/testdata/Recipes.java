import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.apache.zookeeper.KeeperException.Code.*;

import java.lang.reflect.AccessibleObject;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.*;
import org.apache.curator.framework.recipes.cache.*;
import org.apache.curator.framework.recipes.leader.*;
import org.apache.curator.framework.recipes.locks.*;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.retry.RetryNTimes;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.data.Stat;

/** Uses Curator's recipes. The arguments are the connect string and a path. */
public class Recipes extends Checks {
    public static void main(String[] args) throws Exception {
        servers = args[0];
        base = args[1];
        curator().create().forPath(base);
        check("mutex", Recipes::mutex);
        check("read-write-lock", Recipes::readWriteLock);
        check("semaphore", Recipes::semaphore);
        check("leader-latch", Recipes::leaderLatch);
        check("leader-latch-session-loss", Recipes::latchAfterSessionLoss);
        check("leader-selector", Recipes::leaderSelector);
        check("cache", Recipes::cache);
        check("barrier", Recipes::barrier);
        check("double-barrier", Recipes::doubleBarrier);
        check("atomic-long", Recipes::atomicLong);
        check("queue", Recipes::queue);
        check("persistent-node", Recipes::persistentNode);
        check("ttl-node", Recipes::ttlNode);
        check("container", Recipes::container);
        check("transaction", Recipes::transaction);
        finish();
    }

    interface Work {
        void run(CuratorFramework client) throws Exception;
    }

    static Future<?> inBackground(Action action) {
        FutureTask<?> task = new FutureTask<>(() -> {
            action.run();
            return null;
        });
        new Thread(task).start();
        return task;
    }

    static void inThreeClients(Work work) throws Exception {
        List<Future<?>> all = new ArrayList<>();
        for (int i = 0; i < 3; i++) all.add(inBackground(() -> work.run(curator())));
        for (Future<?> each : all) each.get();
    }

    static ZooKeeper handle(CuratorFramework client) throws Exception {
        return client.getZookeeperClient().getZooKeeper();
    }

    /** Closes the client's session from a second connection, and waits until the client has a new one. */
    static void endSession(CuratorFramework client) throws Exception {
        ZooKeeper old = handle(client);
        while (old.getState().isAlive()) { // the client may take its session back in between
            CountDownLatch answered = new CountDownLatch(1);
            ZooKeeper other = new ZooKeeper(servers, SESSION_MILLIS, e -> answered.countDown(), old.getSessionId(), old.getSessionPasswd());
            answered.await();
            other.close();
            Thread.sleep(500);
        }
        until(() -> handle(client) != old && handle(client).getState().isConnected());
    }

    /** Closes the client's socket. Release 3.8 has no public method for that. */
    static void dropConnection(CuratorFramework client) throws Exception {
        var connection = ZooKeeper.class.getDeclaredField("cnxn");
        var sender = connection.getType().getDeclaredField("sendThread");
        var close = sender.getType().getDeclaredMethod("testableCloseSocket");
        AccessibleObject.setAccessible(new AccessibleObject[] {connection, sender, close}, true);
        close.invoke(sender.get(connection.get(handle(client))));
    }

    static void mutex(String path) throws Exception {
        AtomicInteger inside = new AtomicInteger();
        inThreeClients(client -> {
            InterProcessMutex lock = new InterProcessMutex(client, path);
            for (int i = 0; i < 20; i++) {
                lock.acquire();
                equal(inside.incrementAndGet(), 1);
                client.checkExists().forPath(path);
                inside.decrementAndGet();
                lock.release();
            }
        });
    }

    static void readWriteLock(String path) throws Exception {
        InterProcessReadWriteLock a = new InterProcessReadWriteLock(curator(), path), b = new InterProcessReadWriteLock(curator(), path);
        a.writeLock().acquire();
        equal(b.readLock().acquire(10, MILLISECONDS), false);
        a.readLock().acquire();
        a.writeLock().release();
        equal(b.writeLock().acquire(10, MILLISECONDS), false);
        b.readLock().acquire();
        b.readLock().release();
        Future<?> writer = inBackground(b.writeLock()::acquire);
        until(() -> b.writeLock().getParticipantNodes().size() == 1);
        a.readLock().release();
        writer.get();
    }

    static void semaphore(String path) throws Exception {
        InterProcessSemaphoreV2 a = new InterProcessSemaphoreV2(curator(), path, 2), b = new InterProcessSemaphoreV2(curator(), path, 2);
        Lease first = a.acquire();
        b.acquire();
        equal(b.acquire(100, MILLISECONDS), null);
        Future<?> third = inBackground(b::acquire);
        until(() -> a.getParticipantNodes().size() == 3);
        first.close();
        third.get();
    }

    static void leaderLatch(String path) throws Exception {
        CuratorFramework first = curator();
        LeaderLatch a = new LeaderLatch(first, path, "a"), b = new LeaderLatch(curator(), path, "b");
        a.start();
        a.await();
        b.start();
        until(() -> b.getParticipants().size() == 2);
        equal(b.hasLeadership(), false);
        endSession(first);
        b.await();
        until(() -> b.getParticipants().size() == 2);
        equal(a.hasLeadership(), false);
        b.close();
        a.await();
    }

    /** The directory is a container, and is empty while the only candidate has no session. */
    static void latchAfterSessionLoss(String path) throws Exception {
        CuratorFramework client = curator();
        LeaderLatch latch = new LeaderLatch(client, path, "a");
        latch.start();
        latch.await();
        String before = latch.getOurPath();
        endSession(client);
        until(() -> latch.hasLeadership() && !before.equals(latch.getOurPath()));
    }

    static void leaderSelector(String path) throws Exception {
        AtomicInteger inside = new AtomicInteger(), overlaps = new AtomicInteger();
        inThreeClients(client -> {
            CountDownLatch terms = new CountDownLatch(3);
            LeaderSelector selector = new LeaderSelector(client, path, new LeaderSelectorListenerAdapter() {
                public void takeLeadership(CuratorFramework c) throws Exception {
                    overlaps.addAndGet(inside.getAndIncrement());
                    try {
                        c.checkExists().forPath(path);
                    } finally { // close interrupts
                        inside.decrementAndGet();
                    }
                    terms.countDown();
                }
            });
            selector.autoRequeue();
            selector.start();
            terms.await();
            selector.close();
        });
        equal(overlaps.get(), 0);
    }

    static void cache(String path) throws Exception {
        CuratorFramework reader = curator(), writer = curator();
        BlockingQueue<String> events = new LinkedBlockingQueue<>();
        writer.create().forPath(path, "0".getBytes());
        CuratorCache cache = CuratorCache.build(reader, path);
        cache.listenable().addListener((type, old, now) -> events.add(type + " " + (now == null ? old : now).getPath()));
        cache.start();
        equal(events.take(), "NODE_CREATED " + path);
        writer.create().forPath(path + "/a");
        equal(events.take(), "NODE_CREATED " + path + "/a");
        writer.setData().forPath(path + "/a", "1".getBytes());
        equal(events.take(), "NODE_CHANGED " + path + "/a");
        dropConnection(reader);
        writer.create().forPath(path + "/b");
        equal(events.take(), "NODE_CREATED " + path + "/b");
        writer.delete().forPath(path + "/b");
        until(() -> cache.get(path + "/b").isEmpty());
        equal(new String(cache.get(path + "/a").get().getData()), "1");
    }

    static void barrier(String path) throws Exception {
        DistributedBarrier a = new DistributedBarrier(curator(), path), b = new DistributedBarrier(curator(), path);
        a.setBarrier();
        equal(b.waitOnBarrier(10, MILLISECONDS), false);
        Future<?> waiter = inBackground(b::waitOnBarrier);
        a.removeBarrier();
        waiter.get();
    }

    static void doubleBarrier(String path) throws Exception {
        AtomicInteger arrived = new AtomicInteger(), finished = new AtomicInteger();
        CountDownLatch inside = new CountDownLatch(3);
        inThreeClients(client -> {
            DistributedDoubleBarrier barrier = new DistributedDoubleBarrier(client, path, 3);
            arrived.incrementAndGet();
            barrier.enter();
            equal(arrived.get(), 3);
            inside.countDown();
            inside.await();
            finished.incrementAndGet();
            barrier.leave();
            equal(finished.get(), 3);
        });
    }

    static void atomicLong(String path) throws Exception {
        inThreeClients(client -> {
            DistributedAtomicLong counter = new DistributedAtomicLong(client, path, new RetryNTimes(10_000, 1));
            for (int i = 0; i < 20; i++) equal(counter.increment().succeeded(), true);
        });
        equal(new DistributedAtomicLong(curator(), path, new RetryNTimes(0, 0)).get().postValue(), 60L);
    }

    static void queue(String path) throws Exception {
        SimpleDistributedQueue producer = new SimpleDistributedQueue(curator(), path), consumer = new SimpleDistributedQueue(curator(), path);
        Future<?> taken = inBackground(() -> {
            for (byte i = 0; i < 10; i++) equal(consumer.take()[0], i);
        });
        for (byte i = 0; i < 10; i++) producer.offer(new byte[] {i});
        taken.get();
    }

    static void persistentNode(String path) throws Exception {
        CuratorFramework owner = curator(), other = curator();
        new PersistentNode(owner, CreateMode.EPHEMERAL, false, path, new byte[0]).start();
        Callable<Boolean> owned = () -> {
            Stat stat = other.checkExists().forPath(path);
            return stat != null && stat.getEphemeralOwner() == handle(owner).getSessionId();
        };
        until(owned);
        other.delete().forPath(path);
        until(owned);
        endSession(owner);
        until(owned);
    }

    static void ttlNode(String path) throws Exception {
        CuratorFramework client = curator();
        client.create().withTtl(3_600_000).withMode(CreateMode.PERSISTENT_WITH_TTL).forPath(path + "-stays");
        client.create().withTtl(100).withMode(CreateMode.PERSISTENT_WITH_TTL).forPath(path);
        awaitDeletion(client, path);
        client.getData().forPath(path + "-stays");
    }

    /** Both servers take up to a minute. */
    static void container(String path) throws Exception {
        CuratorFramework client = curator();
        client.create().creatingParentContainersIfNeeded().forPath(path + "-used/a");
        client.create().creatingParentContainersIfNeeded().forPath(path + "/a");
        client.delete().forPath(path + "/a");
        awaitDeletion(client, path);
        equal(client.getChildren().forPath(path + "-used"), List.of("a"));
    }

    static void awaitDeletion(CuratorFramework client, String path) throws Exception {
        new DistributedBarrier(client, path).waitOnBarrier();
    }

    static void transaction(String path) throws Exception {
        CuratorFramework c = curator();
        var results = c.transaction().forOperations(
                c.transactionOp().create().forPath(path),
                c.transactionOp().create().withMode(CreateMode.PERSISTENT_SEQUENTIAL).forPath(path + "/n-"),
                c.transactionOp().setData().withVersion(0).forPath(path, "1".getBytes()));
        equal(results.get(1).getResultPath(), path + "/n-0000000000");
        equal(results.get(2).getResultStat().getVersion(), 1);
        fails(BADVERSION, () -> c.transaction().forOperations(
                c.transactionOp().delete().forPath(path + "/n-0000000000"), c.transactionOp().check().withVersion(0).forPath(path)));
        equal(c.getChildren().forPath(path), List.of("n-0000000000"));
    }
}
