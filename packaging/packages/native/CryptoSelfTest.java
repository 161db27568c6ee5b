import io.etcdagent.datadir.backend.SnapshotChecksum;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.Random;
import java.util.zip.CRC32;
import javax.crypto.Cipher;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/**
 * Prints the results of SHA-256 and AES-GCM for fixed pseudorandom inputs. build.sh compares the output of the native
 * binary with that of the JVM. It is part of the binary, because the substitutions in Libcrypto.java exist only there.
 */
final class CryptoSelfTest {

    private static final int MESSAGES = 1000;
    private static final int MAX_MESSAGE_BYTES = 17_000;
    private static final int TAG_BYTES = Libcrypto.GCM_TAG_BYTES;

    private final Random random = new Random(1);

    public static void main(String[] args) throws GeneralSecurityException, IOException {
        CryptoSelfTest test = new CryptoSelfTest();
        test.hash(100_000);
        test.encryptAndDecrypt(16, 50);
        if (isLibcryptoLoaded()) {
            throw new AssertionError("libcrypto was loaded without bulk data");
        }
        for (int keyBytes : new int[] {16, 32, 24}) {
            test.encryptAndDecrypt(keyBytes, MESSAGES);
        }
        System.err.println("AES-GCM has loaded libcrypto: " + isLibcryptoLoaded());
        test.hash(2 * Libcrypto.BULK_BYTES + 1);
    }

    private static boolean isLibcryptoLoaded() throws IOException {
        return Files.readString(Path.of("/proc/self/maps")).contains("/libcrypto.so");
    }

    private void hash(long bytes) {
        SnapshotChecksum checksum = new SnapshotChecksum(bytes);
        for (long remaining = bytes + SnapshotChecksum.BYTES; remaining > 0; ) {
            byte[] chunk = randomBytes(random.nextInt(MAX_MESSAGE_BYTES));
            checksum.update(buffer(chunk).limit(chunk.length + 1).asReadOnlyBuffer());
            remaining -= chunk.length;
        }
        System.out.println(checksum.mismatch() + " " + checksum.snapshotSha256());
    }

    private void encryptAndDecrypt(int keyBytes, int messages) throws GeneralSecurityException {
        Cipher encryptor = Cipher.getInstance("AES/GCM/NoPadding");
        Cipher decryptor = Cipher.getInstance("AES/GCM/NoPadding");
        for (int message = 0; message < messages; message++) {
            SecretKeySpec key = new SecretKeySpec(randomBytes(keyBytes), "AES");
            GCMParameterSpec parameters = new GCMParameterSpec(TAG_BYTES * 8, randomBytes(Libcrypto.GCM_IV_BYTES));
            byte[] aad = randomBytes(1 + random.nextInt(20));
            byte[] plaintext = randomBytes(random.nextInt(message % 5 == 0 ? 20 : MAX_MESSAGE_BYTES));
            encryptor.init(Cipher.ENCRYPT_MODE, key, parameters);
            byte[] ciphertext = run(encryptor, aad, plaintext);
            // The cipher must refuse to use the IV again.
            run(encryptor, aad, plaintext);

            // Corrupt the tag, any byte of the message, or the additional data of every second message.
            switch (random.nextInt(6)) {
                case 0 -> ciphertext[ciphertext.length - 1 - random.nextInt(TAG_BYTES)] ^= 1;
                case 1 -> ciphertext[random.nextInt(ciphertext.length)] ^= 1;
                case 2 -> aad[0] ^= 1;
                default -> {}
            }
            decryptor.init(Cipher.DECRYPT_MODE, key, parameters);
            run(decryptor, aad, ciphertext);
        }
    }

    /** Processes a message in place, with overlapping buffers or with separate ones. Prints and returns the output. */
    private byte[] run(Cipher cipher, byte[] aad, byte[] message) {
        ByteBuffer input = buffer(message);
        ByteBuffer output = switch (random.nextInt(4)) {
            case 0 -> buffer(message);
            case 1 -> input.duplicate().position(0);
            default -> input.duplicate();
        };
        int start = output.position();
        input.limit(1 + message.length);
        try {
            cipher.updateAAD(aad);
            int length = cipher.doFinal(input, output);
            byte[] result = new byte[length];
            output.get(start, result);
            CRC32 crc = new CRC32();
            crc.update(result);
            System.out.println(length + " " + input.remaining() + " " + output.position() + " " + crc.getValue());
            return result;
        } catch (GeneralSecurityException | IllegalStateException e) {
            System.out.println(e.getClass().getName());
            return new byte[0];
        }
    }

    /** Returns a slice of a heap or direct buffer that has the bytes at position 1, and room for a tag after them. */
    private ByteBuffer buffer(byte[] bytes) {
        int offset = random.nextInt(8);
        int capacity = offset + 1 + bytes.length + TAG_BYTES;
        ByteBuffer buffer = random.nextBoolean() ? ByteBuffer.allocate(capacity) : ByteBuffer.allocateDirect(capacity);
        return buffer.position(offset).slice().put(1, bytes).position(1);
    }

    private byte[] randomBytes(int length) {
        byte[] bytes = new byte[length];
        random.nextBytes(bytes);
        return bytes;
    }
}
