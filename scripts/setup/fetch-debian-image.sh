#!/usr/bin/env bash
# Makes build/debian/NAME.tar, the stand-in for the image debian:12 below the Dockerfile of a folder, since tests reach no registry. It has the
# packages that the Dockerfile installs and no source of others, so the Dockerfile is built as it is, without a network.
#
# usage: fetch-debian-image.sh FOLDER
set -euo pipefail
cd "$(dirname "$0")/../.."
image="build/debian/$(basename "$1")"
packages="$(sed -nE 's/.* --no-install-recommends ([^\\]*) \\$/\1/p' "$1/Dockerfile")"
[ ! -e "$image.tar" ] || [ "$(cat "$image.packages")" != "$packages" ] || exit 0

echo "setup: making an image of Debian 12 with $packages"
mkdir -p build/debian
work="$(mktemp -d "$PWD/build/debian-XXXXXX")"
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
mirror="$(awk '/^URIs:/ { print $2; exit } $1 == "deb" { print $2; exit }' /etc/apt/sources.list.d/debian.sources /etc/apt/sources.list 2>/dev/null || true)"
# Every test sends the image to three nodes, so it lacks what is large and not used: manuals, translations, and PostgreSQL's compiler of queries.
printf 'path-exclude=%s\n' '/usr/share/doc/*' '/usr/share/man/*/*' '/usr/share/locale/*' '/usr/share/i18n/locales/*' '/usr/lib/*/libLLVM*' \
  '/usr/lib/*/libz3*' '/usr/lib/postgresql/*/lib/llvmjit*' '/usr/lib/postgresql/*/lib/bitcode/*' >"$work/dpkg.cfg"
# In namespaces of its own, nothing that a package starts or mounts outlives it. The hooks get the image's root as $1.
# shellcheck disable=SC2016
unshare --mount --pid --fork --mount-proc mmdebstrap --variant=apt "--include=$packages" "--dpkgopt=$work/dpkg.cfg" --dpkgopt=force-unsafe-io \
  --setup-hook='mkdir -p "$1/etc/postgresql-common/createcluster.d" && echo create_main_cluster=false >"$1/etc/postgresql-common/createcluster.d/none.conf"' \
  --customize-hook='rm -rf "$1/etc/apt/sources.list" "$1"/var/lib/mysql/*' \
  bookworm "$work/image.tar" "deb ${mirror:-http://deb.debian.org/debian} bookworm main" >"$work/log" 2>&1 ||
  { tail -n 20 "$work/log" >&2; echo "setup: cannot make the image for $1" >&2; exit 1; }
echo "$packages" >"$image.packages"
mv "$work/image.tar" "$image.tar"
