// Generated from the registry of labels by "npm run docs". Do not edit.
import type { Label } from "./label.js";

const named = (rest: Omit<Label, "name">, names: string): Label[] =>
  names.split(/\s+/).map((name) => ({ name, ...rest }));

// biome-ignore format: generated
export const LABEL_NAMES: readonly Label[] = [
  ...named({ places: ["service"] }, `tswarm.update.progress-deadline tswarm.rebalance tswarm.drain-timeout
    tswarm.dns.starting-tasks tswarm.takes-ssh-port tswarm.load-balancer.algorithm tswarm.load-balancer.prefer
    tswarm.ports.ipv6 tswarm.volume.pin tswarm.at-most-one tswarm.max-unavailable tswarm.group tswarm.pre-start
    tswarm.update.on-pre-stop-failure tswarm.may-drop tswarm.rehearsal.allow`),
  ...named({ places: ["service", "cluster"] }, `tswarm.placement.strategy`),
  ...named({ places: ["container"] }, `com.tswarm.privileged com.tswarm.devices com.tswarm.gpus com.tswarm.systempaths
    com.tswarm.post-start com.tswarm.pre-stop com.tswarm.on-unhealthy com.tswarm.primary-check
    com.tswarm.primary-check.interval com.tswarm.primary-check.timeout com.tswarm.primary-check.retries
    com.tswarm.primary-check.single com.tswarm.pull com.tswarm.umask`),
  ...named({ places: ["cluster"] }, `tswarm.cert-grace-period tswarm.load-balancer tswarm.default-ipv6-egress
    tswarm.internal-dns tswarm.network-encryption`),
  ...named({ places: ["node"] }, `tswarm.public-address`),
  ...named({ places: ["service"], isInternal: true }, `tswarm.placement.platforms tswarm.migration.hold
    tswarm.stack.stopped com.tswarm.wide-integers com.tswarm.engine-dns tswarm.node-addresses tswarm.proxy-ports
    tswarm.private-ports tswarm.default-clients tswarm.pre-start.of tswarm.stack.joined-volumes tswarm.resolved-images
    tswarm.stack.variables tswarm.stack.set-by-hand tswarm.stack.overrides tswarm.stack.defaults tswarm.stack.no-restart
    tswarm.stack.stopped-by-user tswarm.docker-socket-default com.tswarm.service-digest com.tswarm.sent-while-held`),
  ...named({ places: ["cluster"], isInternal: true }, `tswarm.client. tswarm.dashboard-token. tswarm.ingress-subnet-size
    tswarm.encrypts-public-traffic tswarm.rehearsal-of`),
  ...named({ places: ["secret", "config"], isInternal: true }, `tswarm.stack.version-of`),
  ...named({ places: ["container"], restrictsAccess: true }, `com.tswarm.ipv6-egress tswarm.network-of`),
  ...named({ places: ["network"], isInternal: true }, `tswarm.ipv6-egress-by-default tswarm.dns-closed-by-default
    tswarm.encrypted-by-default`),
  ...named({ places: ["service"], restrictsAccess: true, reserves: /^(?:com\.)?tswarm[._-]publish/i },
    `tswarm.publish-on`),
  ...named({ places: ["service"], restrictsAccess: true, reserves: /^(?:com\.)?tswarm[._-]allow/i }, `tswarm.allow-from
    tswarm.allow-to`),
  ...named({ places: ["service"], reserves: /^tswarm\.http\./ }, `tswarm.http.host tswarm.http.port tswarm.http.path
    tswarm.http.path-match tswarm.http.protocol tswarm.http.weight tswarm.http.certificate tswarm.http.strip-prefix
    tswarm.http.redirect tswarm.http.redirect-status tswarm.http.upstream tswarm.http.upstream-verify
    tswarm.http.fallback tswarm.http.fallback-for tswarm.http.check tswarm.http.rate-limit
    tswarm.http.forward-auth-headers tswarm.http.hsts tswarm.http.cors tswarm.http.cors-credentials tswarm.http.compress
    tswarm.http.retry tswarm.http.header. tswarm.http.request-header.`),
  ...named({ places: ["service"], restrictsAccess: true }, `tswarm.http.allow tswarm.http.listen tswarm.http.deny
    tswarm.http.trusted-proxies-only tswarm.http.basic-auth tswarm.http.forward-auth tswarm.http.policy
    tswarm.http.routes.`),
  ...named({ places: ["service", "mount", "volume"] }, `tswarm.volume.scope`),
  ...named({ places: ["service", "mount"], reserves: /^tswarm\.backup/ }, `tswarm.backup.schedule
    tswarm.backup.time-zone tswarm.backup.target tswarm.backup.keep tswarm.backup.dump tswarm.backup.load
    tswarm.backup.load-offline tswarm.backup.live tswarm.backup.stop`),
  ...named({ places: ["service"], reserves: /^tswarm\.schedule(?:\.|$)/ }, `tswarm.schedule tswarm.schedule.time-zone
    tswarm.schedule.overlap tswarm.schedule.max-runs tswarm.schedule.deadline tswarm.schedule.paused
    tswarm.schedule.keep tswarm.schedule.timeout`),
  ...named({ places: ["container"], isInternal: true }, `com.tswarm.image-ids tswarm.stack.container-name
    tswarm.stack.exposed com.tswarm.project-files com.tswarm.file-edits`),
  ...named({ places: ["service", "container"], isInternal: true }, `tswarm.stack.meaning`),
  ...named({ places: ["config"], isInternal: true }, `com.tswarm.stack-record com.tswarm.project-paths
    com.tswarm.project-variables com.tswarm.project-compose-files com.tswarm.project-pulls
    com.tswarm.project-replica-volumes com.tswarm.project-defaults com.tswarm.takeover`),
  ...named({ places: ["mount", "volume"], isInternal: true }, `com.tswarm.image-volume`),
  ...named({ places: ["container"], restrictsAccess: true, reserves: /^(?:com\.)?tswarm\.docker[-_.]?sock/i },
    `com.tswarm.docker-socket com.tswarm.docker-socket.read-only`),
  ...named({ places: ["container"], restrictsAccess: true, reserves: /^(?:com\.)?tswarm[._-](?:secrets?[._-]?env|env[._-]?(?:from[._-]?)?secret)/i },
    `com.tswarm.secret-env.`),
];
