package io.etcdagent.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Checks the grep pattern in the unit's {@code ExecStop=} against the output format of {@code systemctl list-jobs}. An
 * end-to-end test is not possible, because systemd on the test hosts does not support soft reboots.
 */
final class RebootLockUnitTest {

    @ParameterizedTest
    @CsvSource({"reboot.target, true", "kexec.target, true", "soft-reboot.target, false", "poweroff.target, false"})
    void execStop_matchesOnlyRebootsThatChangeBootId(String target, boolean expected) throws IOException {
        String unit = Files.readString(Path.of("src/main/units/etcd-agent-reboot-lock.service"));
        Matcher grep = Pattern.compile("list-jobs \\| grep -qE \"([^\"]+)\"").matcher(unit);
        assertTrue(grep.find());

        assertEquals(
                expected,
                Pattern.compile(grep.group(1))
                        .matcher("412 " + target + " start waiting")
                        .find());
    }
}
