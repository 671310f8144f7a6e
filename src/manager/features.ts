/** The one list of the manager's features. Only the code that assembles a manager imports it. */

import { combineFeatures, type Features } from "./feature.js";
import { LEVEL } from "./features/cluster/level/feature.js";
import { PROTECTIONS } from "./features/cluster/protections/feature.js";
import { RECOVERY } from "./features/cluster/recovery/feature.js";
import { REHEARSAL } from "./features/cluster/rehearsal/feature.js";
import { RESTARTS } from "./features/cluster/restarts/feature.js";
import { CLUSTER_IMAGES } from "./features/images/cluster-images/feature.js";
import { IMAGES } from "./features/images/tags/feature.js";
import { ROUTE_CHECKS } from "./features/ingress/checks/feature.js";
import { INGRESS } from "./features/ingress/feature.js";
import { FAILURE_LOGS } from "./features/monitoring/failure-logs/feature.js";
import { HANDSHAKES } from "./features/monitoring/handshakes/feature.js";
import { HISTORY } from "./features/monitoring/history/feature.js";
import { LOCAL_VIEW } from "./features/monitoring/local-view/feature.js";
import { NOTIFICATIONS } from "./features/monitoring/notifications/feature.js";
import { SILENCING } from "./features/monitoring/notifications/silences.js";
import { ALLOW_LISTS } from "./features/networks/allow-lists/feature.js";
import { DEFAULT_ENCRYPTION } from "./features/networks/default-encryption/feature.js";
import { ENGINE_DNS } from "./features/networks/engine-dns/feature.js";
import { FREE_PORTS } from "./features/networks/free-ports/feature.js";
import { INTERNAL_DNS } from "./features/networks/internal-dns/feature.js";
import { INTERNAL_WITH_PORTS } from "./features/networks/internal-services/feature.js";
import { IPV6_EGRESS } from "./features/networks/ipv6-egress/feature.js";
import { LOAD_BALANCING } from "./features/networks/load-balancing/feature.js";
import { NATIVE_IPV6 } from "./features/networks/native-ipv6/feature.js";
import { NETWORK_CHANGES } from "./features/networks/network-changes/feature.js";
import { PUBLISH_ADDRESSES } from "./features/networks/publish-addresses/feature.js";
import { SHARED_ADDRESSES } from "./features/networks/shared-addresses/feature.js";
import { COMPOSE_MEANING } from "./features/stacks/compose-meaning/feature.js";
import { KEPT_CONTAINERS } from "./features/stacks/containers/feature.js";
import { STACK_DEPLOYMENTS } from "./features/stacks/deployments/feature.js";
import { KEPT_HOSTNAMES } from "./features/stacks/hostnames/feature.js";
import { MIGRATION_HOLDS } from "./features/stacks/migration-holds/feature.js";
import { PROJECT_FILES } from "./features/stacks/project-files/feature.js";
import { REPLACED_VALUES } from "./features/stacks/replaced-values/feature.js";
import { SERVICE_PREPARATION } from "./features/stacks/service-preparation/feature.js";
import { PROJECT_VARIABLES } from "./features/stacks/variables/feature.js";
import { BACKUPS } from "./features/storage/backups/feature.js";
import { STANDALONE_CONTAINERS } from "./features/storage/standalone/feature.js";
import { VOLUMES } from "./features/storage/volumes/feature.js";
import { BUDGETS } from "./features/tasks/budgets/feature.js";
import { LIFECYCLE_HOOKS } from "./features/tasks/lifecycle-hooks/feature.js";
import { ONE_OFF_TASKS } from "./features/tasks/one-off/feature.js";
import { PRE_START } from "./features/tasks/pre-start/feature.js";
import { READINESS } from "./features/tasks/readiness/feature.js";
import { SINGLE_PRIMARY } from "./features/tasks/readiness/single-primary.js";
import { SCHEDULED_JOBS } from "./features/tasks/schedules/feature.js";
import { SECRET_VARIABLES } from "./features/tasks/secret-variables/feature.js";
import { SIDECARS } from "./features/tasks/sidecars/feature.js";
import { SOCKETS } from "./features/tasks/sockets/feature.js";
import { TMPFS_OWNERS } from "./features/tasks/tmpfs-owners/feature.js";
import { UMASK } from "./features/tasks/umask/feature.js";

export const FEATURES: Features = combineFeatures([
  MIGRATION_HOLDS,
  LOCAL_VIEW,
  HANDSHAKES,
  RESTARTS,
  LEVEL,
  FAILURE_LOGS,
  LOAD_BALANCING,
  IPV6_EGRESS,
  INTERNAL_DNS,
  ENGINE_DNS,
  DEFAULT_ENCRYPTION,
  INTERNAL_WITH_PORTS,
  NETWORK_CHANGES,
  PUBLISH_ADDRESSES,
  ALLOW_LISTS,
  // The lists ask whether a write begins free ports, so they come before it is recorded.
  FREE_PORTS,
  NATIVE_IPV6,
  SHARED_ADDRESSES,
  PROJECT_VARIABLES,
  INGRESS,
  ROUTE_CHECKS,
  VOLUMES,
  STANDALONE_CONTAINERS,
  BACKUPS,
  BUDGETS,
  PRE_START,
  LIFECYCLE_HOOKS,
  READINESS,
  SINGLE_PRIMARY,
  SIDECARS,
  PROTECTIONS,
  ONE_OFF_TASKS,
  SCHEDULED_JOBS,
  IMAGES,
  CLUSTER_IMAGES,
  SERVICE_PREPARATION,
  STACK_DEPLOYMENTS,
  COMPOSE_MEANING,
  KEPT_HOSTNAMES,
  KEPT_CONTAINERS,
  REPLACED_VALUES,
  SOCKETS,
  TMPFS_OWNERS,
  UMASK,
  SECRET_VARIABLES,
  PROJECT_FILES,
  NOTIFICATIONS,
  SILENCING,
  REHEARSAL,
  RECOVERY,
  HISTORY,
]);
