package io.etcdagent.daemon.etcd.settings;

import java.io.IOException;
import java.util.Map;
import org.snakeyaml.engine.v2.api.Load;
import org.snakeyaml.engine.v2.api.LoadSettings;
import org.snakeyaml.engine.v2.exceptions.MarkedYamlEngineException;
import org.snakeyaml.engine.v2.exceptions.YamlEngineException;

/** Reads YAML as etcd and the kubelet do, for which the last of several duplicate keys wins. */
final class Yaml {

    private Yaml() {}

    /**
     * Returns the top-level mapping, which is empty if the document is anything else.
     *
     * @param subject what an error calls the document
     * @throws IOException if the text is not valid YAML
     */
    static Map<?, ?> load(String text, String subject) throws IOException {
        try {
            Load load =
                    new Load(LoadSettings.builder().setAllowDuplicateKeys(true).build());
            return load.loadFromString(text) instanceof Map<?, ?> content ? content : Map.of();
        } catch (YamlEngineException e) {
            // The parser's message is omitted, because it quotes the file, which may contain a password.
            String location = e instanceof MarkedYamlEngineException marked
                    ? marked.getProblemMark()
                            .map(mark -> " (line " + (mark.getLine() + 1) + ")")
                            .orElse("")
                    : "";
            throw new IOException(subject + " is not valid YAML" + location);
        }
    }
}
