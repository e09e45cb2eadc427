package flotilla;

import java.io.Closeable;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.ByteBuffer;
import org.apache.kafka.common.message.SaslAuthenticateRequestData;
import org.apache.kafka.common.message.SaslHandshakeRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.requests.SaslAuthenticateRequest;
import org.apache.kafka.common.requests.SaslAuthenticateResponse;
import org.apache.kafka.common.requests.SaslHandshakeRequest;

/** A blocking connection to a broker. Kafka's clients start threads, which its tests report as leaks. */
final class Connection implements Closeable {
    static final String PASSWORD = "adapter-secret";

    final Socket socket;

    /** Logs in with SASL PLAIN, unless the user is null. */
    Connection(int port, String user) throws IOException {
        socket = new Socket(InetAddress.getLoopbackAddress(), port);
        socket.setTcpNoDelay(true);
        if (user != null) {
            send(new SaslHandshakeRequest.Builder(new SaslHandshakeRequestData().setMechanism("PLAIN")));
            byte[] credentials = ("\0" + user + "\0" + PASSWORD).getBytes();
            SaslAuthenticateResponse response =
                send(new SaslAuthenticateRequest.Builder(new SaslAuthenticateRequestData().setAuthBytes(credentials)));
            if (response.error() != Errors.NONE) {
                throw new IOException("The login of " + user + " failed: " + response.errorMessage());
            }
        }
    }

    @SuppressWarnings("unchecked")
    <T> T send(AbstractRequest.Builder<?> builder) throws IOException {
        AbstractRequest request = builder.build();
        RequestHeader header = new RequestHeader(request.apiKey(), request.version(), "adapter", 1);
        ByteBuffer body = request.serializeWithHeader(header);
        ByteBuffer frame = ByteBuffer.allocate(Integer.BYTES + body.remaining()).putInt(body.remaining()).put(body);
        socket.getOutputStream().write(frame.array());
        DataInputStream in = new DataInputStream(socket.getInputStream());
        return (T) AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
    }

    @Override
    public void close() throws IOException {
        socket.close();
    }
}
