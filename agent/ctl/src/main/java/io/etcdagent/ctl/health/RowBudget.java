package io.etcdagent.ctl.health;

import io.etcdagent.protocol.text.Paragraph;
import java.util.ArrayList;
import java.util.List;

/**
 * Shares the rows of a screen among sections. Rows go to whichever asks first, regardless of its place on the screen.
 */
final class RowBudget {

    private static final String ELLIPSIS = " ...";

    private final int columns;
    private int freeRows;

    RowBudget(int rows, int columns) {
        this.freeRows = rows;
        this.columns = columns;
    }

    /** Returns a section that is hidden until it is given rows. */
    Section section(List<String> lines) {
        return new Section(Paragraph.wrap(lines, columns));
    }

    /** Consecutive lines, of which the first few or all are shown. */
    final class Section {
        private final List<String> lines;
        private int shown;

        private Section(List<String> lines) {
            this.lines = lines;
        }

        /** Shows all lines if they fit, and returns whether they do. */
        boolean showWhole() {
            if (Paragraph.countRows(lines.subList(shown, lines.size()), columns) <= freeRows) {
                showMore(freeRows);
            }
            return isComplete();
        }

        /** Shows all lines, even if the screen then overflows. */
        void showRegardless() {
            freeRows = Math.max(0, freeRows - Paragraph.countRows(lines.subList(shown, lines.size()), columns));
            shown = lines.size();
        }

        /** Shows as many further lines as fit, in at most that many rows. */
        void showMore(int maxRows) {
            int available = Math.min(maxRows, freeRows);
            for (String line : lines.subList(shown, lines.size())) {
                int rows = Paragraph.countRows(List.of(line), columns);
                if (rows > available) {
                    return;
                }
                available -= rows;
                freeRows -= rows;
                shown++;
            }
        }

        boolean isComplete() {
            return shown == lines.size();
        }

        boolean isHidden() {
            return shown == 0;
        }

        /** Returns the lines that are shown. They end with an ellipsis if there are more. */
        List<String> visibleLines() {
            List<String> visible = new ArrayList<>(lines.subList(0, shown));
            if (!isHidden() && !isComplete()) {
                List<String> last = Paragraph.wrap(visible.get(shown - 1), columns - ELLIPSIS.length());
                visible.set(shown - 1, last.get(0) + ELLIPSIS);
            }
            return visible;
        }
    }
}
