import com.oracle.svm.core.annotate.Alias;
import com.oracle.svm.core.annotate.Inject;
import com.oracle.svm.core.annotate.RecomputeFieldValue;
import com.oracle.svm.core.annotate.Substitute;
import com.oracle.svm.core.annotate.TargetClass;
import java.io.ByteArrayOutputStream;
import java.lang.ref.Cleaner;
import java.lang.ref.Reference;
import java.nio.Buffer;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.ProviderException;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import javax.crypto.AEADBadTagException;
import org.graalvm.nativeimage.PinnedObject;
import org.graalvm.nativeimage.c.function.CFunction;

/**
 * SHA-256 and AES-GCM from the host's libcrypto, through libcrypto.c. Initializing this class loads the library, which
 * costs memory, so the substitutions below use it only for bulk data. See README.md.
 *
 * <p>The classes that start with {@code Target_} stand for other classes. The build fails if a member does not exist.
 */
final class Libcrypto {

    /** Far more than any response to a health check, including etcd's metrics. */
    static final long BULK_BYTES = 2 << 20;

    static final int GCM_IV_BYTES = 12;
    static final int GCM_TAG_BYTES = 16;

    private static final int GCM_OK = 0;
    private static final int GCM_UNSUPPORTED = 1;

    private static final boolean LOADED = libcryptoLoad() != 0;

    private Libcrypto() {}

    /** Returns a new digest, or empty if the library or the algorithm is unavailable. */
    static Optional<MessageDigest> newSha256() {
        long context = LOADED ? libcryptoSha256New() : 0;
        return context == 0 ? Optional.empty() : Optional.of(new Sha256(context));
    }

    /**
     * Encrypts or decrypts a complete message, and advances both buffers.
     *
     * @return false, with both buffers unchanged, if libcrypto cannot process the message
     */
    static boolean aesGcm(boolean encrypt, byte[] key, byte[] iv, byte[] aad, ByteBuffer input, ByteBuffer output)
            throws AEADBadTagException {
        int length = encrypt ? input.remaining() : input.remaining() - GCM_TAG_BYTES;
        long outputLength = encrypt ? (long) length + GCM_TAG_BYTES : length;
        if (!LOADED || iv.length != GCM_IV_BYTES || length <= 0 || output.remaining() < outputLength || output.isReadOnly()) {
            return false;
        }
        int result;
        try (Pinned pinnedKey = new Pinned(key);
                Pinned pinnedIv = new Pinned(iv);
                Pinned pinnedAad = new Pinned(aad);
                Pinned in = new Pinned(input);
                Pinned out = new Pinned(output)) {
            result = libcryptoAesGcm(
                    encrypt ? 1 : 0,
                    pinnedKey.address,
                    key.length,
                    pinnedIv.address,
                    pinnedAad.address,
                    aad.length,
                    in.address,
                    out.address,
                    length);
        }
        if (result == GCM_UNSUPPORTED) {
            return false;
        }
        if (result != GCM_OK && !encrypt) {
            throw new AEADBadTagException("Tag mismatch");
        }
        requireSuccess(result == GCM_OK);
        input.position(input.limit());
        output.position(output.position() + (int) outputLength);
        return true;
    }

    private static void requireSuccess(boolean success) {
        if (!success) {
            throw new ProviderException("a call to libcrypto failed");
        }
    }

    /** The address of a buffer's position. Until this is closed, the garbage collector does not move or free the data. */
    private static final class Pinned implements AutoCloseable {

        final long address;
        private final ByteBuffer buffer;
        private final PinnedObject array;

        Pinned(byte[] bytes) {
            this(ByteBuffer.wrap(bytes));
        }

        Pinned(ByteBuffer buffer) {
            this.buffer = buffer;
            Object object = buffer;
            Target_ByteBuffer fields = (Target_ByteBuffer) object;
            array = buffer.isDirect() ? null : PinnedObject.create(fields.hb);
            long start = array == null
                    ? ((Target_Buffer) object).address
                    : array.addressOfArrayElement(0).rawValue() + fields.offset;
            address = start + buffer.position();
        }

        @Override
        public void close() {
            if (array != null) {
                array.close();
            }
            Reference.reachabilityFence(buffer);
        }
    }

    private static final class Sha256 extends MessageDigest implements Cloneable {

        private static final int HASH_BYTES = 32;
        private static final Cleaner CLEANER = Cleaner.create();

        private final long context;

        Sha256(long context) {
            super("SHA-256");
            this.context = context;
            CLEANER.register(this, () -> libcryptoSha256Free(context));
        }

        @Override
        protected void engineUpdate(byte input) {
            engineUpdate(new byte[] {input}, 0, 1);
        }

        @Override
        protected void engineUpdate(byte[] input, int offset, int length) {
            engineUpdate(ByteBuffer.wrap(input, offset, length));
        }

        @Override
        protected void engineUpdate(ByteBuffer input) {
            try (Pinned data = new Pinned(input)) {
                check(libcryptoSha256Update(context, data.address, input.remaining()));
            }
            input.position(input.limit());
        }

        @Override
        protected byte[] engineDigest() {
            byte[] hash = new byte[HASH_BYTES];
            try (Pinned out = new Pinned(hash)) {
                check(libcryptoSha256Finish(context, out.address));
            }
            engineReset();
            return hash;
        }

