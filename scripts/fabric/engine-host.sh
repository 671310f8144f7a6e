#!/usr/bin/env bash
# Provides what the daemons of a real host share: a mount namespace and a hostname, which outlive each daemon. A line on standard input kills all
# processes of the host. When standard input is closed, the host's folder is removed too.
#
# usage, in the host's network namespace and new mount and UTS namespaces: engine-host.sh FOLDER NAME CONTROL_GROUP
set -eu
folder=$1 name=$2 group=$3
shims=/run/containerd # where containerd's shims put their sockets, whatever the engine's folders are
plugins=/run/docker   # where dockerd makes a folder for plugins, likewise

hostname "$name"
mkdir -p "$folder"/{etc,plugins,shims,sys}

# Mounts do not propagate to the machine, except for the names of network namespaces in /run/netns, which stay shared.
awk '/ shared:/ && $5 !~ /^\/run\/netns(\/|$)/ { print $5 }' /proc/self/mountinfo | xargs --no-run-if-empty --max-args=1 mount --make-slave

# /sys shows the links of the network namespace in which it was mounted, so it is mounted again. The mounts for cgroups and security modules below it
# have to be restored.
mount --rbind /sys "$folder/sys"
mount -t sysfs sysfs /sys
for part in fs/cgroup kernel/security; do
  [ ! -d "/sys/$part" ] || mount --rbind "$folder/sys/$part" "/sys/$part"
done
umount --lazy "$folder/sys"

# The engine's folders are separate from those of the machine's own engine. The name server has an address of TEST-NET-3 and there is no default
# route, so lookups of outside names fail at once.
mkdir -p /etc/docker
mount --bind "$folder/etc" /etc/docker
echo "127.0.0.1 localhost $name" >"$folder/hosts"
mount --bind "$folder/hosts" /etc/hosts
echo "nameserver 203.0.113.53" >"$folder/resolv.conf"
mount --bind "$folder/resolv.conf" "$(readlink -f /etc/resolv.conf)"

# The lock shows that an engine uses the two mount points; the last engine removes them.
until mkdir -p $shims && exec 9<$shims && flock --shared 9 && [ $shims -ef /proc/self/fd/9 ]; do sleep 0.1; done
mount --bind "$folder/shims" $shims
mkdir -p $plugins
mount --bind "$folder/plugins" $plugins

# Daemons share the mount namespace, and what runs in containers is in the control group.
find_processes() {
  local process groups
  found=()
  for process in /proc/[0-9]*; do
    [ "$process" != /proc/$$ ] || continue
    mapfile groups 2>/dev/null <"$process/cgroup" || continue
    if [ "$process/ns/mnt" -ef /proc/$$/ns/mnt ] || [[ ${groups[*]} == *":/$group/"* ]]; then found+=("${process#/proc/}"); fi
  done
}
end_processes() {
  while find_processes && [ ${#found[@]} -gt 0 ]; do
    kill -KILL "${found[@]}" 2>/dev/null || true
    sleep 0.02
  done
}

echo ready
while read -r; do
  end_processes
  echo ended
done
end_processes
umount --lazy $plugins $shims
! flock --exclusive --nonblock 9 || rmdir $plugins $shims 2>/dev/null || true
[[ $group != *.slice ]] || systemctl --quiet stop "$group"
# With cgroup version 2 the cgroups are directly below the mount point, with version 1 below one folder per hierarchy. A cgroup is busy for a moment
# after its last process.
for groups in /sys/fs/cgroup/"$group" /sys/fs/cgroup/*/"$group"; do
  while [ -d "$groups" ]; do find "$groups" -depth -type d -exec rmdir {} + 2>/dev/null || sleep 0.02; done
done
awk -v below="$folder/" 'index($5, below) == 1 { print $5 }' /proc/self/mountinfo | tac | xargs --no-run-if-empty umount --lazy
rm -rf "$folder"
