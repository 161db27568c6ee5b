import com.oracle.svm.core.annotate.Alias;
import com.oracle.svm.core.annotate.Substitute;
import com.oracle.svm.core.annotate.TargetClass;
import java.util.Objects;
import org.graalvm.nativeimage.PinnedObject;
import org.graalvm.nativeimage.c.function.CFunction;
import org.graalvm.word.PointerBase;

/**
 * Makes the JDK's SHA-256 and AES-GCM use the processor's cryptography instructions, if it has them. Each substitution
 * passes whole blocks to a function in crypto.c, and otherwise calls the JDK's Java code. See README.md.
 *
 * <p>The classes that start with {@code Target_} stand for JDK classes. The build fails if a member does not exist.
 */
final class Crypto {

    static final boolean HAS_SHA = cryptoHasSha() != 0;
    static final boolean HAS_AES = cryptoHasAes() != 0;

    static final int SHA256_BLOCK_BYTES = 64;
    static final int AES_BLOCK_BYTES = 16;

    private Crypto() {}

    static void sha256(int[] state, int[] constants, byte[] data, int offset, int blocks) {
        checkBlocks(data, offset, blocks, SHA256_BLOCK_BYTES);
        try (PinnedObject pinnedState = PinnedObject.create(state);
                PinnedObject pinnedConstants = PinnedObject.create(constants);
                PinnedObject pinnedData = PinnedObject.create(data)) {
            cryptoSha256(
                    pinnedState.addressOfArrayElement(0),
                    pinnedConstants.addressOfArrayElement(0),
                    pinnedData.addressOfArrayElement(offset),
                    blocks);
        }
    }

    static void aesCtr(int[] key, byte[] counter, byte[] in, int inOffset, byte[] out, int outOffset, int blocks) {
        checkBlocks(in, inOffset, blocks, AES_BLOCK_BYTES);
        checkBlocks(out, outOffset, blocks, AES_BLOCK_BYTES);
        try (PinnedObject pinnedKey = PinnedObject.create(key);
                PinnedObject pinnedCounter = PinnedObject.create(counter);
                PinnedObject pinnedIn = PinnedObject.create(in);
                PinnedObject pinnedOut = PinnedObject.create(out)) {
            cryptoAesCtr(
                    pinnedKey.addressOfArrayElement(0),
                    key.length,
                    pinnedCounter.addressOfArrayElement(0),
                    pinnedIn.addressOfArrayElement(inOffset),
                    pinnedOut.addressOfArrayElement(outOffset),
                    blocks);
        }
    }

    static void ghash(long[] state, long[] subkey, byte[] data, int offset, int blocks) {
        checkBlocks(data, offset, blocks, AES_BLOCK_BYTES);
        try (PinnedObject pinnedState = PinnedObject.create(state);
                PinnedObject pinnedSubkey = PinnedObject.create(subkey);
                PinnedObject pinnedData = PinnedObject.create(data)) {
            cryptoGhash(
                    pinnedState.addressOfArrayElement(0),
                    pinnedSubkey.addressOfArrayElement(0),
                    pinnedData.addressOfArrayElement(offset),
                    blocks);
        }
    }

    private static void checkBlocks(byte[] array, int offset, int blocks, int blockBytes) {
        Objects.checkFromIndexSize(offset, Math.multiplyExact(blocks, blockBytes), array.length);
    }

    @CFunction
    private static native int cryptoHasSha();

    @CFunction
    private static native int cryptoHasAes();

    @CFunction
    private static native void cryptoSha256(PointerBase state, PointerBase constants, PointerBase data, int blocks);

    @CFunction
    private static native void cryptoAesCtr(
            PointerBase key, int keyWords, PointerBase counter, PointerBase in, PointerBase out, int blocks);

    @CFunction
    private static native void cryptoGhash(PointerBase state, PointerBase subkey, PointerBase data, int blocks);
}

@TargetClass(className = "sun.security.provider.DigestBase")
final class Target_DigestBase {

    /** Hashes the blocks that start at or before {@code lastOffset}, and returns the offset after them. */
    @Substitute
    private int implCompressMultiBlock(byte[] data, int offset, int lastOffset) {
        Object digest = this;
        if (!Crypto.HAS_SHA || !(digest instanceof Target_SHA2) || offset > lastOffset) {
            return implCompressMultiBlock0(data, offset, lastOffset);
        }
        int blocks = (lastOffset - offset) / Crypto.SHA256_BLOCK_BYTES + 1;
        Crypto.sha256(((Target_SHA2) digest).state, Target_SHA2.ROUND_CONSTS, data, offset, blocks);
        return offset + blocks * Crypto.SHA256_BLOCK_BYTES;
    }

    @Alias
    private native int implCompressMultiBlock0(byte[] data, int offset, int lastOffset);
}

@TargetClass(className = "sun.security.provider.SHA2")
final class Target_SHA2 {

    @Alias
    static int[] ROUND_CONSTS;

    @Alias
    int[] state;
}

@TargetClass(className = "com.sun.crypto.provider.CounterMode")
final class Target_CounterMode {

    @Alias
    private byte[] counter;

    /** How many bytes of the current block of the key stream have been consumed. */
    @Alias
    private int used;

    @Substitute
    private int crypt(byte[] in, int inOffset, int length, byte[] out, int outOffset) {
        Object mode = this;
        Object cipher = ((Target_FeedbackCipher) mode).embeddedCipher;
        int blocks = length / Crypto.AES_BLOCK_BYTES;
        if (!Crypto.HAS_AES || !(cipher instanceof Target_AESCrypt) || used < Crypto.AES_BLOCK_BYTES || blocks <= 0) {
            return implCrypt(in, inOffset, length, out, outOffset);
        }
        Crypto.aesCtr(((Target_AESCrypt) cipher).K, counter, in, inOffset, out, outOffset, blocks);
        int done = blocks * Crypto.AES_BLOCK_BYTES;
        return done + implCrypt(in, inOffset + done, length - done, out, outOffset + done);
    }

    @Alias
    private native int implCrypt(byte[] in, int inOffset, int length, byte[] out, int outOffset);
}

@TargetClass(className = "com.sun.crypto.provider.FeedbackCipher")
final class Target_FeedbackCipher {

    @Alias
    Target_SymmetricCipher embeddedCipher;
}

@TargetClass(className = "com.sun.crypto.provider.SymmetricCipher")
final class Target_SymmetricCipher {}

@TargetClass(className = "com.sun.crypto.provider.AESCrypt")
final class Target_AESCrypt {

    /** The expanded key. Counter mode always initializes the cipher for encryption. */
    @Alias
    int[] K;
}

@TargetClass(className = "com.sun.crypto.provider.GHASH")
final class Target_GHASH {

    @Substitute
    private static void processBlocks(byte[] data, int offset, int blocks, long[] state, long[] subkey) {
        if (Crypto.HAS_AES && blocks > 0) {
            Crypto.ghash(state, subkey, data, offset, blocks);
            return;
        }
        for (int i = 0; i < blocks; i++) {
            processBlock(data, offset + i * Crypto.AES_BLOCK_BYTES, state, subkey);
        }
    }

    @Alias
    private static native void processBlock(byte[] data, int offset, long[] state, long[] subkey);
}
