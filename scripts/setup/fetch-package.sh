#!/usr/bin/env bash
# Extracts a program from a Debian package to build/PACKAGE without installing it: fetch-package.sh PACKAGE PROGRAM. busybox conflicts with
# busybox-static, which crashes when it resolves names; prometheus would start a service, and depends on fonts; postgresql-15 would create a
# database and a user. Its libraries come with postgresql-client and bind9-dnsutils.
set -euo pipefail
cd "$(dirname "$0")/../.."
package="$1" program="$2"
[ ! -x "build/$package/$program" ] || exit 0
command -v apt-get >/dev/null || exit 0 # The machine's own will do.

work="$(mktemp -d "build/$package-XXXXXX")"
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq "$package" 2>apt.log || { apt-get update -qq && apt-get download -qq "$package" 2>apt.log; } ||
  { cat apt.log >&2; echo "setup: cannot download the package $package" >&2; exit 1; }
dpkg-deb --extract "$package"_*.deb "$package"
rm -rf "../$package"
mv "$package" ..
