import static org.apache.zookeeper.KeeperException.Code.*;

import java.io.File;
import java.io.FileInputStream;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.zookeeper.*;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.client.ZKClientConfig;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;

/** Authenticates with SASL and with certificates. The arguments are the plain port, the TLS port, the directory of the files, and a path. */
public class Secure extends Checks {
    static String tlsServers, files;
    static ZooKeeper stranger;

    public static void main(String[] args) throws Exception {
        servers = args[0];
        tlsServers = args[1];
        files = args[2];
        base = args[3];
        ZKClientConfig plain = new ZKClientConfig();
        plain.setProperty("zookeeper.sasl.client", "false");
        stranger = connect(servers, plain, KeeperState.SyncConnected);
        stranger.create(base, null, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.PERSISTENT);
        check("sasl", path -> proves(sasl("Right", KeeperState.SaslAuthenticated), new Id("sasl", "ann"), path));
        check("sasl-wrong-password", path -> {
            ZooKeeper client = sasl("Wrong", null);
            stranger.create(path, null, acl(new Id("sasl", "ann")), CreateMode.PERSISTENT);
            until(() -> client.getState() == ZooKeeper.States.AUTH_FAILED);
            fails(AUTHFAILED, () -> client.getData(path, false, null));
        });
        for (File cert : new File(files).listFiles(f -> f.getName().endsWith(".client"))) {
            check("x509-" + cert.getName(), path -> certificate(cert, path));
        }
        finish();
    }

    static ZooKeeper connect(String address, ZKClientConfig config, KeeperState await) throws Exception {
        BlockingQueue<KeeperState> states = new LinkedBlockingQueue<>();
        ZooKeeper client = new ZooKeeper(address, SESSION_MILLIS, e -> states.add(e.getState()), config);
        while (await != null && states.take() != await) {}
        return client;
    }

    static ZooKeeper sasl(String section, KeeperState await) throws Exception {
        ZKClientConfig config = new ZKClientConfig();
        config.setProperty("zookeeper.sasl.clientconfig", section);
        return connect(servers, config, await);
    }

    static void certificate(File cert, String path) throws Exception {
        ZKClientConfig config = new ZKClientConfig();
        config.setProperty("zookeeper.sasl.client", "false");
        config.setProperty("zookeeper.client.secure", "true");
        config.setProperty("zookeeper.clientCnxnSocket", ClientCnxnSocketNetty.class.getName());
        config.setProperty("zookeeper.ssl.keyStore.location", cert.getPath());
        config.setProperty("zookeeper.ssl.keyStore.type", "PEM");
        config.setProperty("zookeeper.ssl.trustStore.location", files + "/ca.crt");
        config.setProperty("zookeeper.ssl.trustStore.type", "PEM");
        X509Certificate parsed = (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(new FileInputStream(cert));
        proves(connect(tlsServers, config, KeeperState.SyncConnected), new Id("x509", parsed.getSubjectX500Principal().getName()), path);
    }

    static List<ACL> acl(Id id) {
        return java.util.Arrays.asList(new ACL(ZooDefs.Perms.ALL, id));
    }

    /** Checks that the client has exactly this identity: in ACLs that others write, in its own, and by whoAmI. */
    static void proves(ZooKeeper client, Id id, String path) throws Exception {
        stranger.create(path, null, acl(id), CreateMode.PERSISTENT);
        fails(NOAUTH, () -> stranger.getData(path, false, null));
        equal(client.getACL(path, null), acl(id));
        client.create(path + "/own", null, ZooDefs.Ids.CREATOR_ALL_ACL, CreateMode.PERSISTENT);
        equal(client.getACL(path + "/own", null), acl(id));
        equal(client.whoAmI().stream().filter(i -> i.getAuthScheme().equals(id.getScheme())).map(i -> i.getUser()).toList(), List.of(id.getId()));
    }
}
