package io.etcdagent.ctl.data;

import io.etcdagent.ctl.core.ClusterCommand;
import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.ctl.core.EtcdAgentCtl;
import io.etcdagent.ctl.core.ExitCode;
import io.etcdagent.ctl.terminal.KeyFormat;
import io.etcdagent.ctl.terminal.Table;
import io.etcdagent.protocol.RolesView;
import io.etcdagent.protocol.RolesView.PermissionView;
import io.etcdagent.protocol.RolesView.RoleView;
import io.etcdagent.protocol.UsersView;
import io.etcdagent.protocol.UsersView.UserView;
import io.etcdagent.protocol.client.AgentException;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import picocli.CommandLine.Command;

/** The commands that list etcd's users and roles. */
public final class AuthCommands {

    private static final String ROOT_ROLE_NOTE =
            "If authentication is enabled, the agent's etcd user needs the root role.";

    private AuthCommands() {}

    @Command(
            name = "users",
            description = {"List etcd users and their roles", ROOT_ROLE_NOTE},
            footer = {"  etcd-agentctl users", "  etcd-agentctl users -o json"})
    public static final class UsersCommand implements ClusterCommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().users(), UsersCommand::format);
        }

        private static List<String> format(UsersView view) {
            if (view.users().isEmpty()) {
                return List.of("No users.");
            }
            Table table = new Table("USER", "ROLES");
            for (UserView user : view.users()) {
                table.addRow(user.name(), String.join(" ", user.roles()));
            }
            return table.lines();
        }
    }

    @Command(
            name = "roles",
            description = {"List etcd roles and their permissions", ROOT_ROLE_NOTE},
            footer = {"  etcd-agentctl roles", "  etcd-agentctl roles -o json"})
    public static final class RolesCommand implements ClusterCommand {

        @Override
        public ExitCode run(EtcdAgentCtl ctl) throws AgentException, CommandException {
            return ctl.print(ctl.agent().roles(), RolesCommand::format);
        }

        private static List<String> format(RolesView view) {
            if (view.roles().isEmpty()) {
                return List.of("No roles.");
            }
            Table table = new Table("ROLE", "ACCESS", "KEYS");
            for (RoleView role : view.roles()) {
                if (role.permissions().isEmpty()) {
                    table.addRow(role.name(), "-");
                }
                for (PermissionView permission : role.permissions()) {
                    table.addRow(role.name(), permission.access(), formatKeyRange(permission));
                }
            }
            return table.lines();
        }

        private static String formatKeyRange(PermissionView permission) {
            byte[] start = Base64.getDecoder().decode(permission.key());
            byte[] end = Base64.getDecoder().decode(permission.rangeEnd());
            String startKey = KeyFormat.format(start);
            if (end.length == 0) {
                return startKey;
            }
            if (end.length == 1 && end[0] == 0) {
                return Arrays.equals(start, end) ? "all keys" : ">= " + startKey;
            }
            return isPrefix(start, end) ? startKey + "*" : "[" + startKey + ", " + KeyFormat.format(end) + ")";
        }

        /** Returns whether the range covers exactly the keys with the prefix {@code start}. */
        private static boolean isPrefix(byte[] start, byte[] end) {
            int last = end.length - 1;
            return start.length == end.length
                    && Arrays.equals(start, 0, last, end, 0, last)
                    && (start[last] & 0xff) + 1 == (end[last] & 0xff);
        }
    }
}
