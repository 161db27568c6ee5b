package io.etcdagent.daemon.operation.preflight;

import io.etcdagent.daemon.operation.preflight.PreflightFinding.Kind;
import java.util.EnumMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;

/**
 * Says what each fact about a host means for each procedure. The gates have no lists of their own, so a fact that one
 * feature finds reaches all the others. A cell has no default: the class does not load unless the table is complete.
 *
 * <p>The reasons behind the columns:
 *
 * <ul>
 *   <li>A start is refused only on proof of harm, and another program's restart only on proof of harm or of failure.
 *   <li>No gate has seen what was changed before a requested start, so that is also refused if it would stop the writes
 *       of the other members.
 *   <li>A plain stop may be the repair, so it is refused only if the member would not come back from it.
 *   <li>{@code recover}, {@code join} and {@code rebuild} give up the old data, so its faults do not count. They have
 *       their own gates for the peer URL, and a rebuilt cluster has no other members whose version it must fit.
 *   <li>A boot loads the unit's files, and the caller's command may.
 *   <li>A backup is verified afterward, and the copy of a damaged member may be the last one.
 * </ul>
 */
public final class FactTable {

    /** What a fact does to a procedure. */
    public enum Effect {
        /** Refuses it. */
        HARD("hard"),
        /** Refuses it, unless the operator overrides the gate. */
        SOFT("soft"),
        /** The gate passes, and mentions the fact. */
        NOTE("note"),
        NONE("-");

        private final String symbol;

        Effect(String symbol) {
            this.symbol = symbol;
        }

        public boolean refuses() {
            return this == HARD || this == SOFT;
        }

        private static Effect parse(String symbol) {
            return Stream.of(values())
                    .filter(effect -> effect.symbol.equals(symbol))
                    .findFirst()
                    .orElseThrow(() -> new IllegalArgumentException("Unknown effect: " + symbol));
        }
    }

