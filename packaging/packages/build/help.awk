# Converts the help output of etcd-agentctl to mdoc for its man page, omitting parts that the page already covers.

# Sections of the help output are separated by empty lines.
BEGIN { RS = ""; FS = OFS = "\n" }

/^Usage: [^ ]* \[OPTIONS\] COMMAND/ || /^For global options/ || /^Commands / { next }

# The usage line, summary and description.
/^Usage: / {
    sub(/^Usage: [^ ]* /, ".Ss ")
    sub(/ \[OPTIONS\]/, "")
    $2 = $2 "."
    print
    next
}

# Examples are copied verbatim.
/^Examples:/ { examples = 1; $1 = ".Bd -literal"; print; next }
examples { print ".Pp\n" $0; next }
END { if (examples) print ".Ed" }

# Option or command lists with unindented headings. A deeply indented line continues a description.
{
    in_list = 0
    for (i = 1; i <= NF && $i !~ /^Exit: /; i++) {
        heading = $i !~ /^ /
        if (heading && in_list) print ".El"
        if (heading || i == 1) print ".Pp"
        if (!heading && !in_list) print ".Bl -tag -width 20n -compact"
        in_list = !heading
        if (!heading && match($i, /[^ ]/) <= 7) {
            sub(/^ +/, ".It Ic ", $i)
            sub(/  +/, "\n", $i)
        }
        sub(/^ +/, "", $i)
        if ($i != "Options:") print $i
    }
    if (in_list) print ".El"
}
