package flotilla;

import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.NoSuchAlgorithmException;

/** Reuses the key pairs of the TLS tests, which would otherwise spend most of their time generating them. */
public final class RsaKeys {
    private static final int BITS = 2048;
    private static final KeyPair[] PAIRS = new KeyPair[16]; // more than the certificates of any test
    private static int used;

    public static synchronized KeyPair next() throws NoSuchAlgorithmException {
        int index = used++ % PAIRS.length;
        if (PAIRS[index] == null) {
            KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA");
            generator.initialize(BITS);
            PAIRS[index] = generator.generateKeyPair();
        }
        return PAIRS[index];
    }
}
