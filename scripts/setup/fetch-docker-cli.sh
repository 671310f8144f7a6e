#!/usr/bin/env bash
# Downloads Debian 13's docker client to build/docker-cli without installing it. The tests deploy stacks with it, and
# that of Debian 12 is from 2022. Nothing is downloaded when the machine has version 26 or later.
set -euo pipefail
cd "$(dirname "$0")/../.."
client=build/docker-cli/usr/bin/docker
[ ! -x "$client" ] || exit 0
major="$(docker --version 2>/dev/null | sed -nE 's/^Docker version ([0-9]+)\..*/\1/p')"
[ "${major:-0}" -lt 26 ] || exit 0

work="$(mktemp -d "$PWD/build/docker-cli-XXXXXX")"
trap 'rm -rf "$work"' EXIT
bash scripts/setup/download-from-release.sh trixie "$work" docker-cli
cd "$work"
dpkg-deb --extract docker-cli_*.deb docker-cli
rm -rf ../docker-cli
mv docker-cli ..