    static final String TABLE = """
            fact                        restart  command  reboot  stop  start  requested-start  defragment  recover  join  rebuild  remove  backup  guard  clear-alarm
            FORCE_NEW_CLUSTER           hard     hard     hard    -     hard   hard             -           hard     hard  hard     -       -       hard   -
            VERSION_SKEW                hard     hard     hard    -     hard   hard             -           hard     hard  -        -       -       hard   -
            VOLUME_NOT_MOUNTED          hard     hard     hard    -     hard   hard             -           hard     hard  hard     -       -       hard   -
            NO_DATA                     hard     hard     hard    -     hard   hard             -           -        -     -        -       -       hard   -
            WRONG_DATA                  hard     hard     hard    -     hard   hard             -           -        -     -        -       -       hard   -
            CLUSTER_REPLACED            hard     hard     hard    -     hard   hard             -           -        -     -        -       -       hard   -
            CLUSTER_ROLLED_BACK         hard     hard     hard    -     hard   hard             -           hard     hard  hard     -       -       hard   -
            MEMBER_ROLLED_BACK          hard     hard     hard    -     hard   hard             -           -        -     -        -       -       hard   -
            DATA_LOCKED                 hard     hard     hard    -     hard   hard             -           -        -     -        -       -       hard   -
            START_BLOCKED               hard     hard     hard    -     hard   hard             -           -        -     -        -       -       hard   -
            STOPPED_FOR_REBUILD         hard     hard     hard    -     hard   hard             -           -        -     -        -       -       hard   -
            SETTINGS_REJECTED           soft     soft     soft    -     note   note             -           soft     soft  soft     -       -       hard   -
            WAL_UNUSABLE                soft     soft     soft    soft  note   note             -           -        -     -        -       -       hard   -
            DATABASE_DAMAGED            soft     soft     soft    soft  note   note             hard        -        -     -        -       -       hard   hard
            POSSIBLE_FORCE_NEW_CLUSTER  soft     soft     soft    -     note   note             -           soft     soft  soft     -       -       -      -
            VALIDATION_CRASHED          soft     soft     soft    -     note   note             -           soft     soft  soft     -       -       -      -
            HOST_COMMAND_REJECTED       soft     soft     soft    -     note   note             -           soft     soft  soft     -       -       -      -
            INVALID_CERTIFICATE         soft     soft     soft    -     note   note             -           soft     soft  soft     -       -       -      -
            NO_DATABASE                 soft     soft     soft    -     note   note             -           -        -     -        -       -       -      -
            STRAY_MANIFEST              soft     soft     soft    -     note   note             -           soft     soft  soft     -       -       -      -
            PEER_URL_MISMATCH           soft     soft     soft    -     note   note             -           -        -     -        -       -       -      -
            V2_API_OFF                  soft     soft     soft    -     note   note             -           soft     soft  soft     -       -       -      -
            QUOTA_BELOW_DATABASE        soft     soft     soft    -     note   hard             -           -        -     -        -       -       -      -
            QUOTA_BELOW_CLUSTER         -        -        -       -     -      -                -           soft     soft  -        -       -       -      -
            QUOTA_BELOW_SOURCE          -        -        -       -     -      -                -           -        -     soft     -       -       -      -
            RELOAD_PENDING              soft     note     note    -     note   note             -           note     note  note     -       -       -      -
            VOLUME_NOT_AT_BOOT          -        -        soft    -     -      -                -           -        -     -        -       -       -      -
            DATA_TEMPORARY              -        -        soft    -     -      -                -           -        -     -        -       -       -      -
            DATA_HIDDEN                 -        -        -       -     -      -                -           hard     hard  hard     -       -       -      -
            LOGIN_NOT_ROOT              -        -        -       -     -      -                hard        hard     hard  -        hard    hard    -      hard
            LEADER_NOT_MOVABLE          hard     hard     hard    hard  -      -                hard        -        -     -        -       -       -      -
            IGNORED_SETTINGS            note     note     note    -     note   note             -           note     note  note     -       -       -      -
            HOST_COMMAND_UNUSABLE       note     note     note    -     note   note             -           hard     hard  hard     -       -       -      -
            SETTINGS_UNREADABLE         note     note     note    -     note   note             -           note     note  note     -       -       -      -
            WAL_NOT_CHECKED             note     note     note    note  -      -                -           -        -     -        -       -       -      -
            NOT_CHECKED                 note     note     note    -     note   note             -           note     note  note     -       -       -      -
            """;

    private static final Map<Kind, Map<Procedure, Effect>> ROWS = parse(TABLE);

    private FactTable() {}

    public static Effect effectOf(Kind fact, Procedure procedure) {
        return Objects.requireNonNull(Objects.requireNonNull(ROWS.get(fact)).get(procedure));
    }

    /** Throws {@link IllegalArgumentException} unless the table has exactly one cell for each fact and procedure. */
    static Map<Kind, Map<Procedure, Effect>> parse(String table) {
        List<List<String>> lines =
                table.lines().map(line -> List.of(line.split(" +", -1))).toList();
        List<String> header = Stream.concat(
                        Stream.of("fact"), Stream.of(Procedure.values()).map(Procedure::wireName))
                .toList();
        require(lines.get(0).equals(header), "The columns must be " + header);
        Map<Kind, Map<Procedure, Effect>> rows = new EnumMap<>(Kind.class);
        for (List<String> line : lines.subList(1, lines.size())) {
            Kind fact = Kind.valueOf(line.get(0));
            require(line.size() == header.size(), fact + " needs one cell for each procedure");
            require(!rows.containsKey(fact), fact + " has two rows");
            Map<Procedure, Effect> row = new EnumMap<>(Procedure.class);
            Iterator<String> cells = line.listIterator(1);
            for (Procedure procedure : Procedure.values()) {
                row.put(procedure, Effect.parse(cells.next()));
            }
            rows.put(fact, row);
        }
        for (Kind fact : Kind.values()) {
            require(rows.containsKey(fact), fact + " has no row");
        }
        return rows;
    }

    private static void require(boolean condition, String message) {
        if (!condition) {
            throw new IllegalArgumentException(message);
        }
    }
}
