package flotilla;

import javassist.util.proxy.Proxy;
import javassist.util.proxy.ProxyFactory;
import org.objenesis.ObjenesisHelper;

/** Makes an instance of one of Kafka's classes that implements only a few methods. */
final class Stub {
    /** The result of a method that returns nothing. */
    static final Object VOID = new Object();

    interface Methods {
        /** Returns null for a method that is not implemented. Its caller gets Internals. */
        Object call(String name, Object[] args) throws Exception;
    }

    static <T> T of(Class<T> type, Methods methods) {
        ProxyFactory factory = new ProxyFactory();
        if (type.isInterface()) {
            factory.setInterfaces(new Class<?>[] {type});
        } else {
            factory.setSuperclass(type);
        }
        Object stub = ObjenesisHelper.newInstance(factory.createClass());
        ((Proxy) stub).setHandler((self, method, original, args) -> {
            String name = method.getName();
            Object result = switch (name) {
                case "toString" -> type.getName();
                case "hashCode" -> System.identityHashCode(self);
                case "equals" -> self == args[0];
                case "finalize" -> VOID;
                case "getLog$default$2" -> false; // Scala's default argument isFuture
                default -> methods.call(name, args);
            };
            if (result == null) {
                throw new Internals(type.getSimpleName() + "." + name);
            }
            return result == VOID ? null : result;
        });
        return type.cast(stub);
    }
}
