// SHA-256, AES-CTR and GHASH with the processor's cryptography instructions, for Crypto.java.
//
// Only the functions with a target attribute use instructions beyond baseline x86-64. Callers must first check
// cryptoHasSha or cryptoHasAes. The arguments are the JDK's own arrays, and the callers check their bounds. No branch or
// memory address depends on a key or on the data.
#include <cpuid.h>
#include <immintrin.h>
#include <stdint.h>

#define TARGET_SHA __attribute__((target("sha,sse4.1")))
#define TARGET_AES __attribute__((target("aes,pclmul,sse4.1")))

static int has_basic_features(unsigned required) {
    unsigned eax, ebx, ecx, edx;
    required |= bit_SSSE3 | bit_SSE4_1;
    return __get_cpuid(1, &eax, &ebx, &ecx, &edx) && (ecx & required) == required;
}

int cryptoHasAes(void) { return has_basic_features(bit_AES | bit_PCLMUL); }

int cryptoHasSha(void) {
    unsigned eax, ebx, ecx, edx;
    return has_basic_features(0) && __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) && (ebx & bit_SHA);
}

static inline __m128i load(const void *address) { return _mm_loadu_si128(address); }
static inline void store(void *address, __m128i value) { _mm_storeu_si128(address, value); }

// Shuffle masks that reverse the bytes of each 32-bit word, and of the whole register.
#define REVERSE_WORDS _mm_set_epi8(12, 13, 14, 15, 8, 9, 10, 11, 4, 5, 6, 7, 0, 1, 2, 3)
#define REVERSE_ALL _mm_set_epi8(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15)

// Applies the SHA-256 compression function (FIPS 180-4, section 6.2.2) to 64-byte blocks.
TARGET_SHA void cryptoSha256(uint32_t state[8], const uint32_t constants[64], const uint8_t *data, int blocks) {
    // The instructions keep the working variables a to h in this order.
    __m128i abef = _mm_set_epi32(state[0], state[1], state[4], state[5]);
    __m128i cdgh = _mm_set_epi32(state[2], state[3], state[6], state[7]);
    for (; blocks > 0; blocks--, data += 64) {
        __m128i initial_abef = abef, initial_cdgh = cdgh;
        // The last 16 words of the message schedule. Each iteration computes four words and four rounds.
        __m128i schedule[4];
#pragma GCC unroll 16
        for (int i = 0; i < 16; i++) {
            __m128i words;
            if (i < 4) {
                words = _mm_shuffle_epi8(load(data + 16 * i), REVERSE_WORDS);
            } else {
                __m128i previous = schedule[(i + 3) % 4];
                words = _mm_sha256msg1_epu32(schedule[i % 4], schedule[(i + 1) % 4]);
                words = _mm_add_epi32(words, _mm_alignr_epi8(previous, schedule[(i + 2) % 4], 4));
                words = _mm_sha256msg2_epu32(words, previous);
            }
            schedule[i % 4] = words;
            __m128i input = _mm_add_epi32(words, load(constants + 4 * i));
            cdgh = _mm_sha256rnds2_epu32(cdgh, abef, input);
            abef = _mm_sha256rnds2_epu32(abef, cdgh, _mm_srli_si128(input, 8));
        }
        abef = _mm_add_epi32(abef, initial_abef);
        cdgh = _mm_add_epi32(cdgh, initial_cdgh);
    }
    store(state, _mm_shuffle_epi32(_mm_unpackhi_epi64(cdgh, abef), _MM_SHUFFLE(0, 1, 2, 3)));
    store(state + 4, _mm_shuffle_epi32(_mm_unpacklo_epi64(cdgh, abef), _MM_SHUFFLE(0, 1, 2, 3)));
}

// Encrypts or decrypts 16-byte blocks in counter mode (NIST SP 800-38A, section 6.5), and advances the big-endian
// counter. The expanded key consists of 44, 52 or 60 words. The output may overlap the input if it does not start later.
TARGET_AES void cryptoAesCtr(const uint32_t *key, int key_words, uint8_t counter[16], const uint8_t *in, uint8_t *out, int blocks) {
    int rounds = key_words / 4 - 1;
    __m128i round_keys[15];
    for (int i = 0; i <= rounds; i++) round_keys[i] = _mm_shuffle_epi8(load(key + 4 * i), REVERSE_WORDS);
    __m128i initial = _mm_shuffle_epi8(load(counter), REVERSE_ALL);
    uint64_t low = _mm_extract_epi64(initial, 0), high = _mm_extract_epi64(initial, 1);
    for (; blocks > 0; blocks--, in += 16, out += 16) {
        __m128i block = _mm_xor_si128(_mm_shuffle_epi8(_mm_set_epi64x(high, low), REVERSE_ALL), round_keys[0]);
        for (int i = 1; i < rounds; i++) block = _mm_aesenc_si128(block, round_keys[i]);
        store(out, _mm_xor_si128(_mm_aesenclast_si128(block, round_keys[rounds]), load(in)));
        high += ++low == 0;
    }
    store(counter, _mm_shuffle_epi8(_mm_set_epi64x(high, low), REVERSE_ALL));
}

static inline __m128i swap_halves(__m128i value) { return _mm_shuffle_epi32(value, _MM_SHUFFLE(1, 0, 3, 2)); }

// Applies GHASH (NIST SP 800-38D, section 6.4) to 16-byte blocks. The state and the subkey have their high half first.
//
// GHASH numbers its bits in reverse. This computes it as POLYVAL, whose order matches the carry-less multiplication:
// the blocks are byte-reversed, and the subkey is multiplied by x (RFC 8452, appendix A).
TARGET_AES void cryptoGhash(uint64_t state[2], const uint64_t subkey[2], const uint8_t *data, int blocks) {
    // x^127 + x^126 + x^121 + 1, the low terms of POLYVAL's polynomial.
    const __m128i polynomial = _mm_set_epi64x(0xc200000000000000, 1);
    __m128i overflow = _mm_and_si128(polynomial, _mm_set1_epi64x(-(subkey[0] >> 63)));
    __m128i factor = _mm_xor_si128(_mm_set_epi64x(subkey[0] << 1 | subkey[1] >> 63, subkey[1] << 1), overflow);
    __m128i hash = swap_halves(load(state));
    for (; blocks > 0; blocks--, data += 16) {
        hash = _mm_xor_si128(hash, _mm_shuffle_epi8(load(data), REVERSE_ALL));
        __m128i middle = _mm_xor_si128(_mm_clmulepi64_si128(hash, factor, 0x01), _mm_clmulepi64_si128(hash, factor, 0x10));
        __m128i low = _mm_xor_si128(_mm_clmulepi64_si128(hash, factor, 0x00), _mm_slli_si128(middle, 8));
        __m128i high = _mm_xor_si128(_mm_clmulepi64_si128(hash, factor, 0x11), _mm_srli_si128(middle, 8));
        // Montgomery reduction of the 256-bit product, 64 bits at a time.
        for (int i = 0; i < 2; i++) low = _mm_xor_si128(swap_halves(low), _mm_clmulepi64_si128(low, polynomial, 0x10));
        hash = _mm_xor_si128(high, low);
    }
    store(state, swap_halves(hash));
}
