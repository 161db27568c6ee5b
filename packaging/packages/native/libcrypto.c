// Calls the EVP functions of the host's libcrypto (OpenSSL 3 or 1.1.1), for Libcrypto.java. The library is optional and is
// loaded at run time. Its ABI is stable, so the functions are declared here and the build needs no OpenSSL headers.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#define OPENSSL_INIT_NO_ATEXIT 0x00080000
#define EVP_CTRL_AEAD_GET_TAG 0x10
#define EVP_CTRL_AEAD_SET_TAG 0x11
#define TAG_BYTES 16

// The results of libcryptoAesGcm. Libcrypto.java has the same constants.
enum { GCM_OK, GCM_UNSUPPORTED, GCM_FAILED };

// The return type, name and parameters of each function.
#define FUNCTIONS(F)                                                                                   \
    F(int, OPENSSL_init_crypto, uint64_t, const void *)                                                \
    F(void, ERR_clear_error, void)                                                                     \
    F(const void *, EVP_sha256, void)                                                                  \
    F(void *, EVP_MD_CTX_new, void)                                                                    \
    F(void, EVP_MD_CTX_free, void *)                                                                   \
    F(int, EVP_MD_CTX_copy_ex, void *, const void *)                                                   \
    F(int, EVP_DigestInit_ex, void *, const void *, void *)                                            \
    F(int, EVP_DigestUpdate, void *, const void *, size_t)                                             \
    F(int, EVP_DigestFinal_ex, void *, uint8_t *, unsigned *)                                          \
    F(const void *, EVP_aes_128_gcm, void)                                                             \
    F(const void *, EVP_aes_256_gcm, void)                                                             \
    F(void *, EVP_CIPHER_CTX_new, void)                                                                \
    F(void, EVP_CIPHER_CTX_free, void *)                                                               \
    F(int, EVP_CIPHER_CTX_ctrl, void *, int, int, void *)                                              \
    F(int, EVP_CipherInit_ex, void *, const void *, void *, const uint8_t *, const uint8_t *, int)     \
    F(int, EVP_CipherUpdate, void *, uint8_t *, int *, const uint8_t *, int)                           \
    F(int, EVP_CipherFinal_ex, void *, uint8_t *, int *)

#define DECLARE(type, name, ...) static type (*name)(__VA_ARGS__);
FUNCTIONS(DECLARE)

// Returns whether the library is usable. Must succeed before any other function in this file is called.
int libcryptoLoad(void) {
    void *library = dlopen("libcrypto.so.3", RTLD_NOW);
    if (!library) library = dlopen("libcrypto.so.1.1", RTLD_NOW);
    if (!library) return 0;
#define RESOLVE(type, name, ...) if (!(name = dlsym(library, #name))) return 0;
    FUNCTIONS(RESOLVE)
    // The exit handler would free the library's state while other threads still use it.
    return OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL) == 1;
}

int libcryptoSha256Reset(void *context) { return EVP_DigestInit_ex(context, EVP_sha256(), NULL) == 1; }
int libcryptoSha256Copy(void *to, const void *from) { return EVP_MD_CTX_copy_ex(to, from) == 1; }
int libcryptoSha256Update(void *context, const void *data, int length) { return EVP_DigestUpdate(context, data, length) == 1; }
int libcryptoSha256Finish(void *context, uint8_t hash[32]) { return EVP_DigestFinal_ex(context, hash, NULL) == 1; }
void libcryptoSha256Free(void *context) { EVP_MD_CTX_free(context); }

// Returns NULL if the host's OpenSSL configuration does not provide SHA-256.
void *libcryptoSha256New(void) {
    void *context = EVP_MD_CTX_new();
    if (context && libcryptoSha256Reset(context)) return context;
    EVP_MD_CTX_free(context);
    ERR_clear_error();
    return NULL;
}

static int encrypt_message(void *context, const uint8_t *in, uint8_t *out, int length) {
    int written;
    return EVP_CipherUpdate(context, out, &written, in, length) == 1 && written == length &&
           EVP_CipherFinal_ex(context, out + length, &written) == 1 &&
           EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, out + length) == 1;
}

static int decrypt_message(void *context, const uint8_t *in, uint8_t *out, int length) {
    int written;
    return EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, (void *)(in + length)) == 1 &&
           EVP_CipherUpdate(context, out, &written, in, length) == 1 && written == length &&
           EVP_CipherFinal_ex(context, out + length, &written) == 1;
}

// Encrypts or decrypts a message of `length` bytes. The tag follows the ciphertext. GCM_UNSUPPORTED leaves the output
// unchanged. GCM_FAILED erases it, so that unauthenticated plaintext is never released.
int libcryptoAesGcm(int encrypt, const uint8_t *key, int key_length, const uint8_t iv[12], const uint8_t *aad,
                    int aad_length, const uint8_t *in, uint8_t *out, int length) {
    // libcrypto supports in-place operation, but no other overlap.
    uintptr_t distance = in > out ? (uintptr_t)in - (uintptr_t)out : (uintptr_t)out - (uintptr_t)in;
    if (distance != 0 && distance < (uintptr_t)length + TAG_BYTES) return GCM_UNSUPPORTED;

    const void *cipher = key_length == 16 ? EVP_aes_128_gcm() : key_length == 32 ? EVP_aes_256_gcm() : NULL;
    void *context = EVP_CIPHER_CTX_new();
    int written, result = GCM_UNSUPPORTED;
    if (cipher && context && EVP_CipherInit_ex(context, cipher, NULL, key, iv, encrypt) == 1 &&
        EVP_CipherUpdate(context, NULL, &written, aad, aad_length) == 1) {
        result = (encrypt ? encrypt_message : decrypt_message)(context, in, out, length) ? GCM_OK : GCM_FAILED;
    }
    EVP_CIPHER_CTX_free(context);
    if (result == GCM_FAILED) memset(out, 0, length);
    if (result != GCM_OK) ERR_clear_error();
    return result;
}
