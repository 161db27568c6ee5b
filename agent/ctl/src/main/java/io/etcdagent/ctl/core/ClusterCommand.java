package io.etcdagent.ctl.core;

/** A command about the whole cluster, which any of its agents can run. */
public interface ClusterCommand extends Subcommand {

    @Override
    default boolean worksOnAnyMember() {
        return true;
    }
}
