#!/bin/bash
# The first process on Debian's own kernel: makes the machine usable, runs one command, and switches off.
#
# From the kernel's command line:
#   BED_MODULES  folder of the kernel's modules
#   BED_PROJECT  where the command runs
#   BED_SYSTEMD  if set, systemd takes over as process 1
# The share with the command is /run/share, as in init.sh.
set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8

mkdir -p /dev/shm /dev/pts "/lib/modules/$(uname -r)"
[ -e /dev/fd ] || ln -s /proc/self/fd /dev/fd
mount -t devpts devpts /dev/pts
for folder in /dev/shm /run /tmp/.bed; do
  mkdir -p "$folder"
  mount -t tmpfs -o mode=1777 tmpfs "$folder"
done
export TMPDIR=/tmp/.bed
mount --bind "$BED_MODULES/$(uname -r)" "/lib/modules/$(uname -r)"
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mkdir -p /run/lock /run/netns /run/share
mount -t 9p -o trans=virtio,version=9p2000.L,msize=512000 share /run/share

hostname bed
ip link set lo up
for module in veth bridge br_netfilter vxlan wireguard esp4 xfrm_user nf_tables nf_conntrack ip_vs tun; do
  modprobe "$module" || echo "bed: module $module cannot be loaded"
done
sysctl -qw net.bridge.bridge-nf-call-iptables=0 net.ipv4.ip_forward=1

cd "$BED_PROJECT" || exit 1
cat >/run/bed <<'RUN'
bash /run/share/run
echo $? >/run/share/status
sync
echo o >/proc/sysrq-trigger
sleep 60
RUN
[ -n "${BED_SYSTEMD:-}" ] || exec bash /run/bed

# Without dependencies, none of the services that are installed on this machine's files is started.
mkdir -p /run/systemd/system
cat >/run/systemd/system/bed.service <<UNIT
[Unit]
DefaultDependencies=no
[Service]
WorkingDirectory=$BED_PROJECT
Environment=PATH=$PATH HOME=$HOME LANG=$LANG TMPDIR=$TMPDIR
ExecStart=/bin/bash /run/bed
StandardOutput=file:/dev/console
TasksMax=infinity
OOMPolicy=continue
UNIT
exec /lib/systemd/systemd --unit=bed.service
