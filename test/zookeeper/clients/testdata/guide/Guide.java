import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Scanner;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.curator.framework.state.ConnectionState;

/**
 * Calls the classes of docs/clients/java.md for guide_test.go. The argument is the connect string.
 *
 * The commands "lock PATH", "lead PATH" and "serve PORT" start a thread, and "interrupt" stops it.
 * Work prints its token, and then waits for "return" or "throw". After "watch", the end of a session
 * prints "lost".
 */
public class Guide {
    interface Action {
        void run() throws Exception;
    }

    static final BlockingQueue<String> endings = new LinkedBlockingQueue<>();

    public static void main(String[] args) throws Exception {
        String file = System.getenv().getOrDefault("COORD_TOKEN_FILE", "");
        var client = Coord.connect(args[0], "shop", file.isEmpty() ? null : Files.readString(Path.of(file)));

        Thread thread = null;
        for (Scanner in = new Scanner(System.in); in.hasNextLine(); ) {
            String[] words = in.nextLine().split(" ");
            switch (words[0]) {
                case "lock" -> thread = start(() -> new FencedLock(client, words[1]).run(Guide::work));
                case "lead" -> thread = start(() -> Election.lead(client, words[1], Guide::work));
                case "serve" -> thread = start(() -> Jobs.serve(Integer.parseInt(words[1]), Guide::job));
                case "watch" -> client.getConnectionStateListenable().addListener((c, state) -> {
                    if (state == ConnectionState.LOST) System.out.println("lost");
                });
                case "interrupt" -> thread.interrupt();
                default -> endings.add(words[0]);
            }
        }
        Runtime.getRuntime().halt(0);
    }

    static Thread start(Action action) {
        Thread thread = new Thread(() -> {
            try {
                action.run();
                System.out.println("returned");
            } catch (Exception e) {
                e.printStackTrace();
                System.out.println(e.getClass().getSimpleName());
            }
        });
        thread.start();
        return thread;
    }

    static void job(byte[] item, long token) throws Exception {
        System.out.println(new String(item));
        work(token);
    }

    static void work(long token) throws Exception {
        System.out.println(token);
        try {
            if (endings.take().equals("throw")) throw new IllegalStateException();
        } catch (InterruptedException e) {
            System.out.println("interrupted");
            throw e;
        }
    }
}
