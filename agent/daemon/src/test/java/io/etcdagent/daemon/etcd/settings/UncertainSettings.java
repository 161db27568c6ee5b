package io.etcdagent.daemon.etcd.settings;

/** Lets tests of other packages have settings of which a file could not be read. */
public final class UncertainSettings {

    private UncertainSettings() {}

    public static EtcdSettings of(EtcdSettings readable) {
        return readable.without("/etc/etcd/private.conf");
    }
}
