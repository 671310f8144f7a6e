/** The series that come from the manager on this host. */
import {
  ManagerState,
  type ManagerStatusResponse,
  type ObjectCount,
  RaftRole,
} from "../../api/generated/tswarm/v1/manager.js";
import type { Exposition } from "../../model/metrics/exposition.js";
import type { MetricsSources } from "./sources.js";

/** What a manager reads from its store. */
export interface StoreReport {
  readonly counts: readonly ObjectCount[];
  /** The metrics that the manager has written itself. */
  readonly text: string;
}

const BY_STATE = { node: "swarm_manager_nodes", task: "swarm_manager_tasks_total" } as const;
const TOTALS = {
  service: "swarm_manager_services_total",
  network: "swarm_manager_networks_total",
  secret: "swarm_manager_secrets_total",
  config: "swarm_manager_configs_total",
} as const;

/** In these states a manager has not opened its log, so it reports no lost quorum although it has none. */
const OUTSIDE_RAFT = [ManagerState.MANAGER_LOCKED, ManagerState.MANAGER_STARTING, ManagerState.MANAGER_REMOVED];

/** Asks one question after the other, so that they share a connection. @throws ServiceError */
export async function askStore(manager: MetricsSources["manager"]): Promise<StoreReport> {
  // A manager that is starting or locked has a status but no objects yet.
  const counts = await manager.countObjects().catch(() => []);
  return { counts, text: await manager.metrics() };
}

/** @param status undefined when the manager has not answered */
export function addStatus(page: Exposition, status: ManagerStatusResponse | undefined): void {
  page.add("swarm_manager_leader", status?.role === RaftRole.RAFT_LEADER);
  page.add("tswarm_manager_quorum", status !== undefined && !status.lostQuorum && !OUTSIDE_RAFT.includes(status.state));
  if (status) page.add("tswarm_manager_locked", status.state === ManagerState.MANAGER_LOCKED);
}

export function addCounts(page: Exposition, counts: readonly ObjectCount[]): void {
  for (const { kind, state, count } of counts) {
    if (kind === "node" || kind === "task") page.add(BY_STATE[kind], count, { state: state.toLowerCase() });
    else if (Object.hasOwn(TOTALS, kind)) page.add(TOTALS[kind as keyof typeof TOTALS], count);
  }
}
