package io.etcdagent.systemd;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** A user's entry in the host's user database (passwd(5)). */
public record Account(String name, String home) {

    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** Looks up a name or a number. Returns empty if there is no such user, or no answer. */
    static Optional<Account> find(String user) {
        try {
            Command.Result result = new Command(List.of("getent", "--", "passwd", user), TIMEOUT).run();
            String[] fields = result.stdout().split(":", -1);
            return result.succeeded() && fields.length == 7
                    ? Optional.of(new Account(fields[0], fields[5]))
                    : Optional.empty();
        } catch (IOException ignored) {
            // The callers take what depends on it for unknown.
            return Optional.empty();
        }
    }
}
