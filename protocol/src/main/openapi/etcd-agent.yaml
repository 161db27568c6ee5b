openapi: 3.1.0
info:
  title: etcd-agent
  version: "1"
  summary: Keeps an etcd member healthy, and restarts it only when the cluster can spare it.
  description: |
    Served over HTTP/1.1 on the Unix socket /run/etcd-agent/agent.sock of every node that has an etcd member, and, if
    ETCD_AGENT_LISTEN is set, over TLS 1.3 or 1.2 to clients with a certificate (port 2390 by convention).

    Member, cluster and lease ids are lower-case hexadecimal, as etcd prints them; times are ISO 8601 in UTC; durations
    have their unit in their name. A field without a value is left out. Clients must ignore unknown fields; the agent
    rejects a request body with an unknown field, and does nothing.

    Errors are application/problem+json (RFC 9457). `type` never changes its meaning.

    The number in the path is the version. Within /v1 these may be added: routes, optional parameters, fields in
    answers, types of problems, values of enumerations where the description of the field says so (kinds and phases of
    operations, states of rollouts and of their members), and gates. Whatever exists keeps its name, its type and its
    meaning, and the form of a request that was once accepted stays valid; incompatible changes come under /v2, and /v1
    is served for at least one more release. So a client must ignore unknown fields, treat an unknown value as
    "something else", and decide by the `type` of a problem, or, if that is unknown, by the status.

    A POST with an `Idempotency-Key` may be repeated until it is answered: the same key with the same request returns
    what the first attempt started, also after a restart of the agent, and, for rollouts, also from the agent of another
    node. The same key with another request is the problem idempotency-key-reused (422), and nothing is done. The agent
    remembers the keys of the last fifty operations of a node and of the last ten rollouts of a cluster. A refused
    request has started nothing, and is checked again when it is repeated. DELETE and unlock name what they end, and to
    pause, resume or abort a rollout sets its state: a key changes nothing there.

    Streams are lines of JSON (application/x-ndjson); an empty line only shows that the stream is alive, and is sent
    after fifteen seconds without another line. If a stream of events is interrupted, request it again, at any node for a
    rollout: each event contains the whole state.

    The `x-role` of each operation is the minimum role that it needs. On the Unix socket root and the user that the
    agent runs as have `operate`, and anyone else who can open the socket has `observe`. Over TLS the names in the
    client's certificate decide (ETCD_AGENT_REMOTE_OBSERVE, _INSPECT, _OPERATE); a client that is on no list has no
    role. `operate` includes `inspect`, which includes `observe`.

    HEAD works wherever GET does. The request line and the headers may have 8 KiB each, the body 64 KiB. Over TLS a client
    may have 32 connections and 8 streams per certificate at a time, and all clients together one watch of the data and
    two other answers that list data; the connection that was idle the longest is closed when another needs its place. A
    connection is also closed when no complete request arrives for a minute, when its client reads nothing for a minute,
    when that client's certificate expires, or when no current CA has signed it.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
servers:
  - url: http://localhost
    description: "For example: curl --unix-socket /run/etcd-agent/agent.sock http://localhost/v1/health"
  - url: https://{node}:{port}
    description: "For example: curl --cacert ca.pem --cert me.pem --key me-key.pem https://10.0.0.1:2390/v1/health"
    variables:
      node: { default: localhost, description: An address of a node that has an etcd member. }
      port: { default: "2390", description: The port of ETCD_AGENT_LISTEN. }
security:
  - clientCertificate: []
  - {}

