package io.etcdagent.datadir.files;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import org.junit.jupiter.api.Test;

class CurrentUserTest {

    @Test
    void differsFrom_nameOrId_comparesIds() throws IOException {
        assertFalse(CurrentUser.differsFrom(System.getProperty("user.name")));
        assertFalse(CurrentUser.differsFrom(String.valueOf(CurrentUser.effectiveUid())));
        assertTrue(CurrentUser.differsFrom(String.valueOf(CurrentUser.effectiveUid() + 1)));
    }

    @Test
    void differsFrom_unknownUser_isFalse() {
        assertFalse(CurrentUser.differsFrom("no-such-user"));
    }
}
