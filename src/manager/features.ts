/** The one list of the manager's features. Only the code that assembles a manager imports it. */

import { combineFeatures, type Features } from "./feature.js";
import { DOWNGRADES } from "./features/cluster/downgrades/feature.js";
import { PROTECTIONS } from "./features/cluster/protections/feature.js";
import { RECOVERY } from "./features/cluster/recovery/feature.js";
import { REHEARSAL } from "./features/cluster/rehearsal/feature.js";
import { RESTARTS } from "./features/cluster/restarts/feature.js";
import { CLUSTER_IMAGES } from "./features/images/cluster-images/feature.js";
import { IMAGES } from "./features/images/tags/feature.js";
import { ROUTE_CHECKS } from "./features/ingress/checks/feature.js";
import { HOSTLESS_CHECKS } from "./features/ingress/checks/hostless-feature.js";
import { ROUTE_CONDITIONS } from "./features/ingress/conditions-feature.js";
import { DNS_CHALLENGES } from "./features/ingress/dns-feature.js";
import { ROUTE_FALLBACKS } from "./features/ingress/fallbacks-feature.js";
import { INGRESS } from "./features/ingress/feature.js";
import { PROXY_PROTOCOL } from "./features/ingress/proxy-protocol-feature.js";
import { ROUTE_RULES } from "./features/ingress/rules-feature.js";
import { FAILURE_LOGS } from "./features/monitoring/failure-logs/feature.js";
import { HANDSHAKES } from "./features/monitoring/handshakes/feature.js";
import { HISTORY } from "./features/monitoring/history/feature.js";
import { LOCAL_VIEW } from "./features/monitoring/local-view/feature.js";
import { NOTIFICATIONS } from "./features/monitoring/notifications/feature.js";
import { TEAM_NOTIFICATIONS } from "./features/monitoring/notifications/release-announcer.js";
import { SILENCING } from "./features/monitoring/notifications/silences.js";
import { ALLOW_LISTS } from "./features/networks/allow-lists/feature.js";
import { ALLOW_LIST_NAMES } from "./features/networks/allow-lists/names-feature.js";
import { ATTACHABLE_NETWORKS } from "./features/networks/attachable/feature.js";
import { DEFAULT_ENCRYPTION } from "./features/networks/default-encryption/feature.js";
import { HOST_GATEWAY } from "./features/networks/host-gateway/feature.js";
import { INTERNAL_DNS } from "./features/networks/internal-dns/feature.js";
import { IPV6_EGRESS } from "./features/networks/ipv6-egress/feature.js";
import { LAN_NETWORKS } from "./features/networks/lan-networks/feature.js";
import { LOAD_BALANCING } from "./features/networks/load-balancing/feature.js";
import { NATIVE_IPV6 } from "./features/networks/native-ipv6/feature.js";
import { PUBLISH_ADDRESSES } from "./features/networks/publish-addresses/feature.js";
import { SHARED_ADDRESSES } from "./features/networks/shared-addresses/feature.js";
import { COMPOSE_MEANING } from "./features/stacks/compose-meaning/feature.js";
import { STACK_DEPLOYMENTS } from "./features/stacks/deployments/feature.js";
import { EARLIER_CLIENTS } from "./features/stacks/earlier-clients/feature.js";
import { KEPT_HOSTNAMES } from "./features/stacks/hostnames/feature.js";
import { MIGRATION_HOLDS } from "./features/stacks/migration-holds/feature.js";
import { PROJECT_DEFAULTS } from "./features/stacks/project-defaults/feature.js";
import { PROJECT_FILES } from "./features/stacks/project-files/feature.js";
import { REPLACED_VALUES } from "./features/stacks/replaced-values/feature.js";
import { SERVICE_PREPARATION } from "./features/stacks/service-preparation/feature.js";
import { PROJECT_VARIABLES } from "./features/stacks/variables/feature.js";
import { BACKUP_MAKERS, BACKUPS, DUMP_LOADS, OFFLINE_LOADS } from "./features/storage/backups/feature.js";
import { STANDALONE_CONTAINERS } from "./features/storage/standalone/feature.js";
import { HOST_DIRECTORIES, HOST_FILES, VOLUMES } from "./features/storage/volumes/feature.js";
import { BUDGETS } from "./features/tasks/budgets/feature.js";
import { EARLY_PRE_STOP, LIFECYCLE_HOOKS } from "./features/tasks/lifecycle-hooks/feature.js";
import { ONE_OFF_TASKS } from "./features/tasks/one-off/feature.js";
import { PRE_START } from "./features/tasks/pre-start/feature.js";
import { READINESS } from "./features/tasks/readiness/feature.js";
import { SINGLE_PRIMARY } from "./features/tasks/readiness/single-primary.js";
import { RESTORE_PAUSES, RUN_TIMEOUTS, SCHEDULED_JOBS } from "./features/tasks/schedules/feature.js";
import { SECRET_VARIABLES } from "./features/tasks/secret-variables/feature.js";
import { SIDECARS } from "./features/tasks/sidecars/feature.js";
import { SOCKETS } from "./features/tasks/sockets/feature.js";
import { SYSTEM_PATHS } from "./features/tasks/system-paths/feature.js";
import { TMPFS_OWNERS } from "./features/tasks/tmpfs-owners/feature.js";

export const FEATURES: Features = combineFeatures([
  MIGRATION_HOLDS,
  LOCAL_VIEW,
  HANDSHAKES,
  RESTARTS,
  DOWNGRADES,
  FAILURE_LOGS,
  LOAD_BALANCING,
  IPV6_EGRESS,
  INTERNAL_DNS,
  DEFAULT_ENCRYPTION,
  LAN_NETWORKS,
  ATTACHABLE_NETWORKS,
  PUBLISH_ADDRESSES,
  ALLOW_LISTS,
  ALLOW_LIST_NAMES,
  NATIVE_IPV6,
  SHARED_ADDRESSES,
  PROJECT_VARIABLES,
  INGRESS,
  ROUTE_RULES,
  ROUTE_CONDITIONS,
  PROXY_PROTOCOL,
  ROUTE_FALLBACKS,
  ROUTE_CHECKS,
  HOSTLESS_CHECKS,
  HOST_DIRECTORIES,
  HOST_FILES,
  VOLUMES,
  STANDALONE_CONTAINERS,
  BACKUPS,
  BACKUP_MAKERS,
  DUMP_LOADS,
  OFFLINE_LOADS,
  BUDGETS,
  DNS_CHALLENGES,
  PRE_START,
  LIFECYCLE_HOOKS,
  EARLY_PRE_STOP,
  READINESS,
  SINGLE_PRIMARY,
  SIDECARS,
  PROTECTIONS,
  ONE_OFF_TASKS,
  SCHEDULED_JOBS,
  RUN_TIMEOUTS,
  RESTORE_PAUSES,
  IMAGES,
  CLUSTER_IMAGES,
  SERVICE_PREPARATION,
  STACK_DEPLOYMENTS,
  COMPOSE_MEANING,
  PROJECT_DEFAULTS,
  EARLIER_CLIENTS,
  KEPT_HOSTNAMES,
  REPLACED_VALUES,
  SOCKETS,
  HOST_GATEWAY,
  TMPFS_OWNERS,
  SYSTEM_PATHS,
  SECRET_VARIABLES,
  PROJECT_FILES,
  NOTIFICATIONS,
  SILENCING,
  TEAM_NOTIFICATIONS,
  REHEARSAL,
  RECOVERY,
  HISTORY,
]);
