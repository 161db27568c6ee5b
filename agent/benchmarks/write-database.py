#!/usr/bin/env python3
"""usage: write-database.py FILE MIB [VALUE_BYTES]

Writes an etcd database for 'etcdctl snapshot restore --skip-hash-check'. By default, it has a key for every 4 KiB. This takes
seconds per GiB, whereas writing the keys to a cluster takes minutes. The file format is that of bbolt.
"""
import base64
import os
import struct
import sys

PAGE_BYTES = 4096
HEADER_BYTES = 16
ELEMENT_BYTES = 16
BRANCH, LEAF, META = 1, 2, 4
# What an entry takes besides its value.
ENTRY_BYTES = 70
# bbolt splits no leaf with fewer keys.
MIN_KEYS_PER_LEAF = 4
CHILDREN_PER_BRANCH = 100


def varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def entry(revision, value):
    """Returns a revision and the mvccpb.KeyValue that it created."""
    key = b"/large/%09d" % revision
    fields = [b"\x0a", varint(len(key)), key, b"\x10", varint(revision), b"\x18", varint(revision), b"\x20\x01"]
    return struct.pack(">QcQ", revision, b"_", 0), b"".join([*fields, b"\x2a", varint(len(value)), value])


def write_page(file, page_type, count, body):
    """Writes a page with its overflow pages, and returns its ID."""
    page_id = file.tell() // PAGE_BYTES
    overflow = (HEADER_BYTES + len(body) - 1) // PAGE_BYTES
    page = struct.pack("<QHHI", page_id, page_type, count, overflow) + body
    file.write(page.ljust((1 + overflow) * PAGE_BYTES, b"\0"))
    return page_id


def write_node(file, page_type, items, is_bucket=False):
    """Writes pairs of a key and a value or child page. Returns such a pair for the parent."""
    elements, data = b"", b""
    for key, value in items:
        position = len(items) * ELEMENT_BYTES - len(elements) + len(data)
        if page_type == LEAF:
            elements += struct.pack("<IIII", is_bucket, position, len(key), len(value))
            data += key + value
        else:
            elements += struct.pack("<IIQ", position, len(key), value)
            data += key
    return items[0][0], write_page(file, page_type, len(items), elements + data)


def write_meta(file, root, page_count, transaction):
    no_freelist = 2**64 - 1
    meta = struct.pack("<IIIIQQQQQ", 0xED0CDAED, 2, PAGE_BYTES, 0, root, 0, no_freelist, page_count, transaction)
    fnv = 0xCBF29CE484222325
    for byte in meta:
        fnv = (fnv ^ byte) * 0x100000001B3 % 2**64
    write_page(file, META, 0, meta + struct.pack("<Q", fnv))


def main(path, mib, value_bytes="4000"):
    value = base64.b64encode(os.urandom(int(value_bytes)))[: int(value_bytes)]
    keys = max(MIN_KEYS_PER_LEAF, (PAGE_BYTES - HEADER_BYTES) // (ENTRY_BYTES + len(value)))
    leaf_pages = -(-(HEADER_BYTES + keys * (ENTRY_BYTES + len(value))) // PAGE_BYTES)
    with open(path, "wb", buffering=1 << 20) as file:
        file.seek(2 * PAGE_BYTES)
        leaves = max(1, (int(mib) << 20) // (leaf_pages * PAGE_BYTES))
        nodes = [
            write_node(file, LEAF, [entry(2 + leaf * keys + index, value) for index in range(keys)])
            for leaf in range(leaves)
        ]
        while len(nodes) > 1:
            starts = range(0, len(nodes), CHILDREN_PER_BRANCH)
            nodes = [write_node(file, BRANCH, nodes[start : start + CHILDREN_PER_BRANCH]) for start in starts]
        buckets = [(b"key", nodes[0][1]), (b"meta", write_page(file, LEAF, 0, b""))]
        _, root = write_node(file, LEAF, [(name, struct.pack("<QQ", page, 0)) for name, page in buckets], is_bucket=True)
        file.seek(0)
        for transaction in range(2):
            write_meta(file, root, root + 1, transaction)


if __name__ == "__main__":
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    main(*sys.argv[1:])
