package io.flaredb.fuzz.harness;

import java.util.ArrayList;
import java.util.List;

/** A violated expectation of a fuzz target, whose cause is not on the current thread's stack. */
public final class Finding extends AssertionError {
    /**
     * Creates a finding.
     *
     * @param kind distinguishes this finding from others. It becomes the top stack frame, because
     *     Jazzer reports only one finding per stack trace
     */
    public Finding(String kind, String detail) {
        super(kind + ": " + detail);
        List<StackTraceElement> frames = new ArrayList<>(List.of(getStackTrace()));
        frames.addFirst(new StackTraceElement(Finding.class.getName(), kind, null, 0));
        setStackTrace(frames.toArray(StackTraceElement[]::new));
    }
}
