package io.etcdagent.simulation.scenarios;

import io.etcdagent.simulation.invariants.Invariant;
import io.etcdagent.simulation.kernel.Scheduler;
import io.etcdagent.simulation.kernel.Scheduler.SimulationFailure;
import io.etcdagent.simulation.kernel.Statistics;
import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.BiConsumer;
import java.util.stream.LongStream;
import java.util.stream.Stream;

/**
 * Runs many {@link DisasterSchedule} schedules for {@code packaging/tests/simulate.sh}. Each schedule appends one line
 * to a file in a directory, so that several processes can share the work, and an interrupted run can be resumed.
 */
final class DisasterRunner {

    /** The exit status that requests a new process after a stuck thread has made the current JVM unusable. */
    private static final int EXIT_STUCK = 75;

    private static final int MAX_REASON_LENGTH = 200;

    /** Terminates every line, so that a line truncated by an interruption can be ignored. */
    private static final String TERMINATOR = "\t.";

    private final Path results;
    private final Path violations;

    DisasterRunner(Path directory) throws IOException {
        results = Files.createDirectories(directory.resolve("results"));
        violations = Files.createDirectories(directory.resolve("violations"));
    }

    /** Runs {@code run DIRECTORY FIRST END STRIDE}, {@code report DIRECTORY} or {@code trace}. */
    public static void main(String[] args) throws IOException {
        int status = switch (args[0]) {
            case "run" -> {
                long end = Long.parseLong(args[3]);
                long stride = Long.parseLong(args[4]);
                LongStream seeds =
                        LongStream.iterate(Long.parseLong(args[2]), seed -> seed < end, seed -> seed + stride);
                DisasterRunner runner = new DisasterRunner(Path.of(args[1]));
                yield runner.run(seeds, DisasterSchedule::run) ? 0 : EXIT_STUCK;
            }
            case "report" -> new DisasterRunner(Path.of(args[1])).report(System.out) ? 0 : 1;
            case "trace" -> {
                Scheduler.runMany(1, scheduler -> DisasterSchedule.run(scheduler, new Statistics()));
                yield 0;
            }
            default -> throw new IllegalArgumentException("unknown command: " + args[0]);
        };
        System.exit(status);
    }

    /** Runs the seeds that have no result yet. Returns false if it had to stop because a thread is stuck. */
    boolean run(LongStream seeds, BiConsumer<Scheduler, Statistics> scenario) throws IOException {
        Set<Long> finished = readResults(new Statistics());
        Path file = Files.createTempFile(results, "", ".tsv");
        return seeds.filter(seed -> !finished.contains(seed)).allMatch(seed -> {
            try {
                return run(seed, scenario, file);
            } catch (IOException e) {
                throw new UncheckedIOException(e);
            }
        });
    }

    private boolean run(long seed, BiConsumer<Scheduler, Statistics> scenario, Path file) throws IOException {
        Statistics statistics = new Statistics();
        boolean stuck = false;
        try {
            Scheduler.runQuietly(() -> Scheduler.run(seed, scheduler -> scenario.accept(scheduler, statistics)));
        } catch (SimulationFailure e) {
            stuck = e.isStuck();
            try (PrintStream out =
                    new PrintStream(Files.newOutputStream(violationFile(seed)), false, StandardCharsets.UTF_8)) {
                out.println(e.getMessage());
                if (e.getCause() != null) {
                    e.getCause().printStackTrace(out);
                }
            }
            System.out.println(readReason(seed));
        }
        Files.writeString(file, seed + "\t" + statistics.encode() + TERMINATOR + "\n", StandardOpenOption.APPEND);
        return !stuck;
    }

    /** Prints the merged statistics and the violations. Returns true if there are no violations or coverage gaps. */
    boolean report(PrintStream out) throws IOException {
        Statistics statistics = DisasterSchedule.newStatistics();
        Set<Long> finished = readResults(statistics);
        SortedSet<Long> violating = new TreeSet<>(finished);
        violating.removeIf(seed -> !Files.exists(violationFile(seed)));
        List<String> gaps = DisasterSchedule.findCoverageGaps(statistics);

        out.println(statistics + "\n");
        gaps.forEach(out::println);
        Map<String, List<String>> reasons = new TreeMap<>();
        for (long seed : violating) {
            String reason = readReason(seed);
            String invariant = Stream.of(Invariant.values())
                    .map(Invariant::name)
                    .filter(name -> reason.contains(": " + name + ": "))
                    .findFirst()
                    .orElse("OTHER");
            reasons.computeIfAbsent(invariant, name -> new ArrayList<>()).add(reason);
        }
        reasons.forEach((invariant, lines) -> {
            out.println(invariant + ": " + lines.size());
            lines.forEach(line -> out.println("  " + line));
        });
        out.println(finished.size() + " schedules, " + violating.size() + " violations");
        return violating.isEmpty() && gaps.isEmpty();
    }

    /** Adds the results of all processes to the statistics, and returns their seeds. */
    private Set<Long> readResults(Statistics statistics) throws IOException {
        Set<Long> seeds = new HashSet<>();
        try (Stream<Path> files = Files.list(results)) {
            for (Path file : files.toList()) {
                try (Stream<String> lines = Files.lines(file)) {
                    lines.filter(line -> line.endsWith(TERMINATOR)).forEach(line -> {
                        int tab = line.indexOf('\t');
                        if (seeds.add(Long.parseLong(line.substring(0, tab)))) {
                            statistics.add(line.substring(tab + 1, line.length() - TERMINATOR.length()));
                        }
                    });
                }
            }
        }
        return seeds;
    }

    private Path violationFile(long seed) {
        return violations.resolve(seed + ".txt");
    }

    private String readReason(long seed) throws IOException {
        try (Stream<String> lines = Files.lines(violationFile(seed))) {
            String reason = lines.findFirst().orElse("seed " + seed);
            return reason.substring(0, Math.min(reason.length(), MAX_REASON_LENGTH));
        }
    }
}