paths:
  /v1/health:
    get:
      operationId: health
      x-role: observe
      summary: The health of this node and of the cluster
      description: |
        Works without a quorum. Returns the result of the last check, which is at most some seconds old (ageMillis).
        With fresh=true the agent checks again first; if that takes more than 8 s, or too many others are waiting for
        it, it returns the last result.
      parameters:
        - name: fresh
          in: query
          schema: { type: boolean, default: false }
          example: true
      responses:
        "200":
          description: Both are healthy or degraded.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/HealthReport" }
        "503":
          description: The node or the cluster is unavailable. The body is still a report, unless the agent is too busy to answer.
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
      summary: Whether the agent answers
      description: Says nothing about etcd.
      responses:
        "200": { $ref: "#/components/responses/Ok" }
        default: { $ref: "#/components/responses/Problem" }

  /readyz:
    get:
      operationId: readyz
      x-role: observe
      summary: Whether this node is ready, for probes that read only the status
      description: The problem not-ready (503) if the node or the cluster is unavailable, or if the last report of their health is stale.
      responses:
        "200": { $ref: "#/components/responses/Ok" }
        default: { $ref: "#/components/responses/Problem" }

  /metrics:
    get:
      operationId: metrics
      x-role: observe
      summary: The agent's metrics, in Prometheus' text format
      description: >-
        Version 0.0.4 of the format. The page shows the results of the agent's last checks, and how old they are
        (etcd_agent_health_age_seconds, etcd_agent_measures_age_seconds). etcd-agent-metrics(7) describes all metrics.
      responses:
        "200":
          description: The page.
          content:
            text/plain:
              schema: { type: string }
              examples:
                page:
                  value: |
                    # HELP etcd_agent_build_info The version of this agent; always 1.
                    # TYPE etcd_agent_build_info gauge
                    etcd_agent_build_info{version="0.1.0"} 1
                    # HELP etcd_agent_member_raft_lag_entries Number of entries that the member is behind the newest committed entry that any member knows.
                    # TYPE etcd_agent_member_raft_lag_entries gauge
                    etcd_agent_member_raft_lag_entries{member="etcd-1",member_id="7c37f7dc10558fae"} 0
        default: { $ref: "#/components/responses/Problem" }

  /v1/node:
    get:
      operationId: node
      x-role: observe
      summary: An overview of this node, the cluster, and running operations
      responses:
        "200":
          description: The overview.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/NodeView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/members:
    get:
      operationId: members
      x-role: observe
      summary: The members and what each said when it was asked directly
      responses:
        "200":
          description: The list; `stale` if it is cached from earlier.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/MembersView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/alarms:
    get:
      operationId: alarms
      x-role: observe
      summary: The active alarms, what each means, and what to do next
      description: Needs a quorum.
      responses:
        "200":
          description: As all members agree.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AlarmsView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/gates:
    get:
      operationId: gates
      x-role: observe
      summary: Whether this member could be restarted now
      responses:
        "200":
          description: Every stop gate, with its evidence.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/GatesReport" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/diagnosis:
    get:
      operationId: diagnosis
      x-role: observe
      summary: Why the member of this node is down or sick
      description: >-
        Checks the unit, the data directory, the cluster and etcd's log again. Works without a quorum and while etcd is
        down; it takes as long as a health check and reading the journal.
      responses:
        "200":
          description: What is wrong, the cause first; nothing, if nothing was found.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/DiagnosisReport" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/lock:
    get:
      operationId: lock
      x-role: observe
      summary: Who holds the restart lock, who waits for it, and which member is down on purpose
      responses:
        "200":
          description: As read from etcd.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/LockView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/lock/unlock:
    post:
      operationId: unlock
      x-role: operate
      summary: Remove the disruption record in place of its owner
      description: |
        Refused unless the request names the operation in the record. Without force, only the agent of the recorded
        member accepts it, while no operation is running there and the member is healthy: no other agent can know that
        nothing is about to be stopped there. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/UnlockRequest" }
            examples:
              healthyAgain: { value: { operation: 5f3a, reason: "its agent was removed, and the member is healthy again" } }
              hostIsGone: { value: { operation: 5f3a, reason: "the host burnt down", force: true } }
      responses:
        "200":
          description: The record is gone; the lock as read from etcd afterwards.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/LockView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollback/accept:
    post:
      operationId: acceptRollback
      x-role: operate
      summary: Declare that the cluster, or a member, was restored on purpose
      description: |
        Ends the reports of lost writes and rolled-back members on all nodes, and aborts an active rollout. If the restored
        cluster has a new ID, the agents beside its members move to it. Refused without a quorum, while two clusters are
        live or the previous one could have a quorum, and if the members' data differs. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/AcceptRollbackRequest" }
            examples:
              restored: { value: { reason: "restored last night's snapshot" } }
      responses:
        "200":
          description: Accepted. The other agents follow within seconds.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AcceptedRollback" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/agents:
    get:
      operationId: agents
      x-role: observe
      summary: The agents that are alive
      responses:
        "200":
          description: As they registered themselves in etcd.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/AgentsView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/operations:
    get:
      operationId: operations
      x-role: observe
      summary: The operations of this node, newest first
      description: The last fifty, including those before a restart of the agent.
      responses:
        "200":
          description: The list.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/OperationsView" }
        default: { $ref: "#/components/responses/Problem" }
    post:
      operationId: startOperation
      x-role: operate
      summary: Restart, stop or start the member of this node
      description: Returns at once. Takes no query parameters.
      parameters:
        - $ref: "#/components/parameters/IdempotencyKey"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/OperationRequest" }
            examples:
              restart: { value: { kind: restart, reason: new certificates, settleSeconds: 5 } }
              restartWithAStep: { value: { kind: restart, reason: etcd 3.5.21, between: upgrade-etcd } }
              reboot: { value: { kind: restart, reason: new kernel, between: reboot } }
              onlyAsked: { value: { kind: restart, dryRun: true } }
              overASoftGate: { value: { kind: restart, reason: clients come and go, overrides: [settled] } }
              stop: { value: { kind: stop, reason: a new disk } }
              start: { value: { kind: start } }
              rebootLock: { value: { kind: reboot-lock, reason: unattended upgrades } }
              defragment: { value: { kind: defragment } }
              recover: { value: { kind: recover, reason: its disk was restored from an image } }
              rebuild: { value: { kind: rebuild, cluster: cdf818194e3a8c32, backup: etcd-20261123T030000Z-r41.db } }
              clearAlarm: { value: { kind: clear-alarm, keepRevisions: 1000 } }
      responses:
        "202":
          description: The operation has started; follow it at its Location plus /events.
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
      summary: One operation
      responses:
        "200":
          description: As it stands.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/OperationView" }
        default: { $ref: "#/components/responses/Problem" }
    delete:
      operationId: cancelOperation
      x-role: operate
      summary: Cancel an operation while nothing is down
      description: Refused once etcd is being stopped.
      responses:
        "200":
          description: The operation as it stands now.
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
      summary: Every event of an operation, until it has ended
      description: |
        One event per line; an empty line only shows that the stream is alive. The stream ends when the operation has
        ended or the agent stops; the state in the last event shows which. A client that does not read is disconnected.

        After a restart of the agent the numbers of the events continue, and so does the operation until everything is
        cleaned up. The stream begins with the newest 200 events so far.
      responses:
        "200":
          description: The stream.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/OperationEvent" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollouts:
    get:
      operationId: rollouts
      x-role: observe
      summary: The last ten rollouts
      responses:
        "200":
          description: Newest first.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolloutsView" }
        default: { $ref: "#/components/responses/Problem" }
    post:
      operationId: startRollout
      x-role: operate
      summary: Restart, or defragment, the members of the cluster, one at a time
      description: |
        Returns at once. At most one rollout is running or paused: refused while there is one. A dry run answers with the
        plan, state planned, whether the gates are open or not. Takes no query parameters.
      parameters:
        - $ref: "#/components/parameters/IdempotencyKey"
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RolloutRequest" }
            examples:
              restartAll: { value: { } }
              restartSome: { value: { reason: new certificates, members: [etcd-1, 9bf1b35fc7761a23], settleSeconds: 5 } }
              rebootAtNight: { value: { between: reboot-if-required, window: "Sat 02:00-05:00", reason: security updates } }
              upgrade: { value: { kind: restart, between: upgrade-etcd, ifVersionOlderThan: 3.5.21, reason: etcd 3.5.21 } }
              defragmentAll: { value: { kind: defragment, failureBudget: 1 } }
              planned: { value: { dryRun: true } }
      responses:
        "202":
          description: The rollout has started, and the agents carry it out; or it was only planned.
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
      summary: The rollout that is running or paused, or the last one that ended
      responses:
        "200":
          description: As it stands.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolloutView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/rollouts/current/events:
    get:
      operationId: rolloutEvents
      x-role: observe
      summary: The current rollout now and after each change, until it has ended or is paused
      description: |
        One state per line; otherwise like the events of an operation. If a rollout is paused while a member is being
        restarted, the stream goes on until that member is done.

        The `revision` of a state is the same at every agent.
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
      summary: Pause the rollout, so that no further member is stopped
      description: |
        A member that is waiting for its turn or for a gate keeps its place; a member whose etcd is already down is
        started and verified first. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RolloutChangeRequest" }
            examples:
              theCurrentOne: { value: { } }
              thatVeryOne: { value: { rollout: r1, reason: lunch } }
      responses:
        "200":
          description: The rollout as it stands now.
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
        Members that failed are tried again. A client that repeats a request whose answer was lost sets `pausedSince`, or it
        might also retry a member that has failed in between. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RolloutChangeRequest" }
            examples:
              theCurrentOne: { value: { } }
              thatVeryOne: { value: { rollout: r1, reason: lunch } }
      responses:
        "200":
          description: The rollout as it stands now.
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
        A member whose etcd is already down is still started and verified. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/RolloutChangeRequest" }
            examples:
              theCurrentOne: { value: { } }
              thatVeryOne: { value: { rollout: r1, reason: lunch } }
      responses:
        "200":
          description: The rollout as it stands now.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolloutView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/backups:
    get:
      operationId: backups
      x-role: observe
      summary: The backups on this node, and the newest of the cluster
      responses:
        "200":
          description: As they were found at most a minute ago.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BackupsView" }
        default: { $ref: "#/components/responses/Problem" }
    post:
      operationId: beginBackup
      x-role: operate
      summary: Make a backup on this node now, or verify those that are there
      description: |
        Returns at once; `task` shows when it is over, and how it ended. If the same task is running already, nothing
        else is started, and that one is returned; if the other one is, the answer is the problem conflict (409). Works
        without a quorum. Takes no query parameters.
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: "#/components/schemas/BackupRequest" }
            examples:
              now: { value: { } }
              verify: { value: { verify: true } }
      responses:
        "202":
          description: The task has started.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/BackupsView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/keys:
    get:
      operationId: keys
      x-role: inspect
      summary: The keys under a prefix, in the order of their bytes
      description: |
        One InspectLine per line: the head, then the keys, then the end or a problem. An answer without one of these two
        is incomplete. An empty line only shows that the answer is alive. All keys are from one revision, however long
        the answer takes; if that revision is compacted meanwhile, the answer ends with the problem compacted. The agent
        reads as fast as the client; a client that reads nothing for a minute is disconnected. Only a few such answers
        are possible at a time; one more is the problem busy (503).
      parameters:
        - $ref: "#/components/parameters/Prefix"
        - $ref: "#/components/parameters/Revision"
        - $ref: "#/components/parameters/Consistency"
        - name: keysOnly
          in: query
          description: Do not read the values, so that their sizes are not known.
          example: true
          schema: { type: boolean, default: false }
        - name: valueBytes
          in: query
          example: 16
          description: How many bytes of each value to send at most.
          schema: { type: integer, format: int32, minimum: 0, default: 0 }
      responses:
        "200": { $ref: "#/components/responses/Lines" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/keys/{key}:
    parameters:
      - name: key
        in: path
        required: true
        description: The key, percent-encoded; its bytes need not be text, and a slash is %2F.
        example: app/one
        schema: { type: string }
    get:
      operationId: key
      x-role: inspect
      summary: One key, as a list of none or one
      parameters:
        - $ref: "#/components/parameters/Revision"
        - $ref: "#/components/parameters/Consistency"
        - name: valueBytes
          in: query
          example: 16
          description: How many bytes of the value to send at most; by default all of it.
          schema: { type: integer, format: int32, minimum: 0 }
      responses:
        "200": { $ref: "#/components/responses/Lines" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/tables:
    get:
      operationId: tables
      x-role: inspect
      summary: The keys under a prefix, counted into a tree of prefixes that end at a slash
      description: |
        Lines as for /v1/keys, with a table for each prefix, the largest first, each followed by those within it. If
        there are too many for the agent's memory, the smallest within a prefix are combined into one, with their
        number.
      parameters:
        - $ref: "#/components/parameters/Prefix"
        - name: depth
          in: query
          example: 3
          description: Number of levels of prefixes below the requested one.
          schema: { type: integer, format: int32, minimum: 0, maximum: 32, default: 2 }
        - $ref: "#/components/parameters/Revision"
        - $ref: "#/components/parameters/Consistency"
      responses:
        "200": { $ref: "#/components/responses/Lines" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/leases:
    get:
      operationId: leases
      x-role: inspect
      summary: The leases, with their keys and their time to live
      description: Lines as for /v1/keys. With consistency=s only the IDs, because only the leader knows the rest.
      parameters:
        - $ref: "#/components/parameters/Consistency"
      responses:
        "200": { $ref: "#/components/responses/Lines" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/watch:
    get:
      operationId: watch
      x-role: inspect
      summary: Every change under a prefix, as it happens
      description: |
        Lines as for /v1/keys, until the client closes the stream, or with a problem in the last line: compacted, if
        changes were lost before they were sent.
      parameters:
        - $ref: "#/components/parameters/Prefix"
        - name: revision
          in: query
          example: 7
          description: The first revision whose changes are sent; by default only new changes.
          schema: { type: integer, format: int64, minimum: 0, default: 0 }
        - name: valueBytes
          in: query
          example: 16
          description: How many bytes of each value to send at most; by default all of it.
          schema: { type: integer, format: int32, minimum: 0 }
      responses:
        "200": { $ref: "#/components/responses/Lines" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/users:
    get:
      operationId: users
      x-role: inspect
      summary: The users that etcd knows
      description: Needs a quorum, and, where authentication is on, etcd's root role for the agent's user.
      responses:
        "200":
          description: The list.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/UsersView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/roles:
    get:
      operationId: roles
      x-role: inspect
      summary: The roles that etcd knows, and what they permit
      description: Needs a quorum, and, where authentication is on, etcd's root role for the agent's user.
      responses:
        "200":
          description: The list.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/RolesView" }
        default: { $ref: "#/components/responses/Problem" }

  /v1/snapshot:
    get:
      operationId: snapshot
      x-role: inspect
      summary: A member's backend file, as it is at one moment
      description: |
        The bytes of the file, followed by their SHA-256 in 32 bytes; Content-Length is the total. A shorter answer is
        incomplete and cannot be continued, because no two snapshots are the same. Works without a quorum.
      parameters:
        - name: member
          in: query
          example: etcd-2
          description: Name or ID of the member; by default this agent's member.
          schema: { type: string }
      responses:
        "200":
          description: The snapshot.
          content:
            application/octet-stream:
              schema: { type: string, format: binary }
        default: { $ref: "#/components/responses/Problem" }

  /openapi.yaml:
    get:
      operationId: openapi
      x-role: observe
      summary: This document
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
      description: Over TCP. On the Unix socket the kernel identifies the client.

  parameters:
    Prefix:
      name: prefix
      in: query
      example: /app/
      description: Only keys that begin with it; percent-encoded, and its bytes need not be text.
      schema: { type: string, default: "" }
    Revision:
      name: revision
      in: query
      example: 7
      description: The store as it was at this revision; by default as it is now.
      schema: { type: integer, format: int64, minimum: 0, default: 0 }
    Consistency:
      name: consistency
      in: query
      example: s
      description: l reads through the quorum; s reads what one member has applied, which works without a quorum and may be stale.
      schema: { type: string, enum: [l, s], default: l }
    OperationId:
      name: id
      in: path
      required: true
      schema: { type: string }
      example: 5f3a
    IdempotencyKey:
      name: Idempotency-Key
      in: header
      description: Chosen by the client, the same for each attempt at the same request; a new request takes a new one.
      schema:
        type: string
        pattern: "^[\\x21-\\x7e]{1,128}$"
      example: 3f1c9a52-ticket-4711

  headers:
    Location:
      description: Where to find what was started.
      schema: { type: string, format: uri-reference }

  responses:
    Ok:
      description: Yes.
      content:
        text/plain:
          schema: { type: string }
    Lines:
      description: The lines.
      content:
        application/x-ndjson:
          schema: { $ref: "#/components/schemas/InspectLine" }
    Problem:
      description: What went wrong, what it means, and what to do next.
      content:
        application/problem+json:
          schema: { $ref: "#/components/schemas/Problem" }

  schemas:
    Problem:
      description: An error as RFC 9457 describes it.
      type: object
      required: [type, title, status, detail]
      properties:
        type:
          type: string
          description: Names the kind of problem and never changes its meaning. New ones may be added.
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
            - /problems/unavailable
        title: { type: string }
        status: { type: integer, format: int32, description: The HTTP status. }
        detail: { type: string, description: "What happened here, what it means, and what to do next." }
        gates:
          type: array
          description: For a refusal, the gates that failed.
          items: { $ref: "#/components/schemas/GateView" }
        conflict: { $ref: "#/components/schemas/ConflictView" }

    ConflictView:
      description: "For a conflict, or a key that was used before: the operation of this node, or the rollout, that is in the way."
      type: object
      required: [id, kind, state, location]
      properties:
        id: { type: string }
        kind: { type: string, description: "Of an operation its OperationKind, of a rollout its RolloutKind.", examples: [restart, defragment] }
        state: { type: string, description: "Its OperationState or RolloutState, when the request was refused.", examples: [running, paused] }
        location: { type: string, format: uri-reference, description: "Where to find it, and, with /events appended, to follow it." }

    Verdict:
      description: |
        healthy: all checks passed. degraded: it works, but something is wrong, as the reasons say. unavailable: it does
        not work; for a cluster, there is no quorum.
      type: string
      enum: [healthy, degraded, unavailable]

    MemberVerdict:
      description: |
        healthy: a linearizable read through this member succeeded. unhealthy: it answered, but is not healthy.
        unreachable: nothing answered on any of its client URLs. unstarted: it was added and has not joined yet.
        rolled-back: its disk was restored to an earlier state, so writes that it acknowledged may be missing, and it
        may have voted twice; the verdict stays, however well the member answers, until it is replaced.
      type: string
      enum: [healthy, unhealthy, unreachable, unstarted, rolled-back]

    Phase:
      description: |
        The phases of an operation, in their order. A defragmentation has defragment instead of arm to start;
        clear-alarm has check, mark, compact, defragment and clear. Only a recovery has snapshot, remove, move-aside,
        add, catch-up, promote and compare; a rebuild has check, stop, move-aside, start, verify and clear.
      type: string
      enum: [queue, check, hand-over, snapshot, mark, compact, defragment, arm, stop, between, remove, move-aside, add, start, catch-up, promote, verify, compare, clear]

    OperationKind:
      description: |
        restart: stop etcd, start it again, wait until it has caught up. stop: stop etcd and keep it down until the next
        start. start: start etcd after a stop, wait until it has caught up. reboot-lock: let other programs reboot the
        host; once this has succeeded, no other member is stopped until the host has rebooted and its member has caught
        up, or until the next start. defragment: have etcd rewrite its backend file without the free pages; it keeps
        running, but does not answer meanwhile. clear-alarm: clear the alarm NOSPACE, with a compaction, a
        defragmentation of one member after the other, and by disarming the alarms. recover: replace the dead member of
        this node, whose data cannot be used, with a new one that gets its data from the others. rebuild: if the quorum
        is lost for good, make a new cluster of this node alone, from its own data or a backup; the other nodes join it
        by recover.
      type: string
      enum: [restart, stop, start, reboot-lock, defragment, recover, rebuild, clear-alarm]

    OperationState:
      description: |
        running: not ended yet. succeeded: done, and verified. refused: a gate refused before anything was stopped.
        cancelled: cancelled on request before anything was stopped. failed: ended in any other way; the message says
        what is left to do.
      type: string
      enum: [running, succeeded, refused, cancelled, failed]

    RolloutState:
      description: |
        planned: a dry run, nothing was written. running: the agents carry it out. paused: somebody paused it, a member
        failed, or an agent is gone; no further member is stopped until it is resumed. succeeded: every member was done
        and verified, or needed nothing. failed: ended, with no more failed members than its failure budget allows.
        aborted: aborted on request.
      type: string
      enum: [planned, running, paused, succeeded, failed, aborted]

    RolloutKind:
      description: |
        What is done to each member. restart: as the operation restart. defragment: as the operation defragment.
      type: string
      enum: [restart, defragment]

    RolloutMemberState:
      description: |
        pending: its turn has not come. running: its agent is working on it. succeeded: done and verified. failed: the
        operation failed or was refused. skipped: left out by a rule that the message names.
      type: string
      enum: [pending, running, succeeded, failed, skipped]

    HealthReport:
      type: object
      required: [verdict, cluster, members, node, checks]
      properties:
        verdict: { $ref: "#/components/schemas/Verdict", description: The worse of the verdicts on the cluster and on this node. }
        cluster: { $ref: "#/components/schemas/ClusterHealth" }
        members:
          type: array
          items: { $ref: "#/components/schemas/MemberHealth" }
        node: { $ref: "#/components/schemas/NodeHealth" }
        disruption:
          $ref: "#/components/schemas/DisruptionView"
          description: "Who is, or may be, down on purpose, as it was read last."
        rollout:
          $ref: "#/components/schemas/RolloutView"
          description: "The rollout that is running or paused, as it was read last."
        checks:
          type: array
          description: |
            The details: checks in addition to the verdicts, without those that are turned off in the agent's settings.
            They do not affect gates. If one is critical, the node is degraded.
          items: { $ref: "#/components/schemas/CheckView" }

    CheckState:
      description: |
        ok: within its threshold. warning: beyond it; somebody should check, but nothing fails yet. critical: so far
        beyond it that etcd fails, or soon will. unknown: the check was not possible; `found` says why.
      type: string
      enum: [ok, warning, critical, unknown]

    CheckView:
      description: One check of the health details.
      type: object
      required: [id, state, found, unit, reason]
      properties:
        id:
          type: string
          description: Stable, for programs. Others may be added.
          examples: [disk-free, quota-use, fragmentation, fsync-latency, commit-latency, leader-changes, raft-lag, certificate-expiry, open-files, program-replaced, next-start, backup-age, other-cluster]
        state: { $ref: "#/components/schemas/CheckState" }
        found: { type: string, description: "What was found, in a sentence." }
        value: { type: number, format: double, description: "The worst value that was found, in the unit; absent if there is nothing to count." }
        threshold: { type: number, format: double, description: "Where the warning starts, in the unit; absent if anything found is a warning." }
        unit: { type: string, examples: [percent, seconds, count] }
        reason: { type: string, description: "Why the threshold is where it is by default." }
        remedy: { type: string, description: "What to do next; absent if there is nothing to do." }

    ClusterHealth:
      description: The cluster as this node's agent saw it last.
      type: object
      required: [verdict, reasons]
      properties:
        id: { type: string, description: Absent until a member has reported it. }
        verdict: { $ref: "#/components/schemas/Verdict" }
        reasons:
          type: array
          description: Why the verdict is not healthy, one sentence each.
          items: { type: string }

    NodeHealth:
      description: This node and its agent.
      type: object
      required: [memberName, host, verdict, reasons, unit, checkedAt, ageMillis, stale, agentVersion]
      properties:
        memberId: { type: string, description: "The local member's ID; absent until it has answered once." }
        memberName: { type: string }
        host: { type: string }
        verdict: { $ref: "#/components/schemas/Verdict" }
        reasons:
          type: array
          items: { type: string }
        unit: { $ref: "#/components/schemas/UnitView" }
        checkedAt: { type: string, format: date-time, description: When the report was made. }
        ageMillis: { type: integer, format: int64, description: "Age of the report in milliseconds, when the answer was sent." }
        stale: { type: boolean, description: "Whether the agent's last check is too old, so that the verdicts cannot be trusted." }
        agentVersion: { type: string }
        foreign: { $ref: "#/components/schemas/ForeignChange" }

    ForeignChangeKind:
      description: |
        rebooted: the host was rebooted, and etcd was restarted with it. restarted: etcd was restarted. stopped: etcd
        was stopped, or exited, and is not running.
      type: string
      enum: [rebooted, restarted, stopped]

    ForeignChange:
      description: The newest change of etcd's unit that this agent did not make.
      type: object
      required: [change, at, message]
      properties:
        change: { $ref: "#/components/schemas/ForeignChangeKind" }
        at: { type: string, format: date-time, description: When the agent saw it. }
        message: { type: string, description: One line for an operator. }

    UnitView:
      description: The unit that runs etcd on this node.
      type: object
      required: [name, kind, activeState, subState, mainPid, result]
      properties:
        name: { type: string }
        kind: { type: string, examples: [systemd, child-process] }
        activeState: { type: string, description: "systemd's ActiveState: active, activating, inactive, failed, ..." }
        subState: { type: string }
        invocation: { type: string, description: systemd's invocation ID of this run of etcd. }
        since: { type: string, format: date-time, description: When it reached its state. }
        mainPid: { type: integer, format: int64, description: 0 when no process runs. }
        result: { type: string }

    MemberHealth:
      description: One member, asked directly.
      type: object
      required: [id, name, verdict, leader, learner, raftIndex, raftAppliedIndex, dbSize, dbSizeInUse, version]
      properties:
        id: { type: string }
        name: { type: string }
        endpoint: { type: string, description: "The client URL that was asked, absent when it has none." }
        verdict: { $ref: "#/components/schemas/MemberVerdict" }
        leader: { type: boolean }
        learner: { type: boolean }
        raftIndex: { type: integer, format: int64, description: Newest entry in its log; 0 when it did not answer. }
        raftAppliedIndex: { type: integer, format: int64, description: Newest entry applied to its data; 0 when it did not answer. }
        dbSize: { type: integer, format: int64, description: Bytes of its backend file. }
        dbSizeInUse: { type: integer, format: int64, description: Bytes of it that hold data. }
        version: { type: string, description: "etcd's version, empty when it did not answer." }
        error: { type: string, description: "What went wrong, absent when healthy." }

    MembersView:
      type: object
      required: [members, stale, ageMillis]
      properties:
        clusterId: { type: string }
        members:
          type: array
          items: { $ref: "#/components/schemas/MemberHealth" }
        stale: { type: boolean, description: "Whether the list is cached from earlier, because no member returned a newer one." }
        ageMillis: { type: integer, format: int64 }

    NodeView:
      type: object
      required: [node, cluster]
      properties:
        node: { $ref: "#/components/schemas/NodeHealth" }
        cluster: { $ref: "#/components/schemas/ClusterHealth" }
        operation: { $ref: "#/components/schemas/OperationView", description: The operation that is running on this node. }
        disruption: { $ref: "#/components/schemas/DisruptionView", description: "Who is down on purpose, anywhere in the cluster, as it was read last." }
        rollout: { $ref: "#/components/schemas/RolloutView", description: The rollout that is running or paused. }
        coordination: { type: string, description: "What is left of an earlier operation on this node, or why the rollout could not be read." }

    GatesReport:
      type: object
      required: [memberId, memberName, open, stop]
      properties:
        memberId: { type: string }
        memberName: { type: string }
        open: { type: boolean, description: Whether all gates pass. }
        stop:
          type: array
          items: { $ref: "#/components/schemas/GateView" }

    GateView:
      description: One precondition and what was found.
      type: object
      required: [name, hard, passed, evidence, overridden]
      properties:
        name: { type: string }
        hard: { type: boolean, description: Whether it cannot be overridden. }
        passed: { type: boolean }
        evidence: { type: string, description: What was seen. }
        remedy: { type: string, description: "What would clear it, absent when it passed." }
        overridden: { type: boolean, description: "Whether it did not pass, but was overridden." }
        retryWith: { $ref: "#/components/schemas/RetryOption", description: "Absent if no option gets past it, or if that is not advisable." }

    RetryOption:
      description: An option of etcd-agentctl that gets the same command past a gate.
      type: object
      required: [option]
      properties:
        option: { type: string, description: "Such as --override." }
        value: { type: string, description: Absent for a flag. }

    DiagnosisReport:
      type: object
      required: [memberId, memberName, host, well, standing, findings, ruledOut, lastLines, unseen, checkedAt]
      properties:
        memberId: { type: string, description: "Empty until the member has answered once." }
        memberName: { type: string }
        host: { type: string }
        well: { type: boolean, description: "Whether the member is healthy; if not, and there are no findings, the cause is not known." }
        standing: { type: string, description: The state of unit and member. }
        findings:
          type: array
          description: "What is wrong, the cause first."
          items: { $ref: "#/components/schemas/FindingView" }
        ruledOut:
          type: array
          description: "Failures that etcd's log mentions, but that do not apply, or no longer."
          items: { $ref: "#/components/schemas/RuledOutView" }
        lastLines:
          type: array
          description: "The newest lines of etcd's log, the oldest first."
          items: { type: string }
        unseen:
          type: array
          description: "What could not be checked, each with the reason."
          items: { type: string }
        checkedAt: { type: string, format: date-time }

    FindingView:
      description: "Something that is wrong with the member, its cluster or its host."
      type: object
      required: [id, diagnosis, reasons, next, avoid, recovery]
      properties:
        id: { type: string, description: "Names the failure, the same in every version of the agent: rolled-back, wiped, removed …" }
        diagnosis: { type: string, description: What is wrong. }
        evidence: { type: string, description: "The line of etcd's log that shows it, shortened; absent if it was found elsewhere." }
        reasons:
          type: array
          description: Why that is believed.
          items: { type: string }
        next:
          type: array
          description: What to do next.
          items: { type: string }
        avoid: { type: string, description: What not to do. }
        recovery: { $ref: "#/components/schemas/RecoveryAdvice" }

    RecoveryAdvice:
      description: >-
        Whether replacing the member helps. `mends`: it fixes this. `does-not-help`: it does not, because the cause is
        elsewhere. `human`: an operator has to decide.
      type: string
      enum: [mends, does-not-help, human]

    RuledOutView:
      description: "A failure that etcd's log mentions, but that does not apply, or no longer."
      type: object
      required: [id, line, reason]
      properties:
        id: { type: string }
        line: { type: string, description: "The line of etcd's log, shortened." }
        reason: { type: string, description: Why it does not apply. }

    LockView:
      type: object
      required: [queue]
      properties:
        holder: { $ref: "#/components/schemas/HolderView", description: Absent when the lock is free. }
        queue:
          type: array
          description: "Those who are waiting, in order."
          items: { $ref: "#/components/schemas/HolderView" }
        disruption: { $ref: "#/components/schemas/DisruptionView" }

    HolderView:
      description: Who holds the restart lock, or waits for it.
      type: object
      required: [key, createRevision, description]
      properties:
        key: { type: string, description: Its key in etcd. }
        lease: { type: string, description: "The lease of the key; absent if it has none." }
        createRevision: { type: integer, format: int64, description: "Its place in the queue: smaller is earlier." }
        memberId: { type: string, description: Absent when the key was not made by an agent. }
        memberName: { type: string }
        host: { type: string }
        operation: { type: string }
        reason: { type: string }
        requestedBy: { type: string }
        since: { type: string, format: date-time }
        description: { type: string, description: "One line; for a key that is not an agent's, its value as it is." }

    DisruptionView:
      description: The record of the one member that is down on purpose.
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

    AgentsView:
      type: object
      required: [agents]
      properties:
        agents:
          type: array
          items: { $ref: "#/components/schemas/AgentView" }

    AgentView:
      description: One agent that is alive, as it registered itself in etcd.
      type: object
      required: [memberId, memberName, host, agentVersion, since]
      properties:
        memberId: { type: string }
        memberName: { type: string }
        host: { type: string }
        agentVersion: { type: string }
        since: { type: string, format: date-time }

    OperationRequest:
      type: object
      required: [kind]
      additionalProperties: false
      properties:
        kind: { $ref: "#/components/schemas/OperationKind" }
        reason: { type: string, maxLength: 500, description: "Why, in one line; shown to everybody who checks meanwhile." }
        between:
          type: string
          pattern: "^[a-z0-9][a-z0-9._-]*$"
          description: |
            Name of a step to run while etcd is down. The step reboot reboots the host, if root has allowed that there;
            the operation succeeds when the host and its member are back. With reboot-if-required, nothing is done on a
            host that needs no reboot.
        settleSeconds: { type: number, format: double, minimum: 0, maximum: 3600, description: "How long the start gates must hold; 2 when absent." }
        dryRun: { type: boolean, default: false, description: Only check the gates. }
        allowOutage: { type: boolean, default: false, description: Accept that a cluster of one or two members is down meanwhile. }
        overrides:
          type: array
          description: Names of soft gates to override; a reason is required.
          items: { type: string, examples: [no-alarm, no-learner-joining, caught-up, settled] }
        keepRevisions: { type: integer, format: int64, minimum: 0, description: "For clear-alarm: how many revisions before the newest to keep; 0 when absent." }
        cluster: { type: string, maxLength: 500, description: "For rebuild, which is refused without it: the name of the cluster, as the gate confirmed of a dry run gives it. That is ETCD_INITIAL_CLUSTER_TOKEN, or the cluster ID if the token is the default." }
        backup: { type: string, maxLength: 500, description: "For rebuild: name or path of the backup to use on this node; absent for the member's own data." }

    BackupRequest:
      type: object
      additionalProperties: false
      properties:
        verify: { type: boolean, default: false, description: "Verify the backups that are there, instead of making one." }

    BackupsView:
      type: object
      required: [directory, backups]
      properties:
        directory: { type: string, description: Where the backups of this node are. }
        intervalSeconds: { type: integer, format: int64, description: "How often the cluster makes one; absent if it does so only when asked." }
        newest:
          $ref: "#/components/schemas/NewestBackup"
          description: Absent while none is known.
        backups:
          type: array
          description: Newest first.
          items: { $ref: "#/components/schemas/BackupView" }
        task:
          $ref: "#/components/schemas/BackupTask"
          description: "What was requested last, since the agent started."
        trouble: { type: string, description: "What keeps this node from making backups, or from copying them to another place; absent if nothing does." }

    NewestBackup:
      description: "The newest good backup of the cluster, which may be on another host."
      type: object
      required: [memberId, memberName, host, file, ageSeconds]
      properties:
        memberId: { type: string }
        memberName: { type: string }
        host: { type: string }
        file: { type: string }
        ageSeconds: { type: integer, format: int64, description: Time since it was begun. }

    BackupView:
      description: A backup on this node.
      type: object
      required: [file, begunAt, revision, bytes, damaged]
      properties:
        file: { type: string }
        begunAt: { type: string, format: date-time }
        revision: { type: integer, format: int64, description: The newest revision in it. }
        bytes: { type: integer, format: int64 }
        damaged: { type: boolean, description: "Whether it was found to be damaged after it had been made." }

    BackupTask:
      type: object
      required: [id, state, message]
      properties:
        id: { type: string }
        state:
          $ref: "#/components/schemas/OperationState"
          description: "running, succeeded or failed."
        message: { type: string }

    AlarmsView:
      type: object
      required: [alarms]
      properties:
        alarms:
          type: array
          items: { $ref: "#/components/schemas/AlarmView" }

    AlarmView:
      description: One active alarm in the cluster.
      type: object
      required: [memberId, memberName, alarm, meaning, next]
      properties:
        memberId: { type: string, description: "The member that etcd names for the alarm." }
        memberName: { type: string, description: "Empty when no member has that id." }
        alarm: { type: string, description: "NOSPACE, CORRUPT, or the number of one that the agent does not know." }
        meaning: { type: string }
        next: { type: string, description: What to do next. }

    AcceptRollbackRequest:
      type: object
      required: [reason]
      additionalProperties: false
      properties:
        reason: { type: string, maxLength: 500, description: "Why, in one line, for the audit." }
        force: { type: boolean, default: false, description: "Confirm that unreachable members of the previous cluster are down, and that data which cannot be compared is the same." }

    AcceptedRollback:
      type: object
      required: [clusterId, revision, excluded]
      properties:
        clusterId: { type: string }
        revision: { type: integer, format: int64, description: "The revision at which the members' data was compared." }
        excluded:
          type: array
          description: The names of the members that did not respond. Their data is not accepted.
          items: { type: string }
        abortedRollout: { type: string, description: The ID of the rollout that was running or paused. }

    UnlockRequest:
      type: object
      required: [operation, reason]
      additionalProperties: false
      properties:
        operation: { type: string, description: The operation that the disruption record names. }
        reason: { type: string, maxLength: 500, description: "Why, in one line, for the audit." }
        force: { type: boolean, default: false, description: Confirm that nothing is running on the recorded member's node any more. }

    OperationView:
      description: One operation on this node.
      type: object
      required: [id, kind, memberId, memberName, state, phase, message, requestedBy, reason, startedAt, gates]
      properties:
        id: { type: string }
        kind: { $ref: "#/components/schemas/OperationKind" }
        memberId: { type: string }
        memberName: { type: string }
        state: { $ref: "#/components/schemas/OperationState" }
        phase: { $ref: "#/components/schemas/Phase", description: "Where it is, or where it ended." }
        message: { type: string, description: One line for an operator. }
        requestedBy: { type: string, description: "Who asked, as the agent saw them." }
        reason: { type: string }
        startedAt: { type: string, format: date-time }
        endedAt: { type: string, format: date-time }
        space: { $ref: "#/components/schemas/BackendSpace", description: "For a defragmentation that succeeded." }
        gates:
          type: array
          description: "The gates that refused, are waited for, or were overridden; all gates for a dry run."
          items: { $ref: "#/components/schemas/GateView" }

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
      required: [sequence, time, elapsedMillis, operation]
      properties:
        sequence: { type: integer, format: int64, description: Counts from 1 within the operation. }
        time: { type: string, format: date-time }
        elapsedMillis: { type: integer, format: int64, description: Milliseconds since the operation started. }
        operation: { $ref: "#/components/schemas/OperationView" }

    RolloutRequest:
      type: object
      additionalProperties: false
      properties:
        kind: { $ref: "#/components/schemas/RolloutKind", description: "What is done to each member; a restart when absent." }
        reason: { type: string, maxLength: 500, description: "Why, in one line; shown to everybody who checks meanwhile." }
        between:
          type: string
          pattern: "^[a-z0-9][a-z0-9._-]*$"
          description: |
            Name of a step to run on each node while its etcd is down; for restarts only. As for an operation, reboot and
            reboot-if-required reboot the host.
        settleSeconds: { type: number, format: double, minimum: 0, maximum: 3600, description: "How long the start gates must hold on each; 2 when absent." }
        members:
          type: array
          description: Names or hexadecimal IDs of the members; all voters when absent.
          items: { type: string }
        ifVersionOlderThan:
          type: string
          pattern: "^v?[0-9]+([.][0-9]+){0,2}$"
          description: "Skip members that report this version of etcd or a newer one; for example 3.5.0."
        failureBudget: { type: integer, format: int32, minimum: 0, maximum: 100, default: 0, description: "How many members may fail without a pause." }
        dryRun: { type: boolean, default: false, description: "Plan it and check every gate; nothing is written." }
        window:
          type: string
          description: |
            No member is stopped outside of this time, for example Sat 02:00-05:00 or Mon..Fri 22:00-02:00 Europe/Berlin:
            weekdays and time zone as in systemd.time(7), every day and the time zone of the node's host when absent. A
            member that was stopped before the end is finished.

    RolloutChangeRequest:
      description: "Pauses, resumes or aborts the current rollout."
      type: object
      additionalProperties: false
      properties:
        rollout: { type: string, description: "The ID of the rollout; refused if another one is current." }
        reason: { type: string, maxLength: 500, description: "Why, in one line; shown to everybody who checks later." }
        pausedSince: { type: string, description: "The `since` of the pause that is meant; refused if the rollout was paused again." }

    RolloutPause:
      description: "Who paused a rollout, why and when."
      type: object
      required: [by, reason, since]
      properties:
        by: { type: string, description: "Who asked, or the agent that met a failure." }
        reason: { type: string }
        since: { type: string, format: date-time }

    RolloutsView:
      type: object
      required: [rollouts]
      properties:
        rollouts:
          type: array
          description: "The last ten, newest first."
          items: { $ref: "#/components/schemas/RolloutView" }

    RolloutView:
      type: object
      required: [id, kind, state, message, reason, requestedBy, createdAt, settleMillis, failureBudget, notes, gates, members, revision]
      properties:
        id: { type: string }
        kind: { $ref: "#/components/schemas/RolloutKind" }
        state: { $ref: "#/components/schemas/RolloutState" }
        message: { type: string }
        reason: { type: string }
        requestedBy: { type: string }
        createdAt: { type: string, format: date-time }
        endedAt: { type: string, format: date-time }
        between: { type: string, description: The step that is run on each node while its etcd is down. }
        settleMillis: { type: integer, format: int64, description: How long the start gates must hold for each member. }
        failureBudget: { type: integer, format: int32, description: How many members may fail without a pause. }
        ifVersionOlderThan: { type: string, description: Members of this version of etcd or a newer one are skipped. }
        window: { type: string, description: Its maintenance window. }
        pause: { $ref: "#/components/schemas/RolloutPause", description: "While it is paused." }
        notes:
          type: array
          description: "The maintenance window, and changes since the start: members that joined, or were removed."
          items: { type: string }
        gates:
          type: array
          description: "For a plan: every gate, as it is now."
          items: { $ref: "#/components/schemas/GateView" }
        members:
          type: array
          description: "In the order in which they are planned now."
          items: { $ref: "#/components/schemas/RolloutMemberView" }
        revision: { type: integer, format: int64, description: "The etcd revision of the rollout's newest change, which numbers its states; 0 for a plan." }

    BackendSpace:
      description: "The size of a member's backend file, in bytes, before and after it was defragmented."
      type: object
      required: [bytesBefore, bytesAfter]
      properties:
        bytesBefore: { type: integer, format: int64 }
        bytesAfter: { type: integer, format: int64 }

    RolloutMemberView:
      description: One member in a rollout.
      type: object
      required: [id, name, state, message, gates, log]
      properties:
        id: { type: string }
        name: { type: string }
        state: { $ref: "#/components/schemas/RolloutMemberState" }
        phase: { $ref: "#/components/schemas/Phase" }
        message: { type: string, description: "What is happening, how it ended, or, in a plan, why it has this position." }
        startedAt: { type: string, format: date-time }
        endedAt: { type: string, format: date-time }
        gates:
          type: array
          description: "Those that it is waiting for, or that refused it."
          items: { $ref: "#/components/schemas/GateView" }
        log:
          type: array
          description: "For a member that failed: the newest lines of etcd's log, oldest first."
          items: { type: string }
        space: { $ref: "#/components/schemas/BackendSpace", description: For a member that was defragmented. }

    InspectLine:
      description: One line of an answer about the data in etcd, with exactly one of these fields.
      type: object
      properties:
        head: { $ref: "#/components/schemas/InspectHead" }
        key: { $ref: "#/components/schemas/KeyView" }
        table: { $ref: "#/components/schemas/TableView" }
        lease: { $ref: "#/components/schemas/LeaseView" }
        event: { $ref: "#/components/schemas/EventView" }
        end: { $ref: "#/components/schemas/InspectEnd" }
        problem: { $ref: "#/components/schemas/Problem" }

    InspectHead:
      description: The source of an answer.
      type: object
      required: [clusterId, memberId, revision, stale]
      properties:
        clusterId: { type: string }
        memberId: { type: string, description: Who answered. }
        revision: { type: integer, format: int64, description: "The revision at which everything was read; for a watch, the revision after which changes are sent; 0 for leases." }
        stale: { type: boolean, description: "Whether the data is what this member has applied, which may be old." }

    InspectEnd:
      description: The end of a complete answer.
      type: object
      required: [count]
      properties:
        count: { type: integer, format: int64, description: "How many keys, tables, leases or events there were." }

    KeyView:
      description: A key at one revision.
      type: object
      required: [name, createRevision, modRevision, version]
      properties:
        name: { type: string, contentEncoding: base64 }
        createRevision: { type: integer, format: int64 }
        modRevision: { type: integer, format: int64 }
        version: { type: integer, format: int64, description: Number of writes since it was created. }
        lease: { type: string, description: Absent for none. }
        size: { type: integer, format: int64, description: "Size of the value; absent if it was not requested, or the value is longer than the agent accepts." }
        value: { type: string, contentEncoding: base64, description: "Its first bytes, as many as were requested." }

    TableView:
      description: The keys under one prefix.
      type: object
      required: [prefix, depth, keys, bytes, newestRevision]
      properties:
        prefix: { type: string, contentEncoding: base64 }
        depth: { type: integer, format: int32, description: 0 for the requested prefix. }
        keys: { type: integer, format: int64 }
        bytes: { type: integer, format: int64, description: Size of keys and values together. }
        newestRevision: { type: integer, format: int64, description: "0 if it is not known, for combined tables." }
        folded: { type: integer, format: int64, description: "For combined smaller tables within the prefix: their number." }

    LeaseView:
      description: A lease.
      type: object
      required: [id]
      properties:
        id: { type: string }
        grantedSeconds: { type: integer, format: int64 }
        remainingSeconds: { type: integer, format: int64 }
        keys: { type: array, items: { type: string } }
        trouble: { type: string, description: Why something is absent. }

    EventKind:
      description: How a key has changed.
      type: string
      enum: [put, delete]

    EventView:
      description: A change of a key.
      type: object
      required: [kind, key]
      properties:
        kind: { $ref: "#/components/schemas/EventKind" }
        key: { $ref: "#/components/schemas/KeyView" }

    UsersView:
      description: The users that etcd knows.
      type: object
      required: [users]
      properties:
        users: { type: array, items: { $ref: "#/components/schemas/UserView" } }

    UserView:
      description: A user of etcd.
      type: object
      required: [name, roles]
      properties:
        name: { type: string }
        roles: { type: array, items: { type: string } }

    RolesView:
      description: The roles that etcd knows.
      type: object
      required: [roles]
      properties:
        roles: { type: array, items: { $ref: "#/components/schemas/RoleView" } }

    RoleView:
      description: A role of etcd.
      type: object
      required: [name, permissions]
      properties:
        name: { type: string }
        permissions: { type: array, items: { $ref: "#/components/schemas/PermissionView" } }

    PermissionView:
      description: What a role permits.
      type: object
      required: [access, from, end]
      properties:
        access: { type: string, description: "read, write or readwrite." }
        from: { type: string, contentEncoding: base64 }
        end: { type: string, contentEncoding: base64, description: "What comes after the last key: empty for the one key, a zero byte for no end." }

    SavedSnapshot:
      description: What etcd-agentctl prints about a snapshot that it saved.
      type: object
      required: [file, bytes, sha256]
      properties:
        file: { type: string }
        bytes: { type: integer, format: int64 }
        sha256: { type: string }
