#!/usr/bin/env python3
"""Checks that every reference in a document, a message or an alert leads somewhere.

usage: python3 packaging/tests/links.py DIRECTORY

DIRECTORY is an unpacked package. Run this in the top-level directory. Links to other sites are not followed.
"""
import gzip
import re
import sys
from pathlib import Path

CODE_BLOCK = re.compile(r"^```.*?^```", re.DOTALL | re.MULTILINE)
MARKDOWN_LINK = re.compile(r"\]\(([^():\s]+)\)")
INSTALLED_PATH = re.compile(r"/(usr/share/doc/etcd-agent/[\w./#-]*\w)")
CLASS_PATH = re.compile(r"`((?:[a-z]+/)+[A-Z][a-z]\w*)(?:[.](?!java)\w+)?`")
MANUAL_SECTION = re.compile(r"\b([A-Z]{2,}(?: [A-Z]+)*)\s+in\s+(?:`|\.Xr )?(etcd-agent(?:ctl)?)[( ]([18])")

# Joins the parts of a Java string that spans several lines.
CONCATENATION = re.compile(r'"\s*\+\s*"')

ROOT_PACKAGES = [Path(f"agent/{module}/src/main/java/io/etcdagent/{module}") for module in ("daemon", "ctl")]
SHIPPED_SOURCES = ["agent/*/src/main", "protocol/src/main", "systemd/src/main", "packaging/packages", "packaging/docs"]


def read(path):
    return path.read_text(encoding="utf-8", errors="replace")


def anchors(document):
    """Returns the anchors that Markdown renderers generate for the headings."""
    headings = re.findall(r"^#+ (.+)$", CODE_BLOCK.sub("", read(document)), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def resolves(link, directory, document=None):
    name, _, anchor = link.partition("#")
    target = directory / name if name else document
    return target.exists() and (not anchor or anchor in anchors(target))


def has_section(package, section, manual, number):
    with gzip.open(package / f"usr/share/man/man{number}/{manual}.{number}.gz", "rt") as page:
        return any(line.rstrip() in (f".Sh {section}", f".Ss {section}") for line in page)


def check_documents(documents):
    """Yields each Markdown link with its file, and whether it resolves."""
    for document in documents:
        for link in MARKDOWN_LINK.findall(CODE_BLOCK.sub("", read(document))):
            yield document, link, resolves(link, document.parent, document)


def check_classes(documents):
    """Does the same for the classes that are named with their package, such as `operation/SafeStop`."""
    for document in documents:
        for name in CLASS_PATH.findall(read(document)):
            yield document, name, any((root / f"{name}.java").exists() for root in ROOT_PACKAGES)


def check_messages(package):
    """Does the same for the installed files and the sections of manuals that anything in the package names."""
    for source in (path for pattern in SHIPPED_SOURCES for path in Path().glob(pattern + "/**/*") if path.is_file()):
        text = CONCATENATION.sub("", read(source))
        for link in INSTALLED_PATH.findall(text):
            yield source, "/" + link, resolves(link, package)
        for section, manual, number in MANUAL_SECTION.findall(text):
            yield source, f"{section} in {manual}({number})", has_section(package, section, manual, number)


def main(package):
    in_source = [path for path in Path().rglob("*.md") if "target" not in path.parts]
    groups = [
        list(check_documents(in_source)),
        list(check_documents(package.glob("usr/share/doc/etcd-agent/*.md"))),
        list(check_classes(in_source)),
        list(check_messages(package)),
    ]
    if not all(groups):
        sys.exit(f"Found nothing to check. Is {package} an unpacked package, and this the top-level directory?")
    results = [result for group in groups for result in group]
    broken = [f"{source}: broken link: {link}" for source, link, is_valid in results if not is_valid]
    print(*broken, f"{len(results)} links, {len(broken)} broken", sep="\n")
    return 1 if broken else 0


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    sys.exit(main(Path(sys.argv[1])))
