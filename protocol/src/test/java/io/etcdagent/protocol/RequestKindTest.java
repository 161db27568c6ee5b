package io.etcdagent.protocol;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

final class RequestKindTest {

    @Test
    void describe_join_showsNameButNoId() {
        assertEquals("join", RequestKind.JOIN.describe(null));
        assertEquals("join in place of host3", RequestKind.JOIN.describe("host3"));
        assertEquals("join as a replacement", RequestKind.JOIN.describe("23d785e5da98a0"));
    }
}
