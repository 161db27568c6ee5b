package com.oracle.svm.hosted;

/** Replaces a class of the native-image builder that needs a native library only for its progress output. */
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
