openapi: 3.1.0
info:
  title: etcd-agent
  version: "1"
  summary: Monitors an etcd member and restarts it only when the cluster can tolerate it.
  description: |
    The API is served over HTTP/1.1 on the Unix socket /run/etcd-agent/agent.sock on every etcd node. If
    ETCD_AGENT_LISTEN is set, it is also served over mutual TLS 1.2 or 1.3 (port 2390 by convention).

    Member, cluster and lease IDs are lowercase hexadecimal strings, as etcd prints them. Timestamps are ISO 8601 in
    UTC. Duration fields include the unit in their name. Fields without a value are omitted. Clients must ignore unknown
    fields. The agent rejects request bodies that contain unknown fields.

    Errors are returned as application/problem+json (RFC 9457). The meaning of a problem `type` never changes.

    Before version 1.0, /v1 may change incompatibly, and the changelog says so. From then on, these rules apply.
    The API is versioned by path. Within /v1, a release may add routes, optional parameters, response fields, problem
    types, gates, and enum values. Existing elements keep their name, type and meaning, and a valid request stays valid.
    Incompatible changes are introduced under /v2, and /v1 is then served for at least one more release. Clients must
    therefore tolerate unknown fields and enum values, and should branch on the problem `type`, falling back to the
    HTTP status. The schemas list the current values under `x-extensible-enum` instead of `enum`, so that generated
    clients accept new ones. The agent rejects a request with a value that it does not know.

    A POST with an `Idempotency-Key` is safe to retry. Repeating the same key and request returns the operation or
    rollout that the first attempt started, even after an agent restart and, for rollouts, from any agent in the
    cluster. Reusing a key with a different request fails with idempotency-key-reused (422) and has no effect. Keys are
    retained as long as their operation (see /v1/operations), and for the last 10 rollouts per cluster. A request that is answered with a problem
    starts nothing and is evaluated again on retry. An operation that its gates refuse keeps its key, so another attempt
    needs a new one. DELETE, unlock, pause, resume and abort identify their target or set a state, so
    they ignore the key. A dry run also ignores it, so the real request can use the same key.

    Streams are newline-delimited JSON (application/x-ndjson). An empty line is sent as a heartbeat after 15 seconds of
    inactivity. Each event contains the complete state, so an interrupted event stream can be requested again (for a
    rollout, from any node). Many client generators do not support streams. Such a client can still poll an operation
    or a rollout, and read a single key.

    `x-role` is the minimum role that an operation requires. `operate` includes `inspect`, which includes `observe`. On
    the Unix socket, root and the agent's user have `operate`, and all other users who can open the socket have
    `observe`. Over TLS, the role is determined by the names in the client certificate (ETCD_AGENT_REMOTE_OBSERVE,
    _INSPECT, _OPERATE). Unlisted clients have no role.

    Lines from etcd's log require `inspect`. They appear only in a diagnosis (`evidence`, `line`
    and `logTail`) and in the `output` of an operation event. With `observe`, these fields contain a note that the text
    was withheld. A rollout contains neither, because etcd's clients can read it.

    HEAD is supported wherever GET is. The request line and the headers are limited to 8 KiB each, the headers to 64
    fields, and the body to 64 KiB.
    A request that waits for etcd or the disk delays only those for the same route. One that is still queued when its
    connection closes is not started, so keep the connection open until the response arrives.
    Over TLS, each certificate is limited to 32 connections and 8 concurrent streams, and all remote clients share
    a limit of two concurrent data reads. At the connection limit, the longest-idle connection is closed.
    A connection is also closed if no complete request arrives for a minute, if the client reads nothing for a minute,
    or if the client certificate expires or is no longer trusted.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
servers:
  - url: http://localhost
    description: "For example: curl --unix-socket /run/etcd-agent/agent.sock http://localhost/v1/health"
  - url: https://{node}:{port}
    description: "For example: curl --cacert ca.pem --cert client.pem --key client-key.pem https://10.0.0.1:2390/v1/health"
    variables:
      node: { default: localhost, description: The address of an etcd node. }
      port: { default: "2390", description: The port configured in ETCD_AGENT_LISTEN. }
security:
  - clientCertificate: []
  - {}

