package io.etcdagent.ctl.restart;

import io.etcdagent.ctl.core.CommandException;
import io.etcdagent.protocol.OperationKind;
import io.etcdagent.protocol.OperationRequest;
import io.etcdagent.protocol.OperationView;
import io.etcdagent.protocol.RolloutKind;
import io.etcdagent.protocol.RolloutRequest;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;

/**
 * What the operator has asked for on each host.
 *
 * @param options those of an ordinary restart, with the ID that the task's operations share. {@code ifRequired} applies to any reboot
 * @param command empty if there is only a reboot, or only a restart between {@link Hooks}
 */
public record RestartTask(OperationRequest options, List<String> command, boolean reboot) {

    /** Returns a task that has a request ID. Throws if its options contradict each other. */
    public static RestartTask of(OperationRequest options, List<String> command, boolean reboot)
            throws CommandException {
        if (options.ifRequired() && !reboot && !command.isEmpty()) {
            throw CommandException.usage("With a command, --if-required applies to the reboot, and so needs --reboot.");
        }
        return new RestartTask(
                options.requestId() == null
                        ? options.withRequestId(UUID.randomUUID().toString())
                        : options,
                command,
                reboot);
    }

    RestartTask withRequestId(String id) {
        return new RestartTask(options.withRequestId(id), command, reboot);
    }

    /** Returns the rollout that records this task for these members. It has none of the command's arguments. */
    RolloutRequest toRollout(List<String> memberIds) {
        RolloutKind kind = isUpgrade() ? RolloutKind.UPGRADE : (reboot ? RolloutKind.REBOOT : RolloutKind.COMMAND);
        return RolloutRequest.of(kind)
                .withMembers(memberIds)
                .withSubject(isUpgrade() || command.isEmpty() ? options.targetVersion() : program())
                .withReason(options.reason())
                .withIfRequired(options.ifRequired())
                .withSettleSeconds(options.settleSeconds());
    }

    /** Returns the task as a capitalized verb or noun, such as "Reboot". */
    public String name() {
        return dryRun().kind().displayName();
    }

    /** Returns the dry run that checks the whole task. Whether a reboot is required is known only after the command. */
    public OperationRequest dryRun() {
        return request(
                        reboot
                                ? OperationKind.STOP_FOR_REBOOT
                                : (command.isEmpty() ? OperationKind.RESTART : stopKind()))
                .withIfRequired(options.ifRequired() && command.isEmpty())
                .withRequestId(null)
                .withDryRun(true);
    }

    /** Returns whether the command is to install the version in the options. */
    public boolean isUpgrade() {
        return options.targetVersion() != null;
    }

    /** Returns the operation with which the task begins on a host. */
    OperationKind stopKind() {
        if (command.isEmpty()) {
            return OperationKind.STOP_FOR_REBOOT;
        }
        return isUpgrade() ? OperationKind.STOP_FOR_UPGRADE : OperationKind.STOP_FOR_COMMAND;
    }

    OperationRequest request(OperationKind kind) {
        return options.derive(kind)
                .withAllowOutage(options.allowOutage())
                .withTargetVersion(kind == OperationKind.STOP_FOR_UPGRADE ? options.targetVersion() : null)
                .withProgram(kind == OperationKind.STOP_FOR_COMMAND ? program() : null)
                .withIfRequired(options.ifRequired() && kind == OperationKind.STOP_FOR_REBOOT);
    }

    private String program() {
        String path = command.get(0);
        return path.substring(path.lastIndexOf('/') + 1);
    }

    /** Asks the agent for the latest of its operations that is a part of this task. */
    public Optional<OperationView> findLastOperation(Agent agent) throws CommandException {
        return agent.operations().stream()
                .filter(operation -> Objects.equals(operation.requestId(), options.requestId()))
                .findFirst();
    }
}
