package io.etcdagent.daemon.etcd.net;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.net.URI;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class NetworkTest {

    @ParameterizedTest
    @CsvSource({"127.0.0.1,true", "127.0.1.1,true", "localhost,true", "0.0.0.0,true", "192.0.2.77,false"})
    void isLocal_acceptsOnlyAddressesOfThisHost(String host, boolean expected) {
        assertEquals(expected, new Network().isLocal(URI.create("http://" + host + ":2380")));
    }
}
