package io.etcdagent.ctl.terminal;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class ColourTest {

    @Test
    void textFromOthersDoesNotControlTheTerminal() {
        assertEquals("grün 🙂 a b", Color.render("grün 🙂 a\nb", true));
        // An escape sequence, the same with a single C1 control, and a character that changes the direction of the
        // text.
        assertEquals("\\u001b[2J \\u009b2J \\u202e", Color.render("\u001b[2J \u009b2J \u202e", true));
    }

    @Test
    void aColourEndsWithItsLineAtTheLatest() {
        String bad = Color.RED.apply("no");
        assertEquals("\u001b[31mno\u001b[m", Color.render(bad, true));
        assertEquals("no", Color.render(bad, false));
        // Text from others can contain this, by accident or not.
        String open = bad.substring(0, bad.length() - 1);
        assertEquals("\u001b[31mno\u001b[m", Color.render(open, true));
    }
}
