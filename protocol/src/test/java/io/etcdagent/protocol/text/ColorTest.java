package io.etcdagent.protocol.text;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;

class ColorTest {

    @Test
    void render_escapesControlCharacters() {
        assertEquals("grün 🙂 a b", Color.render("grün 🙂 a\nb", true));
        // An escape sequence, its single-character C1 form, and a right-to-left override.
        assertEquals("\\u001b[2J \\u009b2J \\u202e", Color.render("\u001b[2J \u009b2J \u202e", true));
    }

    @Test
    void render_resetsColorAtEndOfLine() {
        String red = Color.RED.apply("no");
        assertEquals("\u001b[31mno\u001b[m", Color.render(red, true));
        assertEquals("no", Color.render(red, false));
        // Untrusted text can contain a marker without its terminator.
        String unterminated = red.substring(0, red.length() - 1);
        assertEquals("\u001b[31mno\u001b[m", Color.render(unterminated, true));
    }
}
