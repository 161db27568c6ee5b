package io.etcdagent.daemon.spelling;

/** Links to the sections of the installed runbook. */
public final class Runbook {

    private static final String FILE = "/usr/share/doc/etcd-agent/runbook.md";

    public static final String CERTIFICATES = FILE + "#renew-certificates-and-rotate-the-ca";
    public static final String DIVERGENCE = FILE + "#a-members-data-differs";
    public static final String FIRST_START = FILE + "#the-first-start-fails";
    public static final String KUBEADM = FILE + "#use-the-agent-with-kubeadm";
    public static final String KUBEADM_REPLACEMENT = FILE + "#replace-a-kubeadm-member";
    public static final String KUBEADM_RESTORE = FILE + "#restore-a-backup-with-kubeadm";

    private Runbook() {}
}
