package io.etcdagent.ctl;

/** A command about the whole cluster, which any of its agents can run. */
interface ClusterCommand extends Subcommand {

    @Override
    default boolean worksOnAnyMember() {
        return true;
    }
}
