# shellcheck shell=bash
# Statistics helpers for the benchmarks.

median() { sort -n | awk '{ v[NR] = $1 } END { print NR % 2 ? v[(NR + 1) / 2] : (v[NR / 2] + v[NR / 2 + 1]) / 2 }'; }

# compare_to_target VALUE TARGET: prints whether the value is at most the target.
compare_to_target() {
    awk -v value="$1" -v target="$2" 'BEGIN {
        if (value <= target) printf "target %s: met", target
        else printf "target %s: missed by %.4g", target, value - target }'
}

# print_ratio LABEL VALUE BASELINE TARGET
print_ratio() {
    local ratio
    ratio=$(awk -v value="$2" -v baseline="$3" 'BEGIN { printf "%.2f", value / (baseline > 0 ? baseline : 1) }')
    printf '%-60s %6s   %s\n' "$1" "$ratio" "$(compare_to_target "$ratio" "$4")"
}
