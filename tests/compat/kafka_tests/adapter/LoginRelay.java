package flotilla;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;

/** Accepts plaintext connections, and forwards each to a SASL listener after logging in as one user.
 *
 * Kafka's authorizer tests name their users with a Java class, which Flotilla cannot load. */
final class LoginRelay implements Closeable {
    private interface Task {
        void run() throws IOException;
    }

    private final ServerSocket listener;

    LoginRelay(int port, int brokerPort, String user) throws IOException {
        listener = new ServerSocket(port, 100, InetAddress.getLoopbackAddress());
        spawn(() -> {
            while (true) {
                Socket client = listener.accept();
                spawn(() -> forward(client, brokerPort, user));
            }
        });
    }

    private static void forward(Socket client, int brokerPort, String user) throws IOException {
        try (client; Connection broker = new Connection(brokerPort, user)) {
            client.setTcpNoDelay(true);
            spawn(() -> {
                try (client; broker) {
                    broker.socket.getInputStream().transferTo(client.getOutputStream());
                }
            });
            client.getInputStream().transferTo(broker.socket.getOutputStream());
        }
    }

    private static void spawn(Task task) {
        Thread thread = new Thread(() -> {
            try {
                task.run();
            } catch (IOException closed) {
                // Every task ends when one of its sockets closes.
            }
        }, "login-relay");
        thread.setDaemon(true);
        thread.start();
    }

    @Override
    public void close() throws IOException {
        listener.close();
    }
}
