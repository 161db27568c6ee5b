import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.foreign.ValueLayout;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Objects;
import java.util.Random;
import java.util.stream.Stream;
import javax.crypto.Cipher;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * Compares crypto.c with the JDK on random inputs. It passes the same private arrays as Crypto.java, and so also detects
 * a JDK that stores them differently. build.sh runs it on the JVM, with the path of a shared library built from crypto.c.
 */
final class CryptoTest {

    private static final int RUNS = 300;

    private final Random random = new Random(1);
    private final SymbolLookup library;

    private CryptoTest(Path libraryFile) {
        library = SymbolLookup.libraryLookup(libraryFile, Arena.global());
    }

    public static void main(String[] args) throws Throwable {
        CryptoTest test = new CryptoTest(Path.of(args[0]));
        boolean hasSha = test.isSupported("cryptoHasSha");
        boolean hasAes = test.isSupported("cryptoHasAes");
        for (int run = 0; run < RUNS; run++) {
            int blocks = 1 + run % 50;
            if (hasSha) {
                test.testSha256(blocks);
            }
            if (hasAes) {
                test.testAesCtr(blocks, 16 + run % 3 * 8, run % 17);
                test.testGhash(blocks);
            }
        }
        System.out.println("crypto.c matches the JDK. Tested SHA-256: " + hasSha + ". Tested AES-GCM: " + hasAes + ".");
    }

    private void testSha256(int blocks) throws Throwable {
        Object digest = create("sun.security.provider.SHA2$SHA256");
        Class<?> sha2 = digest.getClass().getSuperclass();
        int[] state = ((int[]) field(sha2, "state", digest)).clone();
        byte[] data = randomBytes(blocks * 64);

        call("cryptoSha256", state, field(sha2, "ROUND_CONSTS", null), data, blocks);

        invoke(sha2.getSuperclass(), "implCompressMultiBlock0", digest, data, 0, data.length - 64);
        assertEqual("SHA-256 state", field(sha2, "state", digest), state);
    }

    /** Encrypts in place, in two calls. The counter starts just before a carry out of its last {@code carryBytes}. */
    private void testAesCtr(int blocks, int keyBytes, int carryBytes) throws Throwable {
        byte[] key = randomBytes(keyBytes);
        byte[] counter = randomBytes(16);
        Arrays.fill(counter, 16 - carryBytes, 16, (byte) 0xff);
        Cipher cipher = Cipher.getInstance("AES/CTR/NoPadding");
        cipher.init(Cipher.ENCRYPT_MODE, new SecretKeySpec(key, "AES"), new IvParameterSpec(counter));
        Object aes = create("com.sun.crypto.provider.AESCrypt");
        invoke(aes.getClass(), "init", aes, false, "AES", key);
        int[] expandedKey = (int[]) field(aes.getClass(), "K", aes);
        for (int part = 0; part < 2; part++) {
            byte[] data = randomBytes(blocks * 16);
            byte[] expected = cipher.update(data);

            call("cryptoAesCtr", expandedKey, expandedKey.length, counter, data, data, blocks);

            assertEqual("AES-CTR output", expected, data);
        }
    }

    private void testGhash(int blocks) throws Throwable {
        long[] subkey = random.longs(18).toArray();
        long[] state = random.longs(2).toArray();
        long[] expected = state.clone();
        byte[] data = randomBytes(blocks * 16);

        call("cryptoGhash", state, subkey, data, blocks);

        Class<?> ghash = Class.forName("com.sun.crypto.provider.GHASH");
        for (int i = 0; i < blocks; i++) {
            invoke(ghash, "processBlock", null, data, i * 16, expected, subkey);
        }
        assertEqual("GHASH state", expected, state);
    }

    private byte[] randomBytes(int length) {
        byte[] bytes = new byte[length];
        random.nextBytes(bytes);
        return bytes;
    }

    private static void assertEqual(String description, Object expected, Object actual) {
        if (!Objects.deepEquals(expected, actual)) {
            throw new AssertionError("The " + description + " of crypto.c differs from that of the JDK");
        }
    }

    private boolean isSupported(String function) throws Throwable {
        FunctionDescriptor signature = FunctionDescriptor.of(ValueLayout.JAVA_INT);
        return (int) Linker.nativeLinker().downcallHandle(library.findOrThrow(function), signature).invoke() != 0;
    }

    /** Calls a C function whose arguments are integers and arrays. */
    private void call(String function, Object... arguments) throws Throwable {
        FunctionDescriptor signature = FunctionDescriptor.ofVoid(Stream.of(arguments)
                .map(argument -> argument instanceof Integer ? ValueLayout.JAVA_INT : ValueLayout.ADDRESS)
                .toArray(MemoryLayout[]::new));
        Linker.nativeLinker()
                .downcallHandle(library.findOrThrow(function), signature, Linker.Option.critical(true))
                .invokeWithArguments(Stream.of(arguments).map(CryptoTest::toNative).toList());
    }

    private static Object toNative(Object argument) {
        return switch (argument) {
            case byte[] array -> MemorySegment.ofArray(array);
            case int[] array -> MemorySegment.ofArray(array);
            case long[] array -> MemorySegment.ofArray(array);
            default -> argument;
        };
    }

    private static Object create(String className) throws ReflectiveOperationException {
        Constructor<?> constructor = Class.forName(className).getDeclaredConstructor();
        constructor.setAccessible(true);
        return constructor.newInstance();
    }

    private static Object field(Class<?> type, String name, Object instance) throws ReflectiveOperationException {
        Field field = type.getDeclaredField(name);
        field.setAccessible(true);
        return field.get(instance);
    }

    private static void invoke(Class<?> type, String name, Object instance, Object... arguments)
            throws ReflectiveOperationException {
        Method method = Stream.of(type.getDeclaredMethods())
                .filter(candidate -> candidate.getName().equals(name))
                .findFirst()
                .orElseThrow();
        method.setAccessible(true);
        method.invoke(instance, arguments);
    }
}
