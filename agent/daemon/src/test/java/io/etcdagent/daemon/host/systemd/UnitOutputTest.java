package io.etcdagent.daemon.host.systemd;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.etcdagent.systemd.UnitName;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class UnitOutputTest {

    @TempDir
    private Path directory;

    private Optional<UnitOutput> read(String properties, String dropIn) throws Exception {
        Path file = Files.writeString(directory.resolve("unit"), "[Service]\nStandardOutput=append:/overridden\n");
        TestUnit unit = new TestUnit();
        unit.define(properties.replace(' ', '\n') + "\nFragmentPath=" + file + "\nDropInPaths="
                + Files.writeString(directory.resolve("drop-in"), "[Service]\r\n" + dropIn));
        return UnitOutput.of(unit.read(new UnitName("etcd.service")));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            StandardOutput=append StandardError=inherit   | StandardOutput = append:/a b.log | /a b.log
            StandardOutput=journal StandardError=truncate | StandardError=truncate:/a.log    | /a.log
            StandardOutput=append StandardError=inherit   | ;StandardOutput=append:/a.log    | /overridden
            StandardOutput=append StandardError=inherit   | StandardOutput=append:%L/%N.log  | /var/log/etcd.log
            StandardOutput=append StandardError=inherit   | StandardOutput=append:/%H.log    |
            StandardOutput=file StandardError=inherit     | StandardOutput=file:/a.log       |
            StandardOutput=null StandardError=inherit     | StandardOutput=null              |
            """)
    void of_otherOutput_hasFileIfItsEndIsCurrent(String properties, String dropIn, @Nullable String file)
            throws Exception {
        assertEquals(
                Optional.ofNullable(file).map(Path::of),
                read(properties, dropIn).filter(UnitOutput::ordered).flatMap(UnitOutput::file));
    }

    @Test
    void of_onlyStandardOutputInFile_isJournal() throws Exception {
        assertEquals(Optional.empty(), read("StandardOutput=append StandardError=journal", ""));
    }
}
