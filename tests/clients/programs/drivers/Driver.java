import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import java.util.Objects;

/** The Java side of driver.py. Each command names a method whose parameters are strings. */
abstract class Driver {
    final void serve() throws Exception {
        PrintStream answers = System.out;
        System.setOut(System.err);
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            answers.println(answer(line.split("\t")).replace('\n', ' '));
        }
        Runtime.getRuntime().halt(0);
    }

    private String answer(String[] words) throws ReflectiveOperationException {
        Object[] arguments = Arrays.copyOfRange(words, 1, words.length);
        Class<?>[] types = new Class<?>[arguments.length];
        Arrays.fill(types, String.class);
        try {
            Object result = getClass().getDeclaredMethod(words[0], types).invoke(this, arguments);
            return "ok " + Objects.toString(result, "");
        } catch (InvocationTargetException error) {
            error.getCause().printStackTrace();
            return "failed " + error.getCause();
        }
    }

    static void expect(Object expected, Object actual) {
        if (!Objects.equals(expected, actual)) {
            throw new AssertionError("expected " + expected + ", but got " + actual);
        }
    }
}
