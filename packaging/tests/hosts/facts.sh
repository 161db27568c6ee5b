# shellcheck shell=bash
# Host scenarios for the table of facts against procedures: each fact refuses the procedures that it would make fail, and
# the printed way out works. Sourced after disturbances.sh, whose fixtures apply. Needs three hosts.
