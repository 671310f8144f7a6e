#!/bin/sh
# A package that was removed comes back, and knows its old version as an upgrade does: here alone dpkg tells the two apart.
set -e

# @CHECK_LEVEL@

case "$1" in install | upgrade) check_level @VERSION@ ;; esac
[ "$1" = install ] || exit 0
mkdir -p /run/tswarm
touch /run/tswarm/fresh
