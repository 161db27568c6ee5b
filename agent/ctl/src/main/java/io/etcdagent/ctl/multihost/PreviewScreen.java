package io.etcdagent.ctl.multihost;

import io.etcdagent.ctl.core.AgentHost;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.ctl.terminal.ProgressLine;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.ctl.terminal.Text;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.RestorePreview;
import io.etcdagent.protocol.RestorePreview.PrefixChanges;
import io.etcdagent.protocol.client.AgentException;
import io.etcdagent.protocol.text.Color;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/** Shows what a restore or a rebuild would do to the keys. */
public final class PreviewScreen {

    private static final int MAX_V2_NAMES = 5;

    private PreviewScreen() {}

    /** Asks an agent. A failure becomes a part of the result, since the gates report whatever prevents the restore. */
    public static RestorePreview request(EtcdAgentCtl ctl, AgentHost host, OperationRequest request) {
        try (ProgressLine progress = new ProgressLine(ctl.terminal())) {
            progress.show("Comparing the keys.");
            return host.client().previewRestore(request, EtcdAgentCtl.IDLE_TIMEOUT);
        } catch (AgentException e) {
            return request.backup() == null
                    ? RestorePreview.NONE
                    : RestorePreview.NONE.withNotCompared(String.valueOf(e.getMessage()));
        }
    }

    public static List<String> format(RestorePreview preview) {
        List<String> lines = new ArrayList<>();
        if (preview.notCompared() != null) {
            lines.add("The backup was not compared with the present keys: " + Text.toSentence(preview.notCompared()));
        } else if (preview.changes() != null) {
            lines.addAll(formatChanges(preview.changes()));
        }
        if (preview.keepsLocks()) {
            lines.add("Keys with a lease of up to 5 minutes, such as locks, stay as they are now.");
        } else if (preview.shortLeases() > 0) {
            lines.add("Keys with a lease of up to 5 minutes, such as locks, are not restored.");
        }
        if (preview.access() != null) {
            lines.add(Color.YELLOW.apply(
                    switch (preview.access()) {
                        case TURNED_OFF -> "Authentication will be turned off, as it is in the backup.";
                        case TURNED_ON -> "Authentication will be turned on, with the users of the backup.";
                        case OTHER_USERS_OR_ROLES ->
                            "The users and roles have changed since, and will be those of the backup.";
                    }));
        }
        if (!preview.v2Keys().isEmpty()) {
            String names = preview.v2Keys().stream()
                    .limit(MAX_V2_NAMES)
                    .map(PreviewScreen::escape)
                    .collect(Collectors.joining(", "));
            int others = preview.v2Keys().size() - MAX_V2_NAMES;
            lines.add(Color.YELLOW.apply(
                    "All keys of the v2 API will be lost: " + names + (others > 0 ? " and " + others + " more" : "")));
        }
        return lines;
    }

    private static List<String> formatChanges(List<PrefixChanges> changes) {
        if (changes.isEmpty()) {
            return List.of("The backup has the same keys and values as the present data.");
        }
        Table table = new Table("KEYS", "VANISH", "COME BACK", "CHANGE");
        for (PrefixChanges row : changes) {
            table.addRow(
                    row.prefix() == null ? "(others)" : escape(row.prefix()),
                    row.vanish(),
                    row.comeBack(),
                    row.change());
        }
        return table.lines();
    }

    private static String escape(String key) {
        return KeyFormat.format(key.getBytes(StandardCharsets.UTF_8));
    }
}
