/** COMPAT(0.7.0): its managers and its tsctl take a node that does not report these names for an ancient one. */
const NAMES = `
  volume-pins pre-start host-gateway image-look-up image-access task-sockets load-balancing history http-routes
  publish-address schedules run-timeouts restore-pauses backups backup-checks backup-makers change-backups dump-loads
  offline-loads pinned-directories pinned-files anonymous-volumes route-rules tmpfs-owners secret-env project-files
  file-owners system-paths raw-file-names cluster-images default-encryption node-reports notifications silences
  restarts pseudo-ipv4 ipv6-egress internal-dns lan-networks sidecars budgets lifecycle-hooks early-pre-stop
  native-ipv6 readiness single-primary rehearsal deployments one-off-tasks toolboxes compose-meaning kept-hostnames
  route-conditions proxy-protocol route-fallbacks route-checks same-node allow-list-labels project-defaults
  hostless-checks refused-gateways shared-addresses recovery-holds team-notifications allow-list-names
  project-variables`;

/** Returns the engine label with those names. The name "allow-lists" also says that the kernel has nf_tables. */
export function previousCapabilities(packetFilter: string): Readonly<Record<string, string>> {
  const names = NAMES.trim().split(/\s+/);
  if (packetFilter === "nftables") names.push("allow-lists");
  return { "tswarm.features": names.join() };
}