        @Override
        protected void engineReset() {
            check(libcryptoSha256Reset(context));
        }

        @Override
        public Object clone() {
            Sha256 copy = (Sha256) newSha256().orElseThrow();
            check(libcryptoSha256Copy(copy.context, context));
            return copy;
        }

        /** Checks the result of a call, and keeps the cleaner from freeing the context during that call. */
        private void check(int result) {
            Reference.reachabilityFence(this);
            requireSuccess(result != 0);
        }
    }

    @CFunction
    private static native int libcryptoLoad();

    @CFunction
    private static native long libcryptoSha256New();

    @CFunction
    private static native int libcryptoSha256Reset(long context);

    @CFunction
    private static native int libcryptoSha256Copy(long to, long from);

    @CFunction
    private static native int libcryptoSha256Update(long context, long data, int length);

    @CFunction
    private static native int libcryptoSha256Finish(long context, long hash);

    @CFunction
    private static native void libcryptoSha256Free(long context);

    @CFunction
    private static native int libcryptoAesGcm(
            int encrypt, long key, int keyLength, long iv, long aad, int aadLength, long in, long out, int length);
}

/** Detects a bulk transfer by its rate. A total would not do, because health checks use one connection indefinitely. */
final class BulkDetector {

    private static final long WINDOW_NANOS = TimeUnit.SECONDS.toNanos(1);

    private long windowStartNanos = System.nanoTime();
    private long bytes;

    /** Counts a message, and returns whether any window so far has contained bulk data. */
    boolean add(int length) {
        if (bytes < Libcrypto.BULK_BYTES) {
            long now = System.nanoTime();
            if (now - windowStartNanos > WINDOW_NANOS) {
                windowStartNanos = now;
                bytes = 0;
            }
            bytes += length;
        }
        return bytes >= Libcrypto.BULK_BYTES;
    }
}

@TargetClass(className = "io.etcdagent.datadir.backend.SnapshotChecksum")
final class Target_SnapshotChecksum {

    @Substitute
    static MessageDigest newDigest(long databaseBytes) throws NoSuchAlgorithmException {
        Optional<MessageDigest> digest = databaseBytes < Libcrypto.BULK_BYTES ? Optional.empty() : Libcrypto.newSha256();
        return digest.isPresent() ? digest.get() : MessageDigest.getInstance("SHA-256");
    }
}

/** The JDK's AES-GCM. TLS uses one instance for each direction of a connection, and one doFinal call for each record. */
@TargetClass(className = "com.sun.crypto.provider.GaloisCounterMode")
final class Target_GaloisCounterMode {

    @Alias
    Target_SymmetricCipher blockCipher;

    @Alias
    private Target_GCMEngine engine;

    @Alias
    private boolean encryption;

    @Alias
    int tagLenBytes;

    @Alias
    byte[] iv;

    /** Whether the IV has been used for encryption, after which the JDK refuses to use it again. */
    @Alias
    boolean reInit;

    @Inject
    @RecomputeFieldValue(kind = RecomputeFieldValue.Kind.Reset)
    private BulkDetector bulkDetector;

    @Alias
    native void checkInit();

    @Substitute
    protected int engineDoFinal(ByteBuffer input, ByteBuffer output) throws GeneralSecurityException {
        checkInit();
        if (bulkDetector == null) {
            bulkDetector = new BulkDetector();
        }
        Object aad = engine.aadBuffer;
        Object aes = blockCipher;
        boolean isWholeMessage = aad != null && !engine.aadProcessed && engine.ibuffer == null;
        int start = output.position();
        int length;
        if (bulkDetector.add(input.remaining())
                && isWholeMessage
                && !reInit
                && tagLenBytes == Libcrypto.GCM_TAG_BYTES
                && Libcrypto.aesGcm(
                        encryption,
                        ((Target_AESCrypt) aes).lastKey,
                        iv,
                        ((ByteArrayOutputStream) aad).toByteArray(),
                        input,
                        output)) {
            reInit = encryption;
            length = output.position() - start;
        } else {
            length = engine.doFinal(input, output);
        }
        engine = null;
        return length;
    }
}

@TargetClass(className = "com.sun.crypto.provider.GaloisCounterMode", innerClass = "GCMEngine")
final class Target_GCMEngine {

    @Alias
    Target_AEADBufferedStream aadBuffer;

    @Alias
    boolean aadProcessed;

    /** Input from earlier update calls. */
    @Alias
    Target_AEADBufferedStream ibuffer;

    @Alias
    native int doFinal(ByteBuffer input, ByteBuffer output) throws GeneralSecurityException;
}

@TargetClass(className = "com.sun.crypto.provider.AEADBufferedStream")
final class Target_AEADBufferedStream {}

@TargetClass(className = "com.sun.crypto.provider.SymmetricCipher")
final class Target_SymmetricCipher {}

@TargetClass(className = "com.sun.crypto.provider.AESCrypt")
final class Target_AESCrypt {

    /** The current key. */
    @Alias
    byte[] lastKey;
}

@TargetClass(Buffer.class)
final class Target_Buffer {

    @Alias
    long address;
}

/** Gives access to the array of a read-only buffer, which would otherwise have to be copied. */
@TargetClass(ByteBuffer.class)
final class Target_ByteBuffer {

    @Alias
    byte[] hb;

    @Alias
    int offset;
}
