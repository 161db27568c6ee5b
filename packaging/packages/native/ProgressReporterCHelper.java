package com.oracle.svm.hosted;

/**
 * Replaces the native-image builder's class of the same name. The original requires a native library, which it uses
 * only for progress output.
 */
public final class ProgressReporterCHelper {

    private ProgressReporterCHelper() {}

    public static int getTerminalWindowColumnsClamped() {
        return 100;
    }

    public static int getTerminalWindowColumns() {
        return 100;
    }

    public static long getPeakRSS() {
        return -1;
    }
}
