#!/bin/busybox sh
# The first process inside User-Mode Linux: makes the machine usable, runs one command, and switches off. To start a program takes a quarter of a
# second there, which this shell does not do for what BusyBox has.
#
# From the kernel's command line:
#   BED_SHARE    folder of the host, the only one that can be written: holds `run` (the command, a shell script) and takes
#                `status` (its exit status) and whatever it writes
#   BED_PROJECT  where the command runs
# The root is the host's, read-only. What is written elsewhere goes to memory.
set -u
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LANG=C.UTF-8

# By its path: the shell finds its own commands in /proc/self/exe, which is that of the host's process until then.
/bin/mount -t proc proc /proc
mount -t sysfs sysfs /sys
# A program would be started for each link that comes or goes.
echo >/sys/kernel/uevent_helper
mountpoint -q /dev || mount -t devtmpfs devtmpfs /dev
mkdir -p /dev/shm /dev/pts
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
ln -s fd/2 /dev/stderr
mount -t tmpfs tmpfs /dev/shm
mount -t devpts devpts /dev/pts
for folder in /run /tmp /var/tmp /var/lib; do mount -t tmpfs -o mode=1777 tmpfs $folder; done
mkdir -p /run/lock /run/netns /run/share

# hostfs mounts a folder of the host: the share, and also the project if one of the tmpfs mounts above hides it.
mount -t hostfs -o "$BED_SHARE" hostfs /run/share
if [ ! -d "$BED_PROJECT" ]; then
  mkdir -p "$BED_PROJECT"
  mount -t hostfs -o ro,"$BED_PROJECT" hostfs "$BED_PROJECT"
fi
if [ -d "$BED_PROJECT/node_modules/.cache" ]; then mount -t tmpfs tmpfs "$BED_PROJECT/node_modules/.cache"; fi

for modules in /usr/lib/uml/modules/*; do :; done
mount -t tmpfs tmpfs /lib/modules || echo "bed: /lib/modules does not exist on the host: run scripts/setup.sh test"
mkdir "/lib/modules/$(uname -r)"
mount --bind "$modules" "/lib/modules/$(uname -r)"

# cgroup version 1 with one mount per controller, as on older hosts. The pids controller is left to version 2, for the tests of that version.
mount -t tmpfs -o mode=755 tmpfs /sys/fs/cgroup
while read -r controller _ _ enabled; do
  case $controller in '#'* | pids) continue ;; esac
  if [ "$enabled" = 1 ]; then
    mkdir "/sys/fs/cgroup/$controller"
    mount -t cgroup -o "$controller" cgroup "/sys/fs/cgroup/$controller"
  fi
done </proc/cgroups
mkdir /sys/fs/cgroup/unified
mount -t cgroup2 cgroup2 /sys/fs/cgroup/unified

# This kernel supports only the legacy iptables, so `iptables` refers to them, as on a host without the nft flavour.
mkdir /run/bin
for name in iptables iptables-save iptables-restore ip6tables ip6tables-save ip6tables-restore; do
  ln -s "$(command -v xtables-legacy-multi)" "/run/bin/$name"
done
export PATH="/run/bin:$PATH"

hostname bed
ip link set lo up
# BusyBox's own knows no dependencies that are built in.
/sbin/modprobe --all veth bridge br_netfilter vxlan tun ip_vs ip_vs_rr ip_vs_wrr ip_vs_mh ip_vs_lc ip_vs_wlc nf_conntrack nf_conntrack_netlink \
  xt_set ip_set_hash_ip ip_set_hash_netport \
  iptable_mangle iptable_nat iptable_filter xt_mark xt_connmark xt_conntrack xt_multiport xt_addrtype xt_comment xt_MASQUERADE xt_NETMAP \
  xt_TCPMSS ipt_REJECT ip6table_mangle ip6table_filter ip6t_REJECT esp4 xfrm_user sctp || echo "bed: a module cannot be loaded"
sysctl -qw net.bridge.bridge-nf-call-iptables=0 net.ipv4.ip_forward=1

cd "$BED_PROJECT" || exit 1
bash /run/share/run
echo $? >/run/share/status
poweroff -f
