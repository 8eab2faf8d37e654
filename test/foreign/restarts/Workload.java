// The workload of test/integration/support/restarts.py, by jetcd.
import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.support.Observers;
import io.grpc.netty.GrpcSslContexts;
import java.io.File;
import java.util.Arrays;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

public class Workload {
    static final int TTL_S = 3;
    static final int PAUSE_MS = 20;
    static final int TIMEOUT_S = 30;

    static Client connect(String[] arguments) throws Exception {
        var scheme = arguments.length > 2 ? "https://" : "http://";
        var urls = Arrays.stream(arguments[0].split(",")).map(address -> scheme + address).toArray(String[]::new);
        var builder = Client.builder().endpoints(urls);
        if (arguments.length > 2) {
            builder.authority("localhost").sslContext(GrpcSslContexts.forClient()
                    .trustManager(new File(arguments[2]))
                    .keyManager(new File(arguments[3]), new File(arguments[4]))
                    .build());
        }
        return builder.build();
    }

    public static void main(String[] arguments) throws Exception {
        var client = connect(arguments);
        var key = ByteSequence.from(arguments[1], UTF_8);
        client.getKVClient().get(key).get(); // loads the classes before the lease's time runs
        client.getWatchClient().watch(key, WatchOption.builder().withRevision(1).build(),
                response -> response.getEvents().forEach(
                        event -> System.out.println("event " + event.getKeyValue().getVersion())));
        var leases = client.getLeaseClient();
        leases.keepAlive(leases.grant(TTL_S).get().getID(), Observers.<LeaseKeepAliveResponse>builder()
                .onNext(response -> System.out.println("renewed"))
                .onError(error -> System.out.print(error.toString().contains("not found") ? "lost\n" : ""))
                .onCompleted(() -> System.out.println("lost"))
                .build());
        for (;; Thread.sleep(PAUSE_MS)) {
            try {
                client.getKVClient().put(key, key).get(TIMEOUT_S, TimeUnit.SECONDS);
                System.out.println("put");
            } catch (ExecutionException | TimeoutException failure) {
                System.out.println("failed " + failure);
            }
        }
    }
}
