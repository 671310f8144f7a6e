# Fails with a message if a version of tswarm is too old for the level of this host's cluster. tswarmd keeps the file.
check_level() { # version
  [ -r /var/lib/swarmd/cluster-level ] || return 0
  read -r level oldest </var/lib/swarmd/cluster-level || :
  release=${1%%[+-]*}
  if printf '%s\n' "$oldest" "$release" | sort -CV; then return 0; fi
  cat >&2 <<END
tswarm: cannot install $release, because this host's cluster has risen to level $level, which needs tswarm $oldest or later.
  The way back is a recovery from backups: see "Downgrade" in /usr/share/doc/tswarm/upgrade.md.gz.
END
  return 1
}
