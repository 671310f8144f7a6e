#!/usr/bin/env bash
# Creates the disk of a plain Debian with its own kernel and systemd, as after an installation. The result is kept, since this takes some minutes.
#
#   make-image.sh RELEASE FOLDER      gives FOLDER/disk, vmlinuz, initrd, and the key that opens it by ssh
#
# The packages that tswarm and the tests need are in apt's cache, because the machine that boots from the disk reaches no archive.
set -euo pipefail
release=$1
folder=$2
project="$(cd "$(dirname "$0")/../.." && pwd)"

# The packages that Debian's installer selects by default.
standard=systemd-sysv,dbus,udev,iproute2,openssh-server,linux-image-amd64,initramfs-tools,ca-certificates,kmod,less,procps,python3,nftables,apparmor
# apt installs what tswarm recommends too, and what those packages recommend.
with_tswarm=($(sed -nE 's/^(Depends|Recommends): //p' "$project/packaging/debian/control.txt" | tr ',' '\n' | sed 's/|.*//; s/(.*//'))
for_tests=(curl iptables network-manager firewalld)

stamp="$(cat "$0" "$project/packaging/debian/control.txt" | sha256sum)"
if [ "$(cat "$folder/stamp" 2>/dev/null)" = "$stamp" ]; then exit 0; fi
rm -rf "$folder"
mkdir -p "$folder"
tree="$folder/tree"
trap 'rm -rf "$tree"' EXIT

mirror="$(awk '/^URIs:/ { print $2; exit } $1 == "deb" { print $2; exit }' /etc/apt/sources.list.d/*.sources /etc/apt/sources.list 2>/dev/null || true)"
mmdebstrap --quiet --variant=minbase "--include=$standard" "$release" "$tree" "${mirror:-http://deb.debian.org/debian}"

ssh-keygen -q -t ed25519 -N '' -C tests -f "$folder/key"
install -D -m 600 "$folder/key.pub" "$tree/root/.ssh/authorized_keys"
cp /etc/resolv.conf "$tree/etc/resolv.conf"
chroot "$tree" apt-get update -qq
chroot "$tree" apt-get clean
chroot "$tree" apt-get install -y -qq --download-only "${with_tswarm[@]}"
chroot "$tree" apt-get install -y -qq --download-only --no-install-recommends "${for_tests[@]}"
echo '/dev/vda / ext4 errors=remount-ro 0 1' >"$tree/etc/fstab"
: >"$tree/etc/machine-id"
: >"$tree/etc/resolv.conf"
chroot "$tree" systemctl --quiet enable systemd-networkd.service

cp "$tree"/boot/vmlinuz-* "$folder/vmlinuz"
cp "$tree"/boot/initrd.img-* "$folder/initrd"
truncate -s 4G "$folder/disk"
mkfs.ext4 -q -F -d "$tree" "$folder/disk"
echo "$stamp" >"$folder/stamp"
