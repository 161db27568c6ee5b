"""Prints the CycloneDX SBOM of a package, based on the one that Maven has created for the module "packaging"."""

import argparse
import json
import sys
import uuid
from pathlib import Path
from urllib.parse import parse_qs, urlsplit


def jar_name(component):
    classifiers = parse_qs(urlsplit(component["purl"]).query).get("classifier", [])
    return "-".join([component["name"], component["version"], *classifiers]) + ".jar"


def runtime_component(name, version, purl):
    return {
        "type": "library",
        "bom-ref": purl,
        "name": name,
        "version": version,
        "licenses": [{"expression": "GPL-2.0-only WITH Classpath-exception-2.0"}],
        "purl": purl,
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bom", type=Path, help="the SBOM that Maven has created")
    parser.add_argument("jars", type=Path, help="the directory with the jars that the package is built from")
    parser.add_argument("package", help="the name of the package")
    parser.add_argument("--jdk", help="the version of the JDK that is compiled into the binary")
    parser.add_argument("--graalvm", help="the version of GraalVM that is compiled into the binary")
    args = parser.parse_args()

    bom = json.loads(args.bom.read_text(encoding="utf-8"))
    missing = {jar.name for jar in args.jars.glob("*.jar")} - {jar_name(c) for c in bom["components"]}
    if missing:
        sys.exit(f"{args.bom} does not list these jars: {', '.join(sorted(missing))}")

    # Maven's SBOM does not include the parts of the Java runtime that are compiled into the native binary.
    runtime = []
    if args.jdk:
        runtime.append(runtime_component("openjdk", args.jdk, f"pkg:generic/openjdk@{args.jdk}"))
    if args.graalvm:
        runtime.append(runtime_component("svm", args.graalvm, f"pkg:maven/org.graalvm.nativeimage/svm@{args.graalvm}"))
    bom["components"] += runtime

    module = bom["metadata"]["component"]
    purl = f"pkg:generic/{args.package}@{module['version']}"
    bom["metadata"]["component"] = {
        "type": "application",
        "bom-ref": purl,
        "name": args.package,
        "version": module["version"],
        "licenses": module["licenses"],
        "purl": purl,
    }
    dependencies = next(entry for entry in bom["dependencies"] if entry["ref"] == module["bom-ref"])
    dependencies["ref"] = purl
    dependencies["dependsOn"] += [component["bom-ref"] for component in runtime]

    # The serial number is derived from the content, so that the file is reproducible.
    bom["serialNumber"] = uuid.uuid5(uuid.NAMESPACE_URL, json.dumps(bom, sort_keys=True)).urn
    print(json.dumps(bom, indent=2))


if __name__ == "__main__":
    main()
