"""Checks that every value of kubectl's JSON of an object is at the same place in another JSON file."""

import json
import sys
from collections.abc import Iterator
from pathlib import Path


def differences(expected: object, actual: object, path: str) -> Iterator[str]:
    if isinstance(expected, dict) and isinstance(actual, dict):
        for name in sorted(expected.keys() | actual.keys()):
            if name not in expected:
                if not is_empty(actual[name]):
                    yield f"{path}.{name}: only stored, as {actual[name]!r}"
            elif f"{path}.{name}" != ".metadata.resourceVersion":
                yield from differences(expected[name], actual.get(name), f"{path}.{name}")
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for index, pair in enumerate(zip(expected, actual, strict=True)):
            yield from differences(*pair, f"{path}[{index}]")
    elif expected != actual or type(expected) is not type(actual):
        yield f"{path}: {actual!r} instead of {expected!r}"


def is_empty(value: object) -> bool:
    return all(map(is_empty, value.values())) if isinstance(value, dict) else not value


if __name__ == "__main__":
    found = list(differences(json.loads(Path(sys.argv[1]).read_bytes()), json.loads(Path(sys.argv[2]).read_bytes()), ""))
    print("\n".join(found))
    sys.exit(1 if found else 0)
