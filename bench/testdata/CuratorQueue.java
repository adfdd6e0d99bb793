import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryNTimes;

/**
 * The workers of Curator's queue, for queue.go. The arguments are the addresses for the producer and for the workers.
 * Each line of input asks for a round: sessions, threads of each, items, bytes of each, and the time limit in milliseconds.
 * The response is a line with the times, in nanoseconds, at which the items have reached a worker.
 */
public class CuratorQueue {
    static final QueueSerializer<byte[]> BYTES = new QueueSerializer<>() {
        public byte[] serialize(byte[] item) { return item; }
        public byte[] deserialize(byte[] bytes) { return bytes; }
    };

    public static void main(String[] args) throws Exception {
        CuratorFramework producer = connect(args[0]);
        List<CuratorFramework> clients = new ArrayList<>();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        int round = 0;
        for (String line; (line = in.readLine()) != null; ) {
            int[] n = List.of(line.split(" ")).stream().mapToInt(Integer::parseInt).toArray();
            while (clients.size() < n[0]) {
                clients.add(connect(args[1]));
            }
            String path = "/queue" + ++round;
            fill(producer, path, n[2], n[3]);
            System.out.println(String.join(" ", work(clients.subList(0, n[0]), n[1], path, n[2], n[4])));
        }
        System.exit(0);
    }

    static CuratorFramework connect(String address) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(address, new RetryNTimes(3, 100));
        client.start();
        client.checkExists().forPath("/");
        return client;
    }

    static void fill(CuratorFramework producer, String path, int items, int bytes) throws Exception {
        producer.create().forPath(path + "-locks");
        try (DistributedQueue<byte[]> queue = QueueBuilder.builder(producer, null, BYTES, path).buildQueue()) {
            queue.start();
            for (int i = 0; i < items; i++) {
                queue.put(new byte[bytes]);
            }
            if (!queue.flushPuts(1, TimeUnit.MINUTES)) {
                throw new IllegalStateException("couldn't fill the queue within a minute");
            }
        }
    }

    static List<String> work(List<CuratorFramework> clients, int threads, String path, int items, int limit) throws Exception {
        List<String> times = new ArrayList<>();
        CountDownLatch left = new CountDownLatch(items);
        QueueConsumer<byte[]> job = new QueueConsumer<>() {
            public void consumeMessage(byte[] item) {
                synchronized (times) {
                    times.add(Long.toString(System.nanoTime()));
                }
                left.countDown();
            }

            public void stateChanged(CuratorFramework client, ConnectionState state) {}
        };
        List<DistributedQueue<byte[]>> queues = new ArrayList<>();
        ExecutorService pool = Executors.newFixedThreadPool(clients.size() * threads);
        for (CuratorFramework client : clients) {
            // Without a lock path, Curator deletes an item before its job runs, and a crash loses it.
            QueueBuilder<byte[]> builder = QueueBuilder.builder(client, job, BYTES, path).lockPath(path + "-locks");
            queues.add((threads > 1 ? builder.executor(pool) : builder).buildQueue());
        }
        List<Thread> starts = new ArrayList<>();
        for (DistributedQueue<byte[]> queue : queues) {
            Thread start = new Thread(() -> {
                try {
                    queue.start();
                } catch (Exception e) {
                    e.printStackTrace();
                    System.exit(1);
                }
            });
            start.start();
            starts.add(start);
        }
        for (Thread start : starts) {
            start.join();
        }
        left.await(limit, TimeUnit.MILLISECONDS);
        List<String> result;
        synchronized (times) {
            result = List.copyOf(times);
        }
        for (DistributedQueue<byte[]> queue : queues) {
            queue.close();
        }
        pool.shutdownNow();
        pool.awaitTermination(10, TimeUnit.SECONDS);
        return result;
    }
}
