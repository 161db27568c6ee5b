package io.etcdagent.ctl.terminal;

import io.etcdagent.protocol.text.Color;
import io.etcdagent.protocol.text.Paragraph;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;

/** A table with aligned columns. */
public final class Table {

    private static final String COLUMN_SEPARATOR = "  ";

    private final List<List<String>> rows = new ArrayList<>();

    /** Creates a table. Without headings, it has no header row. */
    public Table(String... headings) {
        if (headings.length > 0) {
            rows.add(Stream.of(headings)
                    .map(heading -> heading.isEmpty() ? heading : Color.BOLD.apply(heading))
                    .toList());
        }
    }

    public void addRow(Object... fields) {
        rows.add(Stream.of(fields).map(Object::toString).toList());
    }

    /** Returns rows of data, which are never broken. */
    public List<String> lines() {
        return wrappableLines().stream().map(Paragraph::keepTogether).toList();
    }

    /** Returns rows whose last column is broken on a terminal. */
    public List<String> wrappableLines() {
        int columns = rows.stream().mapToInt(List::size).max().orElse(0);
        int[] widths = new int[columns];
        for (List<String> row : rows) {
            for (int column = 0; column < row.size(); column++) {
                widths[column] = Math.max(widths[column], Color.width(row.get(column)));
            }
        }
        return rows.stream().map(row -> formatRow(row, widths)).toList();
    }

    private static String formatRow(List<String> row, int[] widths) {
        int last = row.size() - 1;
        while (last > 0 && row.get(last).isEmpty()) {
            last--;
        }
        StringBuilder line = new StringBuilder();
        for (int column = 0; column < last; column++) {
            String field = row.get(column);
            line.append(field)
                    .append(" ".repeat(widths[column] - Color.width(field)))
                    .append(COLUMN_SEPARATOR);
        }
        return line.append(row.get(last)).toString();
    }
}
