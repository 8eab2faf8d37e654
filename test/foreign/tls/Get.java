// Prints the value of the key k, by jetcd: java Get.java ADDRESS CA CERTIFICATE KEY
import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.grpc.netty.GrpcSslContexts;
import java.io.File;
import java.util.concurrent.TimeUnit;

public class Get {
    public static void main(String[] arguments) {
        try {
            var tls = GrpcSslContexts.forClient()
                    .trustManager(new File(arguments[1]))
                    .keyManager(new File(arguments[2]), new File(arguments[3]))
                    .build();
            var client = Client.builder().endpoints("https://" + arguments[0]).sslContext(tls).build();
            var response = client.getKVClient().get(ByteSequence.from("k", UTF_8)).get(120, TimeUnit.SECONDS);
            System.out.println(response.getKvs().get(0).getValue().toString(UTF_8));
            System.exit(0);
        } catch (Exception failure) {
            failure.printStackTrace();
            System.exit(1);
        }
    }
}
