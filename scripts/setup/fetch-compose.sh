#!/usr/bin/env bash
# Extracts Debian 13's "docker compose" to build/compose. Debian 12 has only version 1, which is no plug-in of docker.
set -euo pipefail
cd "$(dirname "$0")/../.."
[ ! -x build/compose/docker-compose ] || exit 0

work="$(mktemp -d "$PWD/build/compose-XXXXXX")"
trap 'rm -rf "$work"' EXIT
bash scripts/setup/download-from-release.sh trixie "$work" docker-compose
dpkg-deb --extract "$work"/docker-compose_*.deb "$work/files"
mkdir -p build/compose
mv "$work/files/usr/libexec/docker/cli-plugins/docker-compose" build/compose
