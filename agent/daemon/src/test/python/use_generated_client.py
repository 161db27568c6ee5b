"""Uses a client that was generated from the OpenAPI document. GeneratedClientIT runs this script.

usage: use_generated_client.py DIRECTORY SOCKET

DIRECTORY contains the generated package agent_client. The key /app/config must have the value "blue".
"""

import base64
import json
import sys
import time

import httpx

directory, socket = sys.argv[1:]
sys.path.insert(0, directory)

from agent_client import Client
from agent_client.api.default import health, key, operation, start_operation, start_rollout
from agent_client.models import OperationRequest, Problem, RolloutRequest
from agent_client.types import UNSET

NEW_VALUE = "added-later"
ENUM_FIELDS = {"condition", "kind", "phase", "scope", "state", "verdict"}
POLL_INTERVAL_SECONDS = 0.1


class NewerAgentTransport(httpx.HTTPTransport):
    """Imitates a later release, in which every object has a new field and every enum has a new value."""

    def handle_request(self, request):
        response = super().handle_request(request)
        body = json.loads(response.read(), object_hook=self.extend)
        return httpx.Response(response.status_code, json=body)

    @staticmethod
    def extend(fields):
        return {"addedLater": True} | {name: NEW_VALUE if name in ENUM_FIELDS else fields[name] for name in fields}


def connect(transport_type):
    return Client("http://localhost", timeout=httpx.Timeout(30), httpx_args={"transport": transport_type(uds=socket)})


def read_key(client):
    response = key.sync("/app/config", client=client)
    assert base64.b64decode(response.key.value) == b"blue", response
    response = key.sync("/app/missing", client=client)
    assert response.key is UNSET and response.header.revision > 0, response


def run_operation(client, dry_run):
    """Starts an operation and polls it until it has succeeded. The caller limits the time that this may take."""
    request = OperationRequest(kind="defragment", allow_outage=True, settle_seconds=0, dry_run=dry_run)
    response = start_operation.sync_detailed(client=client, body=request, idempotency_key="ticket-1")
    assert response.status_code == 202, response
    view = response.parsed
    assert response.headers.get("Location") == (None if dry_run else "/v1/operations/" + view.id), response
    while view.state == "running":
        time.sleep(POLL_INTERVAL_SECONDS)
        view = operation.sync(view.id, client=client)
    assert view.state == "succeeded", view
    return view.id


client = connect(httpx.HTTPTransport)
read_key(client)

dry_run_id = run_operation(client, dry_run=True)
operation_id = run_operation(client, dry_run=False)
assert operation_id != dry_run_id
assert run_operation(client, dry_run=False) == operation_id

problem = operation.sync("unknown", client=client)
assert isinstance(problem, Problem) and problem.status == 404, problem

client = connect(NewerAgentTransport)
view = operation.sync(operation_id, client=client)
assert (view.kind, view.state, view.phase) == (NEW_VALUE,) * 3, view
report = health.sync(client=client)
assert (report.verdict, report.members[0].verdict, report.checks[0].state) == (NEW_VALUE,) * 3, report
plan = start_rollout.sync(client=client, body=RolloutRequest(dry_run=True))
assert (plan.kind, plan.state, plan.members[0].state) == (NEW_VALUE,) * 3, plan
