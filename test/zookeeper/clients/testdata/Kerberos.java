import java.util.Scanner;
import org.apache.zookeeper.*;
import org.apache.zookeeper.client.ZKClientConfig;

/** Logs in with Kerberos for kerberos_test.go, which describes the commands. */
public class Kerberos extends Checks {
    static ZooKeeper client;

    public static void main(String[] args) throws Exception {
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            if (in.next().equals("open")) {
                if (client != null) client.close();
                ZKClientConfig config = new ZKClientConfig();
                config.setProperty("zookeeper.sasl.clientconfig", in.next());
                client = new ZooKeeper(in.next(), SESSION_MILLIS, e -> {}, config);
            } else {
                System.out.println(use(in.next()));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    static String use(String path) throws Exception {
        while (true) {
            try {
                if (client.exists(path, true) == null) client.create(path, null, ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.EPHEMERAL);
                equal(client.setData(path, null, -1).getEphemeralOwner(), client.getSessionId());
                return client.getACL(path, null).get(0).getId().getId();
            } catch (KeeperException.ConnectionLossException e) {
                continue;
            } catch (KeeperException e) {
                return e.code().name();
            }
        }
    }
}
