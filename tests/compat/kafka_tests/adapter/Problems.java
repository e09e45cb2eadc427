package flotilla;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.NotFoundException;
import javassist.bytecode.ExceptionTable;
import javassist.bytecode.MethodInfo;

/** What went wrong in the current test. A test has passed only if it has no problem. */
public final class Problems {
    private static final int MAX_UNEQUAL = 200;
    private static final Pattern RETRY_LOOP =
        Pattern.compile("(retry|waitFor|waitUntil|tryUntil|computeUntil|pollUntil|assertThrows).*");
    private static final Pattern TEST_FILE = Pattern.compile(".*Test(Base|Harness)?\\.(java|scala)");
    private static final List<Map<String, String>> FOUND = new ArrayList<>();

    /** Called for a failed assertEquals or assertTrue. The test continues if that is safe, so that a
     * listed difference does not hide a later one. A retry loop needs its exception. */
    public static synchronized boolean continuesAfter(Object expected, Object actual) {
        StackTraceElement[] stack = new Throwable().getStackTrace();
        boolean retries = Arrays.stream(stack).anyMatch(Problems::isRetryLoop);
        boolean inTest = Thread.currentThread().getName().equals("main") && !place(stack).isEmpty();
        if (retries || !inTest || FOUND.size() >= MAX_UNEQUAL) {
            return false;
        }
        FOUND.add(Map.of("at", place(stack), "expected", "" + expected, "actual", "" + actual));
        return true;
    }

    /** Scala's compiler inlines retry loops, which then show only as a handler in the test's method. */
    private static boolean isRetryLoop(StackTraceElement frame) {
        if (RETRY_LOOP.matcher(frame.getMethodName()).matches()) {
            return true;
        }
        if (!TEST_FILE.matcher("" + frame.getFileName()).matches()) {
            return false;
        }
        try {
            CtClass owner = ClassPool.getDefault().get(frame.getClassName());
            return Arrays.stream(owner.getDeclaredMethods(frame.getMethodName())).anyMatch(Problems::catchesAssertions);
        } catch (NotFoundException e) {
            throw new IllegalStateException(e);
        }
    }

    private static boolean catchesAssertions(CtMethod method) {
        MethodInfo info = method.getMethodInfo2();
        ExceptionTable handlers = info.getCodeAttribute().getExceptionTable();
        return IntStream.range(0, handlers.size())
            .mapToObj(i -> info.getConstPool().getClassInfo(handlers.catchType(i)))
            .anyMatch("java.lang.AssertionError"::equals);
    }

    static synchronized void add(String text, StackTraceElement... stack) {
        FOUND.add(Map.of("at", place(stack), "text", text));
    }

    static void add(Throwable thrown) {
        List<String> chain = new ArrayList<>();
        for (Throwable cause = thrown; cause != null; cause = cause.getCause()) {
            chain.add(cause.getClass().getSimpleName() + ": " + cause.getMessage());
        }
        add(String.join(" <= ", chain), thrown.getStackTrace());
    }

    /** Returns the problems since the last call. */
    static synchronized List<Map<String, String>> take() {
        List<Map<String, String>> taken = List.copyOf(FOUND);
        FOUND.clear();
        return taken;
    }

    /** The innermost lines of the test's own source. */
    private static String place(StackTraceElement[] stack) {
        return Arrays.stream(stack)
            .filter(f -> TEST_FILE.matcher("" + f.getFileName()).matches())
            .limit(2)
            .map(f -> f.getFileName() + ":" + f.getLineNumber())
            .collect(Collectors.joining(" "));
    }
}
