package io.etcdagent.ctl.kubernetes;

/** Thrown if an object is larger or deeper than any that Kubernetes writes. The message continues "the object". */
final class LimitException extends Exception {

    private static final long serialVersionUID = 1;

    LimitException(String predicate) {
        super(predicate);
    }
}
