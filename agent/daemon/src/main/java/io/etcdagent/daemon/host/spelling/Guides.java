package io.etcdagent.daemon.host.spelling;

/** The paths of the installed guides that messages refer to. Their sources are in {@code packaging/docs}. */
public final class Guides {

    public static final String CERTIFICATES = "/usr/share/doc/etcd-agent/certificates.md";
    public static final String DIVERGENCE = "/usr/share/doc/etcd-agent/data-differs.md";
    public static final String FIRST_START = "/usr/share/doc/etcd-agent/first-start.md";
    public static final String KUBEADM = "/usr/share/doc/etcd-agent/kubernetes.md";
    public static final String KUBEADM_REPLACEMENT = "/usr/share/doc/etcd-agent/kubeadm-replace.md";
    public static final String KUBEADM_RESTORE = "/usr/share/doc/etcd-agent/kubeadm-restore.md";
    public static final String UPGRADE = "/usr/share/doc/etcd-agent/upgrade.md";
    public static final String V2_API = "/usr/share/doc/etcd-agent/v2-api.md";

    private Guides() {}
}
