package flotilla;

/** A test needs an object that exists only inside Kafka's broker or controller.
 *
 * This is an Error, so that a test's retry loop does not catch it. */
public final class Internals extends Error {
    public Internals(String what) {
        super(what);
    }
}
