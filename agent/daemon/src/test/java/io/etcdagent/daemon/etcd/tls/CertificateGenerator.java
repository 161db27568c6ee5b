package io.etcdagent.daemon.etcd.tls;

import io.etcdagent.daemon.etcd.tls.CertificateDraft.KeyType;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;

/** Makes the certificates of a server and its client from a seed. It uses each {@link Variation} once before any twice. */
final class CertificateGenerator {

    /** The chains of both sides of a connection. */
    record Case(String description, ChainDraft server, ChainDraft client) {}

    private static final List<KeyType> KEY_TYPES =
            List.of(KeyType.P256, KeyType.P384, KeyType.P521, KeyType.RSA, KeyType.RSA, KeyType.ED25519);

    private static final List<Variation> VALID = Variation.ALL.stream()
            .filter(variation -> variation.refusal().isEmpty())
            .toList();

    private final Random random;
    private final String address;
    private final List<Variation> unused = new ArrayList<>();
    private int count;

    CertificateGenerator(long seed, String address) {
        this.random = new Random(seed);
        this.address = address;
    }

    Case next() {
        if (unused.isEmpty()) {
            unused.addAll(Variation.ALL);
            Collections.shuffle(unused, random);
        }
        Variation main = unused.remove(0);
        List<Variation> ofServer = random.nextInt(3) == 0 ? List.of(pick(VALID), main) : List.of(main);
        // The server sees the client's certificate only if the client has accepted the server's.
        boolean variesClient = main.refusal().isEmpty() && random.nextBoolean();
        return create(ofServer, variesClient ? List.of(pick(Variation.ALL)) : List.of());
    }

    /** Returns a case with these variations, and with random keys and lengths of the chains. */
    Case create(List<Variation> ofServer, List<Variation> ofClient) {
        count++;
        return new Case(
                "case " + count + ", server " + ofServer + ", client " + ofClient,
                createChain("server" + count, ofServer),
                createChain("client" + count, ofClient));
    }

    private ChainDraft createChain(String name, List<Variation> variations) {
        ChainDraft chain = new ChainDraft(name, address);
        chain.root.keyType = pick(KEY_TYPES);
        chain.leaf.keyType = pick(KEY_TYPES);
        if (random.nextInt(4) == 0) {
            chain.addIntermediate().keyType = pick(KEY_TYPES);
        }
        if (random.nextBoolean()) {
            chain.host = "node.etcd.test";
        }
        variations.forEach(variation -> variation.change().accept(chain));
        return chain;
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