paths:
  /v1/health:
    get:
      operationId: health
      x-role: observe
      summary: Get the health of this node and the cluster
      description: |
        Does not require a quorum. Returns the result of the latest check, which is at most a few seconds old (see
        ageMillis). With fresh=true, the agent runs a new check first. If that takes longer than 8 s, or too many
        requests are already waiting, the latest result is returned instead.
      parameters:
        - name: fresh
          in: query
          schema: { type: boolean, default: false }
          example: true
      responses:
        "200":
          description: The node and the cluster are healthy or degraded.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/HealthReport" }
        "503":
          description: |
            The node or the cluster is unavailable or unknown. The body is a health report, or a problem if the agent is
            overloaded.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/HealthReport" }
            application/problem+json:
              schema: { $ref: "#/components/schemas/Problem" }
        default: { $ref: "#/components/responses/Problem" }

  /livez:
    get:
      operationId: livez
      x-role: observe
      summary: Liveness probe
      description: Checks only that the agent responds. Does not check etcd.
      responses:
        "200": { $ref: "#/components/responses/Ok" }
        default: { $ref: "#/components/responses/Problem" }

  /readyz:
    get:
      operationId: readyz
      x-role: observe
      summary: Readiness probe
      description: Returns not-ready (503) if the node or the cluster is unavailable or unknown, or if the health report is stale.
      responses:
        "200": { $ref: "#/components/responses/Ok" }
        default: { $ref: "#/components/responses/Problem" }

  /metrics:
    get:
      operationId: metrics
      x-role: observe
      summary: Get metrics in the Prometheus text format
      description: |
        Uses version 0.0.4 of the format. The values come from the agent's latest checks, whose age is also exported.
        See etcd-agent-metrics(7) for all metrics.
      responses:
        "200":
          description: The metrics.
          content:
            text/plain:
              schema: { type: string }
              examples:
                page:
                  value: |
                    # HELP etcd_agent_build_info The version of this agent; always 1.
                    # TYPE etcd_agent_build_info gauge
                    etcd_agent_build_info{version="0.7.0"} 1
                    # HELP etcd_agent_member_raft_lag_entries Number of entries by which the member lags the highest commit index.
                    # TYPE etcd_agent_member_raft_lag_entries gauge
                    etcd_agent_member_raft_lag_entries{member="etcd-1",member_id="7c37f7dc10558fae"} 0
        default: { $ref: "#/components/responses/Problem" }

  /v1/members:
    get:
      operationId: members
      x-role: observe
      summary: List the members with their individually probed status
      responses:
        "200":
          description: The member list. `stale` is true if it is a cached copy.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MembersView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/alarms:
    get:
      operationId: alarms
      x-role: observe
      summary: List the active alarms with descriptions and remedies
      description: Requires a quorum. Lists at most 10 alarms of each type, and 10 of unrecognized types.
      responses:
        "200":
          description: The active alarms.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AlarmsView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/diagnosis:
    get:
      operationId: diagnosis
      x-role: observe
      summary: Diagnose why the local member is down or unhealthy
      description: |
        Inspects the unit, the data directory, the cluster and etcd's log. Works without a quorum and while etcd is
        down. Takes as long as a health check plus reading the journal.
      responses:
        "200":
          description: The findings, root cause first. The list is empty if no problem was found.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/DiagnosisReport" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/lock:
    get:
      operationId: lock
      x-role: observe
      summary: Get the restart lock holder, its waiters and the disruption record
      responses:
        "200":
          description: The current state in etcd.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/LockView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/lock/unlock:
    post:
      operationId: unlock
      x-role: operate
      summary: Remove the disruption record of an abandoned operation
      description: |
        The request must name the operation in the record. Without force, only the agent of the recorded member accepts
        the request, and only if no operation is running there and the member is healthy, because other agents cannot
        rule out an imminent stop. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/UnlockRequest" }
            examples:
              memberHealthy: { value: { operation: 5f3a, reason: "agent uninstalled, member is healthy" } }
              hostLost: { value: { operation: 5f3a, reason: "host permanently lost", force: true } }
      responses:
        "200":
          description: The record was removed. The body is the resulting lock state.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/LockView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/guard:
    post:
      operationId: guard
      x-role: operate
      summary: Ask whether a pending systemd job may stop etcd
      description: |
        For etcd-agent-guard.service, which repeats the request while the decision is wait. If the job may take the
        lock, runs a guard or reboot-lock operation before it responds, which usually takes less than a second. If the lock
        cannot be had, the response is delayed until this member's turn. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/GuardRequest" }
            examples:
              restart: { value: { job: restart } }
      responses:
        "200":
          description: The decision.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/GuardResponse" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollback/accept:
    post:
      operationId: acceptRollback
      x-role: operate
      summary: Accept an intentional restore of the cluster or a member
      description: |
        Clears the reports of lost writes and rolled-back members on all nodes and aborts any active rollout. If the
        restored cluster has a new ID, the agents on its nodes adopt that ID. Refused if there is no quorum, if two
        clusters are live, if the previous cluster could still have a quorum, or if the members' data differs. Voters that
        are not serving are removed first. Without the consent in `acceptLoss`, the refusal has the gate loss-accepted.
        Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/AcceptRollbackRequest" }
            examples:
              restored: { value: { acceptLoss: [etcd-1], reason: "restored last night's snapshot" } }
      responses:
        "200":
          description: Accepted. The other agents apply the change within seconds.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AcceptedRollback" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/history:
    get:
      operationId: history
      x-role: observe
      summary: List the incidents that this node has seen, and the operators' requests
      description: Returns the last 100 incidents, 50 rollouts, and the requests of the listed operations. Needs no quorum.
      responses:
        "200":
          description: The history.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/HistoryView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/operations:
    get:
      operationId: operations
      x-role: observe
      summary: List the operations on this node, latest first
      description: |
        Returns the last 100 operations that have changed something, and 20 that were refused or had no effect. They survive
        agent restarts. Dry runs, skipped operations and the earlier ones of repeated refusals are not listed or saved, but the
        last 50 can be read by their ID.
      responses:
        "200":
          description: The operations.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/OperationsView" }
        default: { $ref: "#/components/responses/Problem" }
    post:
      operationId: startOperation
      x-role: operate
      summary: Start an operation on the local member
      description: Returns immediately. If a gate fails, the operation ends in the state `refused`. Takes no query parameters.
      parameters:
        - $ref: "#/components/parameters/IdempotencyKey"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/OperationRequest" }
            examples:
              restart: { value: { kind: restart, reason: new settings, settleSeconds: 5 } }
              stopForCommand: { value: { kind: stop-for-command, reason: security updates, program: apt-get, requestId: patch-1 } }
              stopForUpgrade: { value: { kind: stop-for-upgrade, targetVersion: 3.6.17, requestId: upgrade-1 } }
              dryRun: { value: { kind: restart, dryRun: true } }
              overrideSoftGate: { value: { kind: restart, reason: urgent certificate rotation, overrides: [settled] } }
              stop: { value: { kind: stop, reason: disk replacement } }
              start: { value: { kind: start } }
              defragment: { value: { kind: defragment } }
              recover: { value: { kind: recover, reason: disk restored from an image } }
              restore: { value: { kind: restore, acceptLoss: [etcd-1, etcd-2, etcd-3], backup: etcd-20261123T030000Z-r41.db } }
              leave: { value: { kind: leave, reason: host retired } }
              remove: { value: { kind: remove, member: etcd-3, reason: VM deleted, overrides: [host-lost] } }
              clearAlarm: { value: { kind: clear-alarm, keepRevisions: 1000 } }
      responses:
        "202":
          description: |
            The operation has started. Poll the Location, or append /events to follow it. To get the result of a dry
            run, which has no Location, poll /v1/operations/{id} with the `id` in the body.
          headers:
            Location: { $ref: "#/components/headers/Location" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/OperationView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/operations/{id}:
    parameters:
      - $ref: "#/components/parameters/OperationId"
    get:
      operationId: operation
      x-role: observe
      summary: Get an operation
      responses:
        "200":
          description: The current state of the operation.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/OperationView" }
        default: { $ref: "#/components/responses/Problem" }
    delete:
      operationId: cancelOperation
      x-role: operate
      summary: Cancel an operation before it stops etcd
      description: |
        Refused once etcd is being stopped. If the operation is waiting for a data mismatch to be acknowledged, this
        request acknowledges it instead.
      responses:
        "200":
          description: The current state of the operation.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/OperationView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/operations/{id}/events:
    parameters:
      - $ref: "#/components/parameters/OperationId"
    get:
      operationId: operationEvents
      x-role: observe
      summary: Stream the events of an operation until it finishes
      description: |
        Sends one event per line, with empty lines as heartbeats. The stream ends when the operation finishes or the
        agent stops. Check the state in the last event to tell these apart. Slow clients are disconnected.

        After an agent restart, the operation continues until cleanup is complete, and sequence numbers continue. The
        stream starts by replaying up to 200 past events.
      responses:
        "200":
          description: The stream.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/OperationEvent" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/owners/{id}:
    parameters:
      - { name: id, in: path, required: true, description: The `requestId` of a stop-for-command or a stop-for-upgrade., example: patch-1, schema: { type: string } }
    get:
      operationId: connectOwner
      x-role: operate
      summary: Show that the owner of a maintenance is alive
      description: |
        Sends only empty lines as heartbeats. While this stream is open, every host advises waiting for the maintenance, and
        a start with another `requestId` fails the gate no-live-owner. Open it before the stop, and again within 10 seconds
        of an agent restart.
      responses:
        "200":
          description: The stream.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/OperationEvent" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollouts:
    post:
      operationId: startRollout
      x-role: operate
      summary: Restart or defragment the cluster members one at a time
      description: |
        Returns once the gates are checked, which can take a minute: every host whose member is to be restarted runs its
        preflight. Refused while another rollout is running or paused. A dry run returns the plan in state planned,
        whether or not the gates pass. The plan has one failed gate for each finding, so a name can occur more than
        once. Takes no query parameters.

        A defragmentation with `ifRequired` is returned as succeeded, and is not stored, if no member requires one. If such
        a rollout is running already, the response is that rollout.

        The kinds command, reboot and upgrade only record a rollout that the caller runs, and check only that no other is
        active. The caller gives its operations the rollout's ID as their `requestId`, and reports its progress.
      parameters:
        - $ref: "#/components/parameters/IdempotencyKey"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RolloutRequest" }
            examples:
              restartAll: { value: { } }
              restartSome: { value: { reason: new settings, members: [etcd-1, 9bf1b35fc7761a23], settleSeconds: 5 } }
              defragmentAll: { value: { kind: defragment } }
              defragmentIfRequired: { value: { kind: defragment, ifRequired: true } }
              dryRun: { value: { dryRun: true } }
      responses:
        "202":
          description: The rollout has started. For a dry run, the body is the plan, which is not stored.
          headers:
            Location: { $ref: "#/components/headers/Location" }
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolloutView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollouts/current:
    get:
      operationId: rollout
      x-role: observe
      summary: Get the active rollout, or the most recent one
      responses:
        "200":
          description: The current state of the rollout.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolloutView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollouts/current/events:
    get:
      operationId: rolloutEvents
      x-role: observe
      summary: Stream the state of the current rollout until it finishes or is paused
      description: |
        Sends the current state and then one line per change, in the same way as operation events. If the rollout is
        paused while a member is restarting, the stream continues until that member is done.

        The `revision` of a rollout state is the same on every agent.
      responses:
        "200":
          description: The stream.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/RolloutView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollouts/current/pause:
    post:
      operationId: pauseRollout
      x-role: operate
      summary: Pause the rollout so that no further member is stopped
      description: |
        A member that is queued or waiting for a gate keeps its position. A member that is already down is started and
        verified first. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RolloutChangeRequest" }
            examples:
              current: { value: { } }
              byId: { value: { rollout: r1, reason: incident review } }
      responses:
        "200":
          description: The current state of the rollout.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolloutView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollouts/current/resume:
    post:
      operationId: resumeRollout
      x-role: operate
      summary: Resume a paused rollout
      description: |
        Failed members are retried. When retrying this request after a lost response, set `pausedSince` to avoid
        resuming a later pause caused by a new failure.
        A rolling restart is refused with 409 if the preflight of a member that is yet to
        be restarted fails, which can take 20 seconds to find out. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RolloutChangeRequest" }
            examples:
              current: { value: { } }
              byId: { value: { rollout: r1, reason: incident review } }
      responses:
        "200":
          description: The current state of the rollout.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolloutView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollouts/current/abort:
    post:
      operationId: abortRollout
      x-role: operate
      summary: Abort the rollout
      description: |
        A member that is already down is still started and verified. If the rollout has ended, gives up the members that
        it or an earlier one has left. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RolloutChangeRequest" }
            examples:
              current: { value: { } }
              byId: { value: { rollout: r1, reason: incident review } }
      responses:
        "200":
          description: The current state of the rollout.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolloutView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollouts/current/report:
    post:
      operationId: reportRollout
      x-role: operate
      summary: Report on a rollout that the caller runs
      description: |
        Send a report to any agent every 5 seconds. After 20 seconds without one, the rollout is interrupted until the next.
        Stop a member only if the response to the report that has it as running is in the state running.
        Refused with 409 if another rollout has been started. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RolloutReport" }
            examples:
              heartbeat: { value: { rollout: r1 } }
              end: { value: { rollout: r1, members: [{ id: 9bf1b35fc7761a23, state: succeeded }], end: succeeded } }
      responses:
        "200":
          description: The current state of the rollout.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolloutView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollouts/{id}:
    parameters:
      - $ref: "#/components/parameters/RolloutId"
    get:
      operationId: rolloutById
      x-role: observe
      summary: Get one of the last 10 rollouts
      description: Any agent of the cluster can answer this request. Requires a quorum.
      responses:
        "200":
          description: The current state of the rollout.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolloutView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/backups:
    get:
      operationId: backups
      x-role: observe
      summary: List the backups on this node and the latest backup of the cluster
      responses:
        "200":
          description: The backups. The list is at most one minute old.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BackupsView" }
        default: { $ref: "#/components/responses/Problem" }
    post:
      operationId: startBackup
      x-role: operate
      summary: Create a backup on this node, or verify the existing backups
      description: |
        Returns immediately. Poll `task` for the result; after a later request, it is in `earlierTasks`. A backup waits for
        one that has begun, so that it has the caller's writes. A request shares a verification that runs, or a backup that
        waits. If the other kind of task is unfinished, it fails with conflict (409). Does not require a quorum. Takes no
        query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/BackupRequest" }
            examples:
              create: { value: { } }
              verify: { value: { verify: true } }
      responses:
        "202":
          description: The task has started.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BackupsView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/restore-preview:
    get:
      operationId: restorePreview
      x-role: inspect
      summary: Say what a restore or a rebuild would do to the keys
      description: |
        Compares the backup with the newest data that this host can read, for at most a minute. Newlines precede the
        document meanwhile. Changes nothing, and does not require a quorum.
      parameters:
        - name: backup
          in: query
          example: etcd-20261123T030000Z-r41.db
          description: As in the request of the restore. Absent for a rebuild.
          schema: { type: string }
        - name: requestId
          in: query
          example: 0a1b2c3d
          description: That of an uploaded file.
          schema: { type: string }
      responses:
        "200":
          description: The preview.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RestorePreview" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/uploads/{id}:
    put:
      operationId: upload
      x-role: operate
      summary: Send a snapshot file for a restore
      description: |
        The response begins once the agent has a complete copy, and has only empty lines. The agent keeps the copy until the
        client disconnects and no operation uses it, but for at most six hours and not beyond its own restart. To use it, request
        `restore` or `prepare-rebuild` with that `requestId`. That operation checks the content.

        Requires a Content-Length. Fails with conflict (409) if the copy would leave less than 256 MiB free. With
        `Expect: 100-continue`, that is known before the file is sent.
      parameters:
        - name: id
          in: path
          required: true
          description: The `requestId` of the restore.
          example: 0a1b2c3d
          schema: { type: string }
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: { type: string, format: binary }
      responses:
        "200":
          description: The copy is complete.
          content:
            application/x-ndjson:
              schema: { type: string }
        default: { $ref: "#/components/responses/Problem" }

  /v1/undelete:
    put:
      operationId: undelete
      x-role: operate
      summary: Create keys that are absent
      description: |
        The body consists of frames, each of which is a length as four bytes in network order, and that many bytes. The first
        frame is an UndeleteRequest as JSON. Each key follows as a frame with its name and one with its value, which may have
        8 MiB together. Requires a Content-Length.

        The agent creates the keys in that order, without a lease. It leaves a key that exists as it is, so the request can be
        repeated. It stops before the database reaches 95% of its quota, and at a key of the agents or one without the prefix.
        What it has created by then stays. Only the `outcome` tells whether it has succeeded.
      requestBody:
        required: true
        content:
          application/octet-stream:
            schema: { type: string, format: binary }
      responses:
        "200":
          description: The result.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/UndeleteResult" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/keys:
    get:
      operationId: keys
      x-role: inspect
      summary: List the keys under a prefix in byte order
      description: |
        Sends one InspectLine per line: the header, the keys, and finally the trailer or a problem. A response without
        that last line is incomplete. Empty lines are heartbeats. All keys are read at the same revision. If that
        revision is compacted during the read, the response ends with a `compacted` problem. The agent reads only as
        fast as the client, and disconnects a client that reads nothing for a minute. The number of concurrent reads is
        limited, and excess requests fail with busy (503).
      parameters:
        - $ref: "#/components/parameters/Prefix"
        - $ref: "#/components/parameters/Revision"
        - $ref: "#/components/parameters/Consistency"
        - name: keysOnly
          in: query
          description: Do not read values. Value sizes are omitted as well, and so are leases with etcd 3.7.
          example: true
          schema: { type: boolean, default: false }
        - name: valueBytes
          in: query
          example: 16
          description: The maximum number of bytes to return per value.
          schema: { type: integer, format: int32, minimum: 0, default: 0 }
      responses:
        "200": { $ref: "#/components/responses/Lines" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/keys/{key}:
    parameters:
      - name: key
        in: path
        required: true
        description: The percent-encoded key, which may contain arbitrary bytes. Encode a slash as %2F.
        example: app/one
        schema: { type: string }
    get:
      operationId: key
      x-role: inspect
      summary: Get a key
      parameters:
        - $ref: "#/components/parameters/Revision"
        - $ref: "#/components/parameters/Consistency"
        - name: valueBytes
          in: query
          example: 16
          description: The maximum number of value bytes to return. Defaults to the whole value.
          schema: { type: integer, format: int32, minimum: 0 }
      responses:
        "200":
          description: The result of the read, even if the key does not exist.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/KeyResponse" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/keys/{key}/history:
    parameters:
      - name: key
        in: path
        required: true
        description: The percent-encoded key.
        example: app/one
        schema: { type: string }
    get:
      operationId: keyHistory
      x-role: inspect
      summary: List the changes to a key since the last compaction, oldest first
      description: |
        Uses the same line format as /v1/keys, with an event for each put and deletion. The agent reads its own member's
        database, so that member must be running. If authentication is enabled, the agent's etcd user must have the root
        role. The events can be relied on only once the trailer has arrived. The response ends with a `conflict` problem at a
        value of more than 4 MiB, or if it is not read within a minute plus six seconds for each 50 MiB of the database.
      parameters:
        - $ref: "#/components/parameters/Revision"
        - $ref: "#/components/parameters/Consistency"
      responses:
        "200": { $ref: "#/components/responses/Lines" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/changes:
    get:
      operationId: changes
      x-role: inspect
      summary: List the changes to the keys under a prefix since the last compaction
      description: Like /v1/keys/{key}/history, for all keys that have or had the prefix.
      parameters:
        - $ref: "#/components/parameters/Prefix"
        - $ref: "#/components/parameters/Revision"
        - $ref: "#/components/parameters/Consistency"
        - name: newestFirst
          in: query
          description: Begin with the latest change instead of the oldest.
          example: true
          schema: { type: boolean, default: false }
      responses:
        "200": { $ref: "#/components/responses/Lines" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/prefixes:
    get:
      operationId: prefixes
      x-role: inspect
      summary: Measure what takes the space of the database and what is written most, by slash-delimited prefix
      description: |
        Uses the same line format as /v1/keys. The header is followed by any number of `progress` lines, one `usage` line,
        and one line per key or prefix, largest first. Each key is counted in exactly one of them. If there are too many
        prefixes to fit in memory, the smallest are counted in their parent's line.

        Old revisions are measured in the local member's database file. If that is not possible, the keys are read through
        etcd's API, and `usage.limitation` says why. A member without a leader is read as with consistency=s.
      parameters:
        - $ref: "#/components/parameters/Prefix"
        - name: depth
          in: query
          example: 3
          description: The level below the requested prefix at which to split. By default, up to ten lines descend to where the bytes and the writes are.
          schema: { type: integer, format: int32, minimum: 0, maximum: 32 }
        - $ref: "#/components/parameters/Revision"
        - $ref: "#/components/parameters/Consistency"
      responses:
        "200": { $ref: "#/components/responses/Lines" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/leases:
    get:
      operationId: leases
      x-role: inspect
      summary: List the leases with their keys and TTLs
      description: |
        Uses the same line format as /v1/keys. With consistency=s, only the IDs are returned, because only the leader
        has the details.
      parameters:
        - $ref: "#/components/parameters/Consistency"
      responses:
        "200": { $ref: "#/components/responses/Lines" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/snapshot:
    get:
      operationId: snapshot
      x-role: inspect
      summary: Download a point-in-time snapshot of a member's database
      description: |
        The body is the database file followed by its 32-byte SHA-256, and Content-Length covers both. An interrupted
        download cannot be resumed, because no two snapshots are identical. Does not require a quorum. The agent does not
        verify it; `etcd-agentctl snapshot` does that with a second snapshot, of another member.
      parameters:
        - name: member
          in: query
          example: etcd-2
          description: The member name or ID. Defaults to the local member.
          schema: { type: string }
      responses:
        "200":
          description: The snapshot.
          headers:
            Confirmed-Revision:
              description: The revision of a linearizable read on that member just before. Absent if it has failed.
              schema: { type: integer, format: int64 }
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
        default: { $ref: "#/components/responses/Problem" }

  /openapi.yaml:
    get:
      operationId: openapi
      x-role: observe
      summary: Get this document
      responses:
        "200":
          description: The document.
          content:
            application/yaml:
              schema: { type: object }
        default: { $ref: "#/components/responses/Problem" }

components:
  securitySchemes:
    clientCertificate:
      type: mutualTLS
      description: Required over TCP. On the Unix socket, the client is identified by its peer credentials.

  parameters:
    Prefix:
      name: prefix
      in: query
      example: /app/
      description: Return only keys with this percent-encoded prefix, which may contain arbitrary bytes.
      schema: { type: string, default: "" }
    Revision:
      name: revision
      in: query
      example: 7
      description: The revision to read at. Defaults to the current revision.
      schema: { type: integer, format: int64, minimum: 0, default: 0 }
    Consistency:
      name: consistency
      in: query
      example: s
      description: |
        Linearizable (l) reads require a quorum. Serializable (s) reads are served by a single member and may be stale.
      schema: { type: string, enum: [l, s], default: l }
    OperationId:
      name: id
      in: path
      required: true
      schema: { type: string }
      example: 5f3a
    RolloutId:
      name: id
      in: path
      required: true
      schema: { type: string }
      example: r1
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: |
        A client-chosen key. Use the same key for all retries of a request, and a new key for each new request.
      schema:
        type: string
        pattern: "^[\\x21-\\x7e]{1,128}$"
      example: 3f1c9a52-ticket-4711

  headers:
    Location:
      description: The path of the created resource. Absent for a dry run.
      schema: { type: string, format: uri-reference }

  responses:
    Ok:
      description: The check passed.
      content:
        text/plain:
          schema: { type: string }
    Lines:
      description: A stream of JSON lines.
      content:
        application/x-ndjson:
          schema: { $ref: "#/components/schemas/InspectLine" }
    Problem:
      description: The error, its cause and the suggested next step.
      content:
        application/problem+json:
          schema: { $ref: "#/components/schemas/Problem" }

  schemas:
    Problem:
      description: An RFC 9457 problem document.
      type: object
      required: [type, title, status, detail]
      properties:
        type:
          type: string
          description: Identifies the problem type. Its meaning never changes, but new types may be added.
          examples:
            - /problems/bad-request
            - /problems/forbidden
            - /problems/denied-by-etcd
            - /problems/not-found
            - /problems/method-not-allowed
            - /problems/conflict
            - /problems/refused-by-gate
            - /problems/compacted
            - /problems/body-too-large
            - /problems/unsupported-media-type
            - /problems/misdirected
            - /problems/idempotency-key-reused
            - /problems/internal-error
            - /problems/busy
            - /problems/not-ready
            - /problems/restarting
            - /problems/unavailable
        title: { type: string }
        status: { type: integer, format: int32, description: The HTTP status. }
        detail: { type: string, description: "The error, its cause and the suggested next step." }
        gates:
          type: array
          description: The failed gates, if the request was refused by gates.
          items: { $ref: "#/components/schemas/GateView" }
        conflict: { $ref: "#/components/schemas/ConflictView" }
        notice: { $ref: "#/components/schemas/Notice", description: "The structured form of the detail, if an operation or a rollout was refused." }

    Notice:
      description: A result or a refusal, structured so that the client can format it. Failed gates are sent alongside it and are not repeated in its text.
      type: object
      required: [summary, details, next]
      properties:
        summary: { type: string, description: "The outcome, in one or two sentences." }
        details:
          type: array
          description: The causes and consequences.
          items: { type: string }
        next:
          type: array
          description: The commands to run next, most useful first.
          items: { $ref: "#/components/schemas/NextStep" }

    NextStep:
      description: An action for the operator to take next. A program can follow it without interpreting the purpose.
      type: object
      required: [purpose]
      properties:
        purpose: { type: string, description: Why to take the step. May be empty if there is a target. }
        command: { type: string, description: A complete shell command line. Absent if the purpose describes a manual action. }
        target: { $ref: "#/components/schemas/Target", description: Where to run the command. Absent for the host of this agent. }
        condition: { $ref: "#/components/schemas/Condition", description: Absent if the step always applies. }
        place:
          description: |
            Where to run the command, more exactly than the target. Absent if the actions are.
            - here: the host of this agent.
            - named, other-hosts, healthy-host, new-host: see Scope.
            - every-host: each host of the cluster, one after the other. The target has a placeholder.
            - operator-chooses: a host that only the purpose describes. The target has a placeholder.
            - whole-cluster: all hosts in one `--host` if the caller has a list, and otherwise the target.
            - host-list: all hosts in one `--host`, and nothing else. The target has a placeholder.
          type: string
        actions:
          description: The parts of the command, each of which runs only if the previous one has succeeded.
          type: array
          items: { $ref: "#/components/schemas/ActionView" }
        id: { type: string, description: "Equal for the steps of several agents that mean the same work, which is then done once." }
        template: { type: string, description: "The purpose, with its references to this agent's host in braces. Absent if it has none." }

    ActionView:
      description: One command of a step, as a value.
      type: object
      required: [type, name, arguments]
      properties:
        type:
          description: What is run. Only `ctl`, a request of etcd-agentctl to an agent, also works from another machine.
          type: string
          examples: [ctl, agent, etcd, etcdctl, database, shell]
        name: { type: string, description: Which action of that type it is. May be empty., examples: [recover, cause, stop] }
        arguments:
          description: For `ctl`, the subcommand and its arguments, unquoted.
          type: array
          items: { type: string }
        request: { $ref: "#/components/schemas/OperationRequest", description: What an action that starts an operation sends. }

    Target:
      description: The hosts on which to run a command.
      type: object
      required: [scope, names]
      properties:
        scope: { $ref: "#/components/schemas/Scope" }
        names:
          type: array
          description: The names of the hosts or of their members. Empty unless the scope is `named`.
          items: { type: string }

    Scope:
      description: |
        - named: each of the named hosts.
        - other-hosts: each host of the cluster except that of this agent.
        - healthy-host: any one host whose member is healthy.
        - new-host: a host that is not a member yet.
      type: string
      x-extensible-enum: [named, other-hosts, healthy-host, new-host]

    Condition:
      description: |
        A precondition of a step that the agent cannot verify.
        - host-lost: the host of a member that does not respond is permanently lost, or was reinstalled.
        - quorum-lost: too few voters can be started with their data to restore the quorum.
        - loss-accepted: the operator accepts that acknowledged writes are lost.
        - previous-step: like other, but it continues or qualifies the previous step. Never show that one without it.
        - other: the step is optional, or depends on a fact or an intention that only its purpose describes.
      type: string
      x-extensible-enum: [host-lost, quorum-lost, loss-accepted, previous-step, other]

    ConflictView:
      description: |
        The local operation or the rollout that conflicts with the request or already uses its idempotency key.
      type: object
      required: [id, kind, state, location]
      properties:
        id: { type: string }
        kind: { type: string, description: An OperationKind or a RolloutKind., examples: [restart, defragment] }
        state: { type: string, description: The OperationState or RolloutState at the time of the refusal., examples: [running, paused] }
        location: { type: string, format: uri-reference, description: The path of the resource. Append /events to follow an operation. }

    Verdict:
      description: |
        - healthy: all checks passed.
        - degraded: working, but with the problems listed in the reasons.
        - unknown: the agent cannot query etcd, which may be serving other clients.
        - unavailable: not working. For a cluster, this means that there is no quorum.
      type: string
      x-extensible-enum: [healthy, degraded, unknown, unavailable]

    MemberVerdict:
      description: |
        - healthy: a linearizable read through this member succeeded.
        - unhealthy: the member responded but is not healthy.
        - unreachable: none of its client URLs responded.
        - other-cluster: a member of another cluster answers at its address.
        - unstarted: the member was added but has not joined yet.
        - rolled-back: its disk was restored to an earlier state, so it may have lost acknowledged writes or voted
          twice. Once an agent has seen etcd start behind its mark, this verdict persists until the member is replaced.
      type: string
      x-extensible-enum: [healthy, unhealthy, unreachable, other-cluster, unstarted, rolled-back]

    Phase:
      description: |
        The phases of an operation, in execution order. An online defragmentation runs defragment instead of rescue-timer through
        start, and an offline one works during stop. clear-alarm runs check, record, compact, defragment and cleanup. remove, add, bootstrap, move-aside,
        catch-up, promote and compare are recovery phases. A rebuild runs check, stop, move-aside, start, verify and
        cleanup. leave runs remove and move-aside.
      type: string
      x-extensible-enum: [queue, check, move-leader, record, compact, defragment, rescue-timer, stop, stopped, remove, add, bootstrap, move-aside, start, catch-up, promote, verify, compare, cleanup]

    OperationKind:
      description: |
        - restart: stop etcd, start it and wait until it has caught up.
        - stop: stop etcd and keep it down until the next start.
        - stop-for-command: like stop, with the gates of a restart. A boot of the host ends it too.
        - stop-for-upgrade: like stop-for-command, before the caller installs `targetVersion`, with further gates. Skipped if the member
          runs that version. The start with the same `requestId` fails unless it runs afterward.
        - stop-for-reboot: like stop-for-command, before the caller reboots the host. Refused unless etcd and the agent start at boot.
          After the boot, the operation gets a second result, in the phase cleanup.
        - start: start etcd after a stop and wait until it has caught up.
        - reboot-lock: allow a reboot by another program. Only /v1/guard starts it; a request for it is invalid.
          No other member is stopped until the host has rebooted
          and its member has caught up, or until the next start.
        - guard: allow a pending systemd job to restart etcd; see /v1/guard. No other member is stopped until
          the job has ended and etcd has either caught up or exited.
        - defragment: rewrite the database file without its free pages. etcd is stopped meanwhile if its database is large and that is
          possible. Otherwise it keeps running but does not respond.
        - clear-alarm: clear NOSPACE by compacting, defragmenting each member in turn and disarming the alarms.
        - recover: replace the failed local member with a new one that replicates its data from the others.
        - rebuild: after a permanent loss of quorum, create a new single-member cluster from the local data.
        - restore: like rebuild, from a `backup`.
        - check-join, prepare-rebuild, stop-for-rebuild, release: the parts of a rebuild or a restore on several hosts, with one `requestId`.
          check-join is a dry run on each other host, with the source's `contents`. prepare-rebuild stages and tests a backup
          while etcd runs. After stop-for-rebuild on each other host, the source runs rebuild or restore with `prepared`, and the others join.
          To go back, request release with the old `cluster`, first of the source, which refuses if it has been rebuilt.
        - join: add this host to an existing cluster as a new member.
        - leave: remove the local member from the cluster, stop etcd and move its data aside.
        - remove: remove another member, which must be dead, from the cluster.
      type: string
      x-extensible-enum: [restart, stop, stop-for-command, stop-for-upgrade, stop-for-reboot, start, reboot-lock, guard, defragment, recover, rebuild, restore, check-join, prepare-rebuild, stop-for-rebuild, release, clear-alarm, join, leave, remove]

    OperationState:
      description: |
        - running: not finished yet.
        - succeeded: completed and verified.
        - refused: a gate failed before anything was stopped.
        - canceled: canceled on request before anything was stopped.
        - failed: any other outcome. The message describes what remains to be done.
      type: string
      x-extensible-enum: [running, succeeded, refused, canceled, failed]

    RolloutState:
      description: |
        - planned: the result of a dry run. Nothing was written.
        - running: the agents or a client are executing the rollout.
        - paused: paused on request, by a member failure or by a missing agent. No further member is stopped.
        - succeeded: every member was completed and verified, or skipped.
        - failed: cannot be completed, and there is nothing to resume.
        - aborted: aborted on request.
        - interrupted: its client has gone before the end. Another rollout can be started.
      type: string
      x-extensible-enum: [planned, running, paused, succeeded, failed, aborted, interrupted]

    RolloutKind:
      description: What is done to each member. The agents run restart and defragment, and a client runs the others.
      type: string
      x-extensible-enum: [restart, defragment, command, reboot, upgrade]

    RolloutMemberState:
      description: |
        - pending: not started yet.
        - running: it is the member's turn.
        - succeeded: completed and verified.
        - failed: the operation failed or was refused.
        - skipped: skipped for the reason given in the message.
      type: string
      x-extensible-enum: [pending, running, succeeded, failed, skipped]

    HealthReport:
      type: object
      required: [verdict, cluster, members, node, reasons, checks, next]
      properties:
        verdict: { $ref: "#/components/schemas/Verdict", description: The worse of the cluster verdict and the node verdict. }
        cluster: { $ref: "#/components/schemas/ClusterHealth" }
        members:
          type: array
          items: { $ref: "#/components/schemas/MemberHealth" }
        node: { $ref: "#/components/schemas/NodeHealth" }
        reasons:
          type: array
          description: The reasons of both verdicts and the warnings, each once and most severe first.
          items: { $ref: "#/components/schemas/Reason" }
        operation: { $ref: "#/components/schemas/OperationView", description: The operation running on this node. }
        disruption:
          $ref: "#/components/schemas/DisruptionView"
          description: The disruption record, as last read from etcd.
        rollout:
          $ref: "#/components/schemas/RolloutView"
          description: The running or paused rollout, as last read from etcd.
        checks:
          type: array
          description: |
            The detailed checks, excluding disabled ones. They do not affect gates. A critical check degrades the node.
          items: { $ref: "#/components/schemas/CheckView" }
        next:
          type: array
          description: The steps that resolve the reported problems, most useful first.
          items: { $ref: "#/components/schemas/NextStep" }
        lastIncident: { $ref: "#/components/schemas/LastIncident", description: The last incident that has ended within a day. }

    Impact:
      description: |
        How a reason affects the verdicts. A `problem` makes the cluster or the node unhealthy, a `consequence` follows
        from a problem in the same report, and a `warning` does not affect the verdicts.
      type: string
      x-extensible-enum: [problem, consequence, warning]

    Reason:
      description: One entry in the list of what is wrong. Select reasons by their ID, impact and members, never by their message.
      type: object
      required: [id, impact, rank, local, memberIds, message, details, next]
      properties:
        id: { type: string, description: "A `DiagnosisId`, such as slow-disk or rolled-back." }
        impact: { $ref: "#/components/schemas/Impact" }
        rank: { type: integer, format: int32, description: "Orders the reasons of one impact, also those of several agents: the lower, the more urgent." }
        local: { type: boolean, description: Whether the agent says this about its own host. What it says of others may have been read from etcd. }
        memberIds:
          type: array
          description: The members that it is about. Empty if it is about the cluster or the agent.
          items: { type: string }
        message: { type: string }
        namedHosts:
          type: array
          description: The hosts that the message names. May be absent.
          items: { type: string }
        summary: { type: string, description: 'For a warning that several hosts can have, a sentence that lacks only "on" and their names.' }
        measurement: { type: string, description: "The value that goes with the summary, with its unit." }
        logLine: { type: string, description: "The time, message and error of the log line that shows it. Withheld without the inspect role." }
        details:
          type: array
          description: The observations that support it.
          items: { type: string }
        caution: { type: string, description: "What to avoid. Present only if a diagnosis has found it, as is `recovery`." }
        recovery: { $ref: "#/components/schemas/RecoveryAdvice" }
        next:
          type: array
          description: The steps for this reason alone. The plan of the report comes first.
          items: { $ref: "#/components/schemas/NextStep" }

    CheckState:
      description: |
        - ok: within the threshold.
        - warning: beyond the threshold, but not causing failures yet.
        - critical: etcd is failing or is about to fail.
        - unknown: the check could not be performed. The message gives the reason.
      type: string
      x-extensible-enum: [ok, warning, critical, unknown]

    CheckView:
      description: The result of a detailed health check.
      type: object
      required: [id, state, message, unit, rationale, next]
      properties:
        id:
          type: string
          description: A stable identifier. New checks may be added.
          examples: [differences, disk-free, quota-usage, compaction, fragmentation, certificate-expiry, open-files, preflight, restart-pending, start-at-boot, json-gateway, v2-data, v2-api-off, data-location, agent-login, backup-errors, backup-age, backup-schedule, voters, defective-version, guard, slow-stop, other-cluster]
        state: { $ref: "#/components/schemas/CheckState" }
        message: { type: string, description: A human-readable result. }
        value: { type: number, format: double, description: The worst measured value. Absent if the check has no numeric value. }
        threshold: { type: number, format: double, description: The warning threshold. Absent if any occurrence is a warning. }
        unit: { type: string, examples: [percent, seconds, count] }
        rationale: { type: string, description: The rationale for the default threshold. }
        next:
          description: What to do about the result.
          type: array
          items: { $ref: "#/components/schemas/NextStep" }

    ClusterHealth:
      description: The health of the cluster as last observed by this agent.
      type: object
      required: [verdict, reasons]
      properties:
        id: { type: string, description: Absent until a member has reported it. }
        verdict: { $ref: "#/components/schemas/Verdict" }
        reasons:
          type: array
          description: The reasons why the cluster is not healthy, one sentence each.
          items: { type: string }
        failureTolerance: { $ref: "#/components/schemas/FailureTolerance" }

    FailureTolerance:
      description: >-
        How many more members can fail before the cluster loses its quorum. Learners do not count. Absent if the cluster
        is unavailable.
      type: object
      required: [members, voters, healthyVoters]
      properties:
        members: { type: integer, format: int32, description: "How many voters can fail, whichever they are. Lost links between the voters can lower it." }
        voters: { type: integer, format: int32 }
        healthyVoters: { type: integer, format: int32 }

    NodeHealth:
      description: The health of this node and its agent.
      type: object
      required: [memberName, host, verdict, reasons, unit, checkedAt, ageMillis, stale, agentVersion]
      properties:
        memberId: { type: string, description: The local member ID. Absent until the member has responded once. }
        memberName: { type: string }
        host: { type: string }
        verdict: { $ref: "#/components/schemas/Verdict" }
        reasons:
          type: array
          items: { type: string }
        unit: { $ref: "#/components/schemas/UnitView" }
        checkedAt: { type: string, format: date-time, description: The time of the check. }
        ageMillis: { type: integer, format: int64, description: The age of the report when the response was sent. }
        stale: { type: boolean, description: Whether the latest check is too old for the verdicts to be trusted. }
        agentVersion: { type: string }

    UnitView:
      description: The unit that runs etcd on this node.
      type: object
      required: [name, kind, activeState, subState, mainPid, result]
      properties:
        name: { type: string }
        kind: { type: string, examples: [systemd, none] }
        activeState: { type: string, description: "systemd's ActiveState: active, activating, inactive, failed, ..." }
        subState: { type: string }
        invocationId: { type: string, description: The systemd invocation ID. }
        since: { type: string, format: date-time, description: The time of the last state change. }
        mainPid: { type: integer, format: int64, description: 0 if no process is running. }
        result: { type: string }

    MemberHealth:
      description: The result of probing a member directly.
      type: object
      required: [id, name, verdict, leader, learner, raftIndex, raftAppliedIndex, dbSize, dbSizeInUse, version]
      properties:
        id: { type: string }
        name: { type: string }
        endpoint: { type: string, description: The probed client URL. Absent if the member has none. }
        verdict: { $ref: "#/components/schemas/MemberVerdict" }
        leader: { type: boolean }
        learner: { type: boolean }
        raftIndex: { type: integer, format: int64, description: "The index of the latest Raft entry, or 0 if the member did not respond." }
        raftAppliedIndex: { type: integer, format: int64, description: "The index of the latest applied entry, or 0 if the member did not respond." }
        dbSize: { type: integer, format: int64, description: The size of the database file in bytes. }
        dbSizeInUse: { type: integer, format: int64, description: The number of bytes in use in the database file. }
        version: { type: string, description: "The etcd version, or empty if the member did not respond." }
        error: { type: string, description: The error. Absent if the member is healthy. }
        failure: { type: string, description: "Why the request for its status has failed, without the member's name." }

    MembersView:
      type: object
      required: [members, stale, ageMillis]
      properties:
        clusterId: { type: string }
        members:
          type: array
          items: { $ref: "#/components/schemas/MemberHealth" }
        stale: { type: boolean, description: Whether the list is a cached copy because no member returned an up-to-date list. }
        ageMillis: { type: integer, format: int64 }
        agents:
          type: array
          description: The running agents. Absent if they cannot be read, as without a quorum.
          items: { $ref: "#/components/schemas/AgentView" }

    GateView:
      description: The result of evaluating a precondition.
      type: object
      required: [name, hard, passed, evidence, next, overridden]
      properties:
        name: { type: string }
        hard: { type: boolean, description: Whether the gate cannot be overridden. }
        passed: { type: boolean }
        evidence: { type: string, description: The observation that the result is based on. }
        remedy: { type: string, description: Free-form advice that does not fit a single command. Absent if there is none. }
        next:
          type: array
          description: The commands that help to resolve the failure, most useful first.
          items: { $ref: "#/components/schemas/NextStep" }
        overridden: { type: boolean, description: Whether the gate failed but was overridden. }
        skipped: { type: boolean, description: "True if the gate passed although all or part of its check was not possible. Otherwise absent." }
        retryWith: { $ref: "#/components/schemas/RetryOption", description: "Absent if no option bypasses the gate, or if bypassing it is not advisable." }
        causedBy: { type: string, description: "The name of the gate whose failure explains this one. If that gate failed too, a client can omit this one." }
        loss:
          type: array
          description: For loss-accepted, the members whose data is given up. Have an operator confirm them before you send them as `acceptLoss`.
          items: { type: string }

    GateId:
      description: The gate names of this version. Later versions may add more, so `GateView.name` is not restricted to these values.
      type: string
      x-extensible-enum:
        - unit-state
        - cluster-reachable
        - all-members-started
        - others-healthy
        - quorum-after-stop
        - no-alarm
        - no-learner-joining
        - one-leader
        - caught-up
        - no-other-disruption
        - lock-available
        - same-member
        - peer-connectivity
        - no-bound-units
        - start-at-boot
        - disk-space
        - no-snapshot
        - preflight
        - no-live-owner
        - unit-active
        - restarted
        - local-linearizable-read
        - applied-caught-up
        - same-members
        - data-not-behind
        - settled
        - member-identified
        - member-dead
        - etcd-binary
        - data-directory
        - not-a-member
        - can-add-learner
        - unique-member
        - no-quorum
        - data-source
        - intact-data
        - same-cluster
        - agent-admitted
        - not-rebuilt
        - loss-accepted
        - host-lost
        - nospace-active
        - all-members-healthy
        - compaction-helps
        - all-agents-running
        - no-other-rollout
        - same-files
        - upgrade-path
        - upgrade-checked
        - settings-supported
        - no-v2-data
        - stored-members

    RetryOption:
      description: An etcd-agentctl option that lets the same command pass a gate.
      type: object
      required: [option]
      properties:
        option: { type: string, description: "For example, --override." }
        value: { type: string, description: "Absent for a flag. For --accept-loss, only a placeholder." }

    DiagnosisReport:
      type: object
      required: [memberId, memberName, host, healthy, summary, reasons, logTail, skippedChecks, checkedAt, action, next]
      properties:
        memberId: { type: string, description: Empty until the member has responded once. }
        memberName: { type: string }
        host: { type: string }
        healthy: { type: boolean, description: "Whether the member is healthy." }
        summary: { type: string, description: The state of the unit and the member. }
        reasons:
          type: array
          description: Those of the health report, with their evidence.
          items: { $ref: "#/components/schemas/Reason" }
        logTail:
          type: array
          description: The last lines of etcd's log, oldest first.
          items: { type: string }
        skippedChecks:
          type: array
          description: The checks that could not be performed, each with its reason.
          items: { type: string }
        checkedAt: { type: string, format: date-time }
        action: { $ref: "#/components/schemas/RepairAction" }
        next:
          type: array
          description: The step that performs the action, and its conditional alternatives. A manual fix may precede them.
          items: { $ref: "#/components/schemas/NextStep" }

    RepairAction:
      description: What to do next. Ask again afterward, because a repair can take several actions.
      type: string
      x-extensible-enum:
        [none, wait, diagnose, fix-manually, choose-cluster, start, stop, recover, join, rebuild, accept-rollback,
         remove, clear-alarm]

    DiagnosisId:
      description: The diagnosis IDs of this version. Later versions may add more, so `Reason.id` is not restricted to these values.
      type: string
      x-extensible-enum:
        - stopped-for-maintenance
        - unit-masked
        - unit-unusable
        - wiped
        - unit-setup-failed
        - killed
        - start-timed-out
        - start-limit
        - stopped
        - changed-since-exit
        - cause-gone
        - cloned-host
        - stray-member
        - data-dir-not-set
        - data-dir-missing
        - rolled-back
        - wal-inconsistent
        - wal-corrupt
        - wal-missing
        - database-behind-snapshot
        - data-unreadable
        - disk-full
        - disk-failing
        - database-locked
        - database-corrupt
        - corrupt-at-start
        - suspected-corrupt
        - diverged
        - port-in-use
        - address-not-available
        - changed
        - url-mismatch
        - no-certificate-for-https
        - wal-dir-is-mount-point
        - tls-files
        - name-not-in-initial-cluster
        - peer-url-not-in-initial-cluster
        - host-not-found
        - v2-leftovers
        - version-too-old
        - removal-applied-twice
        - removed
        - initial-cluster-mismatch
        - peer-url-mismatch
        - settings-unlike-data
        - peer-url-moved
        - bootstrap-peers-unreachable
        - two-clusters
        - lost-writes
        - ca-not-reloaded
        - cluster-id-mismatch
        - member-id-mismatch
        - member-not-started
        - certificate-expired
        - certificate-authority
        - certificate-names
        - tls-rejected
        - member-stalled
        - no-quorum
        - quorum-unknown
        - corrupt
        - no-space
        - member-absent
        - member-flapping
        - clock-drift
        - peer-unreachable
        - slow-disk
        - disk-hung
        - process-frozen
        - crashed
        - cpu-starved
        - overloaded
        - slow-network
        - packet-loss
        - frequent-elections
        - memory-limit
        - open-files
        - disk-free
        - certificate-expiry
        - rejected-connections
        - repeated-warning
        - failing-requests
        - settings-rejected
        - crashed-loading-data
        - unknown-error
        - preflight
        - start-blocked
        - volume-not-mounted
        - member-down
        - member-unknown
        - other-cluster
        - no-leader
        - learner-behind
        - alarm
        - mixed-versions
        - stale-member-list
        - unit-state
        - unique-writes
        - maintenance
        - rollout-paused
        - rollout-unfinished
        - pending-work
        - agent-setup
        - agent-down
        - stale-report
        - quota-usage
        - compaction
        - fragmentation
        - start-at-boot
        - restart-pending
        - json-gateway
        - loopback-only
        - v2-data
        - v2-api-off
        - data-location
        - agent-login
        - backup-errors
        - backup-age
        - backup-schedule
        - guard
        - slow-stop
        - voters
        - defective-version
        - differences

    RecoveryAdvice:
      description: |
        Whether to replace the member.
        - recommended: replacing the member fixes the problem.
        - not-recommended: the cause is elsewhere.
        - operator-decision: the agent has too little information to decide.
      type: string
      x-extensible-enum: [recommended, not-recommended, operator-decision]

    LockView:
      type: object
      required: [queue, next]
      properties:
        holder: { $ref: "#/components/schemas/HolderView", description: Absent when the lock is free. }
        queue:
          type: array
          description: The waiters, in queue order.
          items: { $ref: "#/components/schemas/HolderView" }
        disruption: { $ref: "#/components/schemas/DisruptionView" }
        next:
          type: array
          description: The ways to remove the disruption record, if there is one.
          items: { $ref: "#/components/schemas/NextStep" }

    HolderView:
      description: A holder of the restart lock or a waiter.
      type: object
      required: [key, createRevision, description]
      properties:
        key: { type: string, description: The lock key in etcd. }
        lease: { type: string, description: "The lease of the key, if any." }
        createRevision: { type: integer, format: int64, description: "Determines the queue order, lowest first." }
        memberId: { type: string, description: Absent if the key was not created by an agent. }
        memberName: { type: string }
        host: { type: string }
        operation: { type: string }
        reason: { type: string }
        requestedBy: { type: string }
        since: { type: string, format: date-time }
        description: { type: string, description: "A one-line description, or the raw value if the key was not created by an agent." }

    DisruptionView:
      description: The disruption record, which identifies the one member that may be down for maintenance.
      type: object
      required: [operation, kind, memberId, memberName, host, phase, reason, requestedBy, since, token]
      properties:
        operation: { type: string }
        kind: { $ref: "#/components/schemas/OperationKind" }
        memberId: { type: string }
        memberName: { type: string }
        host: { type: string }
        phase: { $ref: "#/components/schemas/Phase" }
        reason: { type: string }
        requestedBy: { type: string }
        since: { type: string, format: date-time }
        token: { type: integer, format: int64, description: "The fencing token: the create revision of the record." }
        ownerTask: { type: string, description: "What the client that has stopped the member is running. Absent once that client has gone." }

    AgentView:
      description: A live agent, as registered in etcd.
      type: object
      required: [memberId, memberName, host, agentVersion, since, settings]
      properties:
        memberId: { type: string }
        memberName: { type: string }
        host: { type: string }
        agentVersion: { type: string }
        since: { type: string, format: date-time }
        settings:
          type: object
          additionalProperties: { type: string }
          description: |
            What should be equal on all hosts: guard, backup-interval, and etcd's heartbeat-interval, election-timeout,
            quota-backend-bytes and client-cert-auth. It has external-backups if the
            backup interval is explicitly off.
        warnings:
          type: array
          items: { type: string }
          description: |
            The IDs of the checks that warn on its host. The other agents' health reports have them as reasons of the kind
            check, with the impact warning. Absent if there are none.

    OperationRequest:
      type: object
      required: [kind]
      additionalProperties: false
      properties:
        kind: { $ref: "#/components/schemas/OperationKind" }
        reason: { type: string, maxLength: 500, description: A one-line reason that is shown to other operators. }
        ifRequired:
          type: boolean
          default: false
          description: |
            Skip the restart unless etcd's binary, settings or CA files have changed since it started. The operation
            fails if that cannot be determined. A stop-for-reboot is skipped unless the host requires a reboot, and a
            defragmentation unless it would free half of the file and 100 MiB. Not valid for other kinds.
        settleSeconds: { type: number, format: double, minimum: 0, maximum: 3600, description: How long the start gates must pass continuously. Defaults to 2. }
        dryRun: { type: boolean, default: false, description: Only check the gates. }
        allowOutage: { type: boolean, default: false, description: Accept an outage of a one- or two-member cluster. }
        overrides:
          type: array
          description: The soft gates to override. Requires a reason.
          items: { type: string, examples: [no-alarm] }
        keepRevisions: { type: integer, format: int64, minimum: 0, description: "For clear-alarm, the number of past revisions to keep. Defaults to 0." }
        cluster: { type: string, maxLength: 500, description: "For join, the expected cluster ID in hexadecimal, as reported by a dry run." }
        acceptLoss:
          type: array
          maxItems: 64
          description: |
            For recover, join, rebuild, restore and their parts, the names of the members whose data is given up. Must include each name in `GateView.loss`.
            Required for stop-for-rebuild, which takes no lock, and needs no quorum. If the member may be serving,
            the request must name all members and a `backup`.
          items: { type: string, maxLength: 500 }
        backup: { type: string, maxLength: 500, description: "Required for restore: the name of a backup on this node. A value with a slash is only shown, and stands for the file that was uploaded under the requestId. Also for its preparation, and for the stops on the other hosts." }
        prepared: { type: boolean, description: "For rebuild and restore, use what prepare-rebuild has staged." }
        startEtcd: { type: boolean, description: "For release, also start etcd, without waiting for a quorum." }
        program: { type: string, maxLength: 2000, description: "For stop-for-command, the program that the history names. Leave out its arguments." }
        failure: { type: string, maxLength: 2000, description: "For start, how the caller's work since the stop has failed. The history shows it." }
        contents: { $ref: "#/components/schemas/SourceContents", description: "For check-join, what the source has reported." }
        requestId: { type: string, pattern: "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$", description: "The caller's ID for operations that belong together. A start or a stop-for-reboot continues the stop with the same ID." }
        member: { type: string, maxLength: 500, description: "The name or hexadecimal ID of a member. Required for remove. For join, the member to replace, which must not be a serving voter. For stop-for-rebuild, the source." }
        endpoint: { type: string, maxLength: 268, description: "Required for join. The client URL of a voter of the cluster to join." }
        targetVersion: { type: string, pattern: "^[1-9]([.][0-9]+){2}$", description: Required for stop-for-upgrade. The etcd release that the caller is going to install. }

    BackupRequest:
      type: object
      additionalProperties: false
      properties:
        verify: { type: boolean, default: false, description: Verify the existing backups instead of creating one. }
        beforeUpgradeTo: { type: string, description: "The version of etcd that the caller is about to install, for the list of backups." }

    BackupsView:
      type: object
      required: [directory, backups, voters]
      properties:
        directory: { type: string, description: The backup directory on this node. }
        intervalSeconds: { type: integer, format: int64, description: The backup interval. Absent if no backups are scheduled. }
        latest:
          $ref: "#/components/schemas/LatestBackup"
          description: Absent if no backup is recorded.
        backups:
          type: array
          description: Latest first.
          items: { $ref: "#/components/schemas/BackupView" }
        task:
          $ref: "#/components/schemas/BackupTask"
          description: The most recently requested task since the agent started.
        earlierTasks:
          type: array
          description: The few tasks before that one, latest first. One of them may still be running.
          items: { $ref: "#/components/schemas/BackupTask" }
        error: { type: string, description: "The error that prevents this node from creating or exporting backups, if any." }
        sources:
          type: array
          description: The members that a copy can be taken from and compared with, best first.
          items: { $ref: "#/components/schemas/BackupSource" }
        voters: { type: integer, format: int32, description: "The number of voters, or 0 if it is unknown." }

    BackupSource:
      description: A voter that serves, and is not known to have bad data.
      type: object
      required: [id, name]
      properties:
        id: { type: string }
        name: { type: string }

    BackupReason:
      description: Why a backup was taken.
      type: string
      x-extensible-enum: [schedule, request, upgrade]

    RestorePreview:
      type: object
      required: [shortLeases, keepsLocks, v2Keys]
      properties:
        changes:
          type: array
          description: The few prefixes with the most changes, and one row for all others. Absent unless a backup was compared.
          items: { $ref: "#/components/schemas/PrefixChanges" }
        access:
          $ref: "#/components/schemas/AccessChange"
          description: Absent if it is the same or unknown.
        notCompared: { type: string, description: Why the backup could not be compared with the present data. }
        shortLeases: { type: integer, format: int32, description: How many leases of the backup a restore ends. Their keys count as absent from the backup. }
        keepsLocks: { type: boolean, description: "Whether the present short leases and their keys stay, which takes a member that serves." }
        v2Keys:
          type: array
          description: The top-level keys and directories of this member's v2 store, all of which are lost.
          items: { type: string }

    AccessChange:
      description: What a restore does to etcd's authentication.
      type: string
      x-extensible-enum: [turned-off, turned-on, other-users-or-roles]

    PrefixChanges:
      description: How many keys of a prefix would differ from the present ones.
      type: object
      required: [vanish, comeBack, change]
      properties:
        prefix: { type: string, description: The key itself if there is only one. Absent for all other prefixes. }
        vanish: { type: integer, format: int64 }
        comeBack: { type: integer, format: int64 }
        change: { type: integer, format: int64 }

    LatestBackup:
      description: The latest valid backup of the cluster, which may be on another host. memberId and memberName are empty if they are unknown.
      type: object
      required: [memberId, memberName, host, file, ageSeconds]
      properties:
        memberId: { type: string }
        memberName: { type: string }
        host: { type: string }
        file: { type: string }
        ageSeconds: { type: integer, format: int64, description: The time since the backup started. }

    BackupView:
      description: A backup on this node.
      type: object
      required: [file, startedAt, revision, bytes, corrupt, copied, rehearsed]
      properties:
        file: { type: string }
        startedAt: { type: string, format: date-time }
        revision: { type: integer, format: int64, description: The latest revision in the backup. }
        bytes: { type: integer, format: int64 }
        corrupt: { type: boolean, description: Whether the backup was found to be corrupt. }
        reason:
          $ref: "#/components/schemas/BackupReason"
          description: Absent if this agent has no note of it.
        beforeUpgradeTo: { type: string, description: "The version, if the reason is an upgrade." }
        verified: { type: boolean, description: "Absent if this agent has no note of it, and its name does not deny it." }
        copied: { type: boolean, description: Whether all hooks but the rehearsal have succeeded since it was taken. False if there are none. }
        rehearsed: { type: boolean, description: Whether the rehearsal has restored it. }

    BackupTask:
      type: object
      required: [id, state, message, verified]
      properties:
        id: { type: string }
        state:
          $ref: "#/components/schemas/OperationState"
          description: One of running, succeeded or failed.
        message: { type: string, description: "The progress while the task is running, and then its result." }
        file: { type: string, description: "The name of the backup, once it has succeeded." }
        verified: { type: boolean, description: "Whether that backup is verified. Without a quorum, one succeeds that is not." }
        notice:
          $ref: "#/components/schemas/Notice"
          description: The message in its parts, once the task has ended.

    AlarmsView:
      type: object
      required: [alarms]
      properties:
        alarms:
          type: array
          items: { $ref: "#/components/schemas/AlarmView" }

    AlarmView:
      description: An active cluster alarm.
      type: object
      required: [memberId, memberName, alarm, description, remedy]
      properties:
        memberId: { type: string, description: The member for which etcd raised the alarm. }
        memberName: { type: string, description: Empty if no member has this ID. }
        alarm: { type: string, description: "NOSPACE, CORRUPT, or the numeric value of an unrecognized alarm." }
        description: { type: string }
        remedy: { type: string, description: The suggested action. }

    Job:
      description: The reason why systemd is about to stop etcd.
      type: string
      x-extensible-enum: [restart, reboot]

    Decision:
      description: |
        - proceed: let the job stop etcd now.
        - wait: keep the job pending and repeat the request.
        - refuse: cancel the job.
      type: string
      x-extensible-enum: [proceed, wait, refuse]

    GuardRequest:
      type: object
      required: [job]
      additionalProperties: false
      properties:
        job: { $ref: "#/components/schemas/Job" }
        lastAttempt: { type: boolean, default: false, description: Decide without waiting for another member. }

    GuardResponse:
      type: object
      required: [decision, notice]
      properties:
        decision: { $ref: "#/components/schemas/Decision" }
        notice: { $ref: "#/components/schemas/Notice" }

    AcceptRollbackRequest:
      type: object
      additionalProperties: false
      properties:
        reason: { type: string, maxLength: 500, description: A one-line reason for the audit log. }
        acceptLoss:
          type: array
          maxItems: 64
          description: The names of the members whose data is given up. Must include each name in `GateView.loss`.
          items: { type: string, maxLength: 500 }

    AcceptedRollback:
      type: object
      required: [clusterId, revision, excluded, next]
      properties:
        clusterId: { type: string }
        revision: { type: integer, format: int64, description: "The revision at which the members' data was compared." }
        excluded:
          type: array
          description: The names of the voters that were not serving and were removed from the cluster.
          items: { type: string }
        abortedRollout: { type: string, description: The ID of the rollout that was running or paused. }
        next:
          type: array
          description: The steps that replace the excluded members.
          items: { $ref: "#/components/schemas/NextStep" }

    UnlockRequest:
      type: object
      required: [operation, reason]
      additionalProperties: false
      properties:
        operation: { type: string, description: The ID of the operation in the disruption record. }
        reason: { type: string, maxLength: 500, description: A one-line reason for the audit log. }
        force: { type: boolean, default: false, description: Confirm that no operation is still running on the recorded member's node. }

    OperationView:
      description: An operation on this node.
      type: object
      required: [id, kind, memberId, memberName, state, phase, message, requestedBy, reason, startedAt, gates, skipped]
      properties:
        id: { type: string }
        kind: { $ref: "#/components/schemas/OperationKind" }
        memberId: { type: string }
        memberName: { type: string }
        state: { $ref: "#/components/schemas/OperationState" }
        phase: { $ref: "#/components/schemas/Phase", description: The current or final phase. }
        message: { type: string, description: A one-line status. }
        requestedBy: { type: string, description: "The caller, as identified by the agent." }
        reason: { type: string }
        startedAt: { type: string, format: date-time }
        endedAt: { type: string, format: date-time }
        dbSize: { $ref: "#/components/schemas/DbSizeChange", description: Set after a successful defragmentation. }
        notice: { $ref: "#/components/schemas/Notice", description: "The structured form of the message, once the operation has ended." }
        targetCluster: { type: string, description: The ID of the cluster that a join has found at its endpoint. }
        skipped: { type: boolean, description: Whether the operation succeeded because it had nothing to do. }
        source: { $ref: "#/components/schemas/SourceView", description: Set by the dry run of a rebuild. }
        requestId: { type: string, description: The ID that the caller has given to the request. }
        subject: { type: string, description: "The program, the version, the backup or the other member that the request names." }
        failure: { type: string, description: As in the request. }
        repetition: { $ref: "#/components/schemas/Repetition", description: Set if this operation also stands for earlier attempts. }
        stoppedServices:
          type: array
          items: { type: string }
          description: Set if the operation has done its work on the member, but has failed because these services, which depend on etcd, no longer run.
        losses:
          type: array
          items: { type: string }
          description: |
            Set if the member runs, but the operation has failed because something no longer works that did before, or
            because it has missed its aim. The greatest harm comes first. The values include `cluster-id`, `writes`, `alarm`,
            `roles`, `client-url`, `api`, `minor-version`, `target-version`, `reload-needed`, `settings-not-applied`,
            `settings-changed`, `next-start` and `services`.
        gates:
          type: array
          description: |
            The gates that failed or were overridden. A dry run lists all gates.
          items: { $ref: "#/components/schemas/GateView" }

    SourceView:
      description: The data that a rebuild on this host would use.
      type: object
      required: [revision, unappliedWrites, clientUrls, details]
      properties:
        revision: { type: integer, format: int64, description: "The revision of the member's data or of the backup, or 0 if it is unreadable." }
        unappliedWrites: { type: integer, format: int64, description: "The committed writes that are only in the member's WAL, which a rebuild loses." }
        clientUrls: { type: array, items: { type: string }, description: "Those that the member list has for this host, loopback addresses last." }
        rebuiltFromRevision: { type: integer, format: int64, description: "If this host's member serves in a cluster that a rebuild has created, the revision of that rebuild's source." }
        details: { $ref: "#/components/schemas/SourceDetails" }

    SourceDetails:
      description: The state of a host before a rebuild. Whether the host can restore its source now is a matter of the gates.
      type: object
      required: [condition, memberRevision, latestBackupRevision, bumpsRevision, committed]
      properties:
        condition: { $ref: "#/components/schemas/SourceCondition" }
        contents: { $ref: "#/components/schemas/SourceContents", description: Absent if the source cannot be read. }
        memberRevision: { type: integer, format: int64, description: "The revision of the member's own data, or 0 if that cannot be read." }
        latestBackup: { type: string, description: The name of the latest readable backup on this host. }
        latestBackupRevision: { type: integer, format: int64, description: "The revision of that backup, or 0." }
        bumpsRevision: { type: boolean, description: Whether the restore tool can make watch clients resynchronize by themselves. }
        stoppedFor: { type: string, description: "If etcd is kept from starting for a rebuild elsewhere, the name of that rebuild's member." }
        committed: { type: boolean, description: Whether an unfinished rebuild on this host may be past its point of no return. }
        backupDigest: { type: string, description: "Identifies the requested backup by its content, if this host can read it." }
        restoredDigest: { type: string, description: The same for the backup from which this host has created the cluster in which it serves. }

    SourceCondition:
      description: The condition of the member's data or of the backup. An unreadable file may well be intact.
      type: string
      x-extensible-enum: [intact, missing, corrupt, unreadable]

    SourceContents:
      description: What another host must know about the source of a rebuild to tell whether it could join the new cluster.
      type: object
      required: [bytes, mayShrink, authentication, users]
      properties:
        bytes: { type: integer, format: int64, description: The size of the database. }
        mayShrink: { type: boolean, description: Whether the preparation may still reduce that size. }
        etcdVersion: { type: string, description: "The version that the new cluster will run, if it is known." }
        authentication: { type: boolean, description: Whether authentication is enabled in the data. }
        users: { type: array, items: { $ref: "#/components/schemas/UserDigest" }, description: "At most 200, and those with the role root first." }

    UserDigest:
      description: A user of etcd, in a form that can only be compared.
      type: object
      required: [name, password, root]
      properties:
        name: { type: string, description: A digest of the name. }
        password: { type: string, description: "A digest of etcd's salted hash." }
        root: { type: boolean, description: Whether the user has the role root. }

    RequestKind:
      description: What an operator has asked for.
      type: string
      x-extensible-enum: [start, stop, stop-and-start, guarded-restart, guarded-reboot, restart, reboot, upgrade, defragment, clear-alarm, undelete, leave, remove, recover, join, rebuild, restore, rolling-restart, rolling-reboot, rolling-upgrade, rolling-defragment]

    RequestOutcome:
      description: "`undone`: the changes were taken back. `unfinished`: the client has not carried out the rest, or not yet."
      type: string
      x-extensible-enum: [succeeded, refused, canceled, aborted, undone, unfinished, failed, paused, ongoing]

    HistoryEntry:
      description: One request of an operator. Entries of several hosts that share an ID, also in their parts, are the same request.
      type: object
      required: [id, kind, outcome, reason, requestedBy, startedAt, count, parts]
      properties:
        id: { type: string, description: "That of the rollout, the `requestId`, or else that of the first operation." }
        kind: { $ref: "#/components/schemas/RequestKind" }
        subject: { type: string, description: "The program, the backup, the version, the other member or the prefix that the request names. A prefix requires the role inspect." }
        outcome: { $ref: "#/components/schemas/RequestOutcome" }
        reason: { type: string }
        requestedBy: { type: string }
        startedAt: { type: string, format: date-time }
        endedAt: { type: string, format: date-time }
        count: { type: integer, format: int32, description: "How often the request was made, if it has changed nothing each time; otherwise 1." }
        parts:
          type: array
          items: { $ref: "#/components/schemas/Part" }

    Part:
      description: What a request has done to one member.
      type: object
      required: [member, startedAt, requestedBy, message]
      properties:
        operationId: { type: string, description: Absent for the step of a rollout on another host. }
        requestId: { type: string }
        member: { type: string }
        startedAt: { type: string, format: date-time }
        endedAt: { type: string, format: date-time }
        requestedBy: { type: string }
        message: { type: string }

    Repetition:
      description: A series of attempts that have ended in the same way without a change.
      type: object
      required: [count, since]
      properties:
        count: { type: integer, format: int32 }
        since: { type: string, format: date-time }

    HistoryView:
      description: Both lists have the latest entry first.
      type: object
      required: [host, time, requests, incidents]
      properties:
        host: { type: string }
        time: { type: string, format: date-time, description: "The host's current time, by which a client can align several histories." }
        requests:
          type: array
          items: { $ref: "#/components/schemas/HistoryEntry" }
        incidents:
          type: array
          items: { $ref: "#/components/schemas/Incident" }

    IncidentKind:
      description: Most severe first. See HISTORY in etcd-agentctl(1).
      type: string
      x-extensible-enum: [no-quorum, member-down, pause, degraded, election, agent-down]

    Incident:
      description: An unplanned event as one agent has seen it, or several in a row with the same cause.
      type: object
      required: [kind, members, startedAt, durationMillis, count, cause]
      properties:
        kind: { $ref: "#/components/schemas/IncidentKind" }
        members:
          type: array
          description: The names of the members concerned.
          items: { type: string }
        startedAt: { type: string, format: date-time }
        endedAt: { type: string, format: date-time, description: The end of the last occurrence. Absent while it lasts. }
        durationMillis: { type: integer, format: int64, description: The total of all occurrences. }
        count: { type: integer, format: int32 }
        cause: { type: string }
        diagnosis: { type: string, description: A value of DiagnosisId. Absent if only the symptom is known. }
        terms:
          type: array
          description: For elections, the latest Raft terms that they have ended.
          items: { type: integer, format: int64 }

    LastIncident:
      description: The most severe of the incidents that have ended within a minute of the latest. See Incident.
      type: object
      required: [kind, members, durationMillis, count, ageMillis]
      properties:
        kind: { $ref: "#/components/schemas/IncidentKind" }
        members:
          type: array
          items: { type: string }
        durationMillis: { type: integer, format: int64 }
        count: { type: integer, format: int32 }
        ageMillis: { type: integer, format: int64, description: The time since its end. }

    OperationsView:
      type: object
      required: [operations]
      properties:
        operations:
          type: array
          items: { $ref: "#/components/schemas/OperationView" }

    OperationEvent:
      description: The state of the operation after the event.
      type: object
      required: [sequence, time, elapsedMillis, operation, minor]
      properties:
        sequence: { type: integer, format: int64, description: Starts at 1 for each operation. }
        time: { type: string, format: date-time }
        elapsedMillis: { type: integer, format: int64, description: Milliseconds since the operation started. }
        operation: { $ref: "#/components/schemas/OperationView" }
        output: { type: string, description: "A line that etcd has written, prefixed with its source. Withheld without the inspect role." }
        minor: { type: boolean, description: "Whether the message is of interest only until the next one, unlike a warning." }

    RolloutRequest:
      type: object
      additionalProperties: false
      properties:
        kind: { $ref: "#/components/schemas/RolloutKind", description: The operation to run on each member. Defaults to restart. }
        reason: { type: string, maxLength: 500, description: A one-line reason that is shown to other operators. }
        ifRequired: { type: boolean, default: false, description: "Skip members whose binary, settings and CA files are unchanged since they started. For defragment, skip those whose file would not shrink by half and by 100 MiB. A member that refuses is then skipped too, and the rollout ends as failed." }
        overrides: { type: array, items: { type: string }, minItems: 1, maxItems: 1, description: "The soft gates to override on every member. Only preflight is allowed, and not for defragment. Requires a reason." }
        settleSeconds: { type: number, format: double, minimum: 0, maximum: 3600, description: How long the start gates must pass continuously on each member. Defaults to 2. }
        members:
          type: array
          description: The member names or hexadecimal IDs. Defaults to all voters and, except for a defragmentation, the learners that have a running agent.
          items: { type: string }
        dryRun: { type: boolean, default: false, description: Only plan the rollout and check the gates. }
        subject: { type: string, maxLength: 500, description: "For a kind that a client runs: the name of the program, without arguments, or the version of an upgrade." }
        clientHost: { type: string, maxLength: 500, description: "For such a kind, the machine on which the client runs. It is only shown." }

    RolloutReport:
      description: Shows that the client of a rollout is alive. It has the whole progress, or none.
      type: object
      additionalProperties: false
      required: [rollout]
      properties:
        rollout: { type: string, description: The ID of the rollout. }
        members:
          type: array
          description: The state of each member. A member becomes running only while the rollout is.
          items: { $ref: "#/components/schemas/MemberReport" }
        pendingAfterHooks: { type: array, items: { type: string }, description: See RolloutView. Ignored without members. }
        end: { $ref: "#/components/schemas/RolloutState", description: "Set in the last report: succeeded, failed or interrupted." }

    MemberReport:
      type: object
      additionalProperties: false
      required: [id, state]
      properties:
        id: { type: string }
        state: { $ref: "#/components/schemas/RolloutMemberState" }

    UnfinishedRun:
      description: What a client's rollout has left undone. The lists have the names of members, or their IDs.
      type: object
      required: [id, kind, reason, requestedBy, failed, left, busy, pendingAfterHooks]
      properties:
        id: { type: string }
        kind: { $ref: "#/components/schemas/RolloutKind" }
        subject: { type: string }
        reason: { type: string }
        requestedBy: { type: string }
        failed: { type: boolean, description: "Whether the client has ended the run at a failure, instead of being interrupted." }
        left: { type: array, items: { type: string }, description: The members that still need their turn. }
        busy: { type: array, items: { type: string }, description: The members whose hosts are completing their turn without the client. }
        pendingAfterHooks: { type: array, items: { type: string }, description: The members for which the caller's --after has not completed. }

    RolloutChangeRequest:
      description: "Pauses, resumes or aborts the current rollout."
      type: object
      additionalProperties: false
      properties:
        rollout: { type: string, description: The expected rollout ID. The request is refused if another rollout is current. }
        reason: { type: string, maxLength: 500, description: A one-line reason that is shown to other operators. }
        pausedSince: { type: string, description: The `since` value of the expected pause. The request is refused if the rollout has been paused again. }

    RolloutPause:
      description: The details of a pause.
      type: object
      required: [reason, since]
      properties:
        pausedBy: { type: string, description: The caller. Absent if the rollout was paused automatically. }
        reason: { type: string }
        since: { type: string, format: date-time }

    RolloutView:
      type: object
      required: [id, kind, state, message, reason, requestedBy, createdAt, ifRequired, settleMillis, notes, gates, members, revision]
      properties:
        id: { type: string }
        kind: { $ref: "#/components/schemas/RolloutKind" }
        state: { $ref: "#/components/schemas/RolloutState" }
        message: { type: string }
        notice: { $ref: "#/components/schemas/Notice", description: The structured form of the message. }
        reason: { type: string }
        requestedBy: { type: string }
        createdAt: { type: string, format: date-time }
        endedAt: { type: string, format: date-time }
        ifRequired: { type: boolean, description: Whether members that do not require the operation are skipped. }
        settleMillis: { type: integer, format: int64, description: How long the start gates must pass continuously on each member. }
        overrides: { type: array, items: { type: string }, description: The soft gates that are overridden on every member. }
        pause: { $ref: "#/components/schemas/RolloutPause", description: Set while the rollout is paused. }
        notes:
          type: array
          description: Notes on the members that are left out, and on membership changes since the start.
          items: { type: string }
        gates:
          type: array
          description: For a dry run, the current result of every gate.
          items: { $ref: "#/components/schemas/GateView" }
        members:
          type: array
          description: The members in their currently planned order.
          items: { $ref: "#/components/schemas/RolloutMemberView" }
        revision: { type: integer, format: int64, description: "The etcd revision of the latest change, which orders the states. 0 for a dry run." }
        subject: { type: string, description: The program or the version of a rollout that a client runs. }
        pendingAfterHooks: { type: array, items: { type: string }, description: "The IDs of the members whose turn has begun, and for which the caller's --after has not completed. Absent if it has no such line." }
        earlier:
          type: array
          description: What earlier rollouts had left when this one began. This one may have done some of it since.
          items: { $ref: "#/components/schemas/UnfinishedRun" }

    DbSizeChange:
      description: The size of a member's database file in bytes before and after defragmentation.
      type: object
      required: [bytesBefore, bytesAfter]
      properties:
        bytesBefore: { type: integer, format: int64 }
        bytesAfter: { type: integer, format: int64 }

    RolloutMemberView:
      description: The progress of one member in a rollout.
      type: object
      required: [id, name, state, message, gates]
      properties:
        id: { type: string }
        name: { type: string }
        state: { $ref: "#/components/schemas/RolloutMemberState" }
        phase: { $ref: "#/components/schemas/Phase" }
        message: { type: string, description: "The current activity, the result or, in a dry run, the reason for the member's position." }
        notice: { $ref: "#/components/schemas/Notice", description: The structured form of the message. }
        startedAt: { type: string, format: date-time }
        endedAt: { type: string, format: date-time }
        gates:
          type: array
          description: The failed gates that are delaying the operation or caused it to be refused.
          items: { $ref: "#/components/schemas/GateView" }
        dbSize: { $ref: "#/components/schemas/DbSizeChange", description: Set after a successful defragmentation. }

    InspectLine:
      description: One line of a data stream. Exactly one field is set.
      type: object
      properties:
        header: { $ref: "#/components/schemas/InspectHeader" }
        key: { $ref: "#/components/schemas/KeyView" }
        progress: { $ref: "#/components/schemas/ReadProgress" }
        usage: { $ref: "#/components/schemas/DatabaseUsage" }
        prefixSize: { $ref: "#/components/schemas/PrefixSizeView" }
        lease: { $ref: "#/components/schemas/LeaseView" }
        event: { $ref: "#/components/schemas/EventView" }
        trailer: { $ref: "#/components/schemas/InspectTrailer" }
        problem: { $ref: "#/components/schemas/Problem" }

    KeyResponse:
      description: The result of reading one key.
      type: object
      required: [header]
      properties:
        header: { $ref: "#/components/schemas/InspectHeader" }
        key: { $ref: "#/components/schemas/KeyView", description: Absent if the key does not exist at the revision in the header. }

    InspectHeader:
      description: Describes a read. It is the first line of a data stream.
      type: object
      required: [clusterId, memberId, revision, stale]
      properties:
        clusterId: { type: string }
        memberId: { type: string, description: The member that served the read. }
        revision: { type: integer, format: int64, description: "The revision of the read. 0 for leases." }
        stale: { type: boolean, description: "Whether the read was serializable, so that the data may be stale." }

    InspectTrailer:
      description: The last line of a complete data stream.
      type: object
      required: [count]
      properties:
        count: { type: integer, format: int64, description: "The number of keys, prefixes, leases or events sent." }

    KeyView:
      description: A key at a specific revision.
      type: object
      required: [name, createRevision, modRevision, version]
      properties:
        name: { type: string, contentEncoding: base64 }
        createRevision: { type: integer, format: int64 }
        modRevision: { type: integer, format: int64 }
        version: { type: integer, format: int64, description: The number of writes since the key was created. }
        lease: { type: string, description: "Absent if the key has no lease. With etcd 3.7, also absent whenever size is." }
        size: { type: integer, format: int64, description: The value size in bytes. Absent if it was not requested or the value exceeds the agent's limit. }
        value: { type: string, contentEncoding: base64, description: "The value, truncated to the requested length." }

    ReadProgress:
      description: The progress of a long read.
      type: object
      required: [bytes]
      properties:
        bytes: { type: integer, format: int64, description: "How much has been read. It can exceed the size of the database, if that is read more than once." }

    DatabaseUsage:
      description: What takes the space of one member's database. The rest is free pages, overhead, and revisions after that of the header.
      type: object
      required: [databaseBytes, next]
      properties:
        databaseBytes: { type: integer, format: int64, description: The size that counts toward the quota. }
        quotaBytes: { type: integer, format: int64, description: Absent if the quota is unknown or disabled. }
        liveBytes: { type: integer, format: int64, description: The size of all current keys and values. Absent if not all were read. }
        oldRevisionBytes: { type: integer, format: int64, description: The stored size of what a compaction would free. Absent if it was not measured. }
        writes: { $ref: "#/components/schemas/WritesView" }
        limitation: { type: string, description: Why old revisions were not measured. }
        next: { type: array, items: { $ref: "#/components/schemas/NextStep" }, description: "The steps that free space, if that is needed." }

    WritesView:
      description: The puts and deletions of all keys since the last compaction. A transaction counts once for each key.
      type: object
      required: [count, compactedRevision]
      properties:
        count: { type: integer, format: int64 }
        compactedRevision: { type: integer, format: int64, description: 0 if the database has never been compacted. }
        seconds: { type: integer, format: int64, description: About how long ago the first of them was. Absent if the agent has not seen that time. }

    UndeleteRequest:
      description: The first frame of the body of PUT /v1/undelete.
      type: object
      additionalProperties: false
      required: [prefix]
      properties:
        prefix: { type: string, contentEncoding: base64, description: The prefix that all keys have. The history shows it. }
        keys: { type: integer, format: int64, minimum: 0, description: The number of keys that follow. }
        bytes: { type: integer, format: int64, minimum: 0, description: The size of their names and values. }
        dryRun: { type: boolean, description: Only check that etcd has room for them. No keys follow. }

    UndeleteResult:
      description: What the agent has done with the keys.
      type: object
      required: [outcome, created, existing, lacksSpace, agentPrefix]
      properties:
        outcome: { $ref: "#/components/schemas/RequestOutcome" }
        created: { type: integer, format: int64, description: How many keys etcd has confirmed as created. }
        existing: { type: integer, format: int64, description: "How many existed by their turn, and were left as they are." }
        cause: { type: string, description: Why it has not succeeded. }
        lacksSpace: { type: boolean, description: Whether that cause is etcd's quota. }
        agentPrefix: { type: string, description: "The prefix of the agents' own keys, which are refused." }

    PrefixSizeView:
      description: The totals of one key or prefix. Each key is counted in exactly one line of a stream.
      type: object
      required: [prefix, remainder, keys, bytes]
      properties:
        prefix: { type: string, contentEncoding: base64 }
        remainder: { type: boolean, description: "Whether some keys with this prefix are counted in other lines, and not in this one." }
        keys: { type: integer, format: int64, description: The number of current keys. }
        bytes: { type: integer, format: int64, description: The size of the current keys and values. }
        oldRevisionBytes: { type: integer, format: int64, description: The stored size of overwritten and deleted revisions. Absent if it was not measured. }
        writes: { type: integer, format: int64, description: The puts and deletions since the last compaction. Absent if they were not counted. }

    LeaseView:
      description: A lease.
      type: object
      required: [id]
      properties:
        id: { type: string }
        grantedSeconds: { type: integer, format: int64 }
        remainingSeconds: { type: integer, format: int64 }
        keys: { type: array, items: { type: string } }
        error: { type: string, description: The reason why fields are missing. }

    EventKind:
      description: The type of change.
      type: string
      x-extensible-enum: [put, delete]

    EventView:
      description: A change to a key.
      type: object
      required: [kind, key]
      properties:
        kind: { $ref: "#/components/schemas/EventKind" }
        key: { $ref: "#/components/schemas/KeyView" }

    SavedSnapshot:
      description: The JSON output of etcd-agentctl after saving a snapshot.
      type: object
      required: [file, bytes, sha256, verified]
      properties:
        file: { type: string }
        bytes: { type: integer, format: int64 }
        sha256: { type: string }
        verified: { type: boolean, description: False if the cluster had no quorum. }
