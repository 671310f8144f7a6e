/** Implements {@link OverlayPort} with the overlay's reconciliation and the guards of bridge ports. */
import { accessSync, constants } from "node:fs";
import { totalmem } from "node:os";
import { isDeepStrictEqual } from "node:util";
import { sysctlFile } from "../../../../netns/sysctl.js";
import type { OverlayDrift } from "../../../../overlay/drift.js";
import { TRACKED_CONNECTIONS } from "../../../../overlay/expected-state.js";
import { networkNamespace, sandboxNamespace } from "../../../../overlay/names.js";
import type { PlanPart } from "../../../../overlay/plan-removal.js";
import { reconcile } from "../../../../overlay/reconcile.js";
import { removeAll } from "../../../../overlay/remove-all.js";
import type { Scope } from "../../../../overlay/scope.js";
import { SourceGuards } from "../../../../overlay/source-guard.js";
import type { Step } from "../../../../overlay/steps.js";
import type { NodeWanted } from "../../../../overlay/wanted.js";
import type { ObservedItem } from "../../../api/generated/tswarm/v1/link.js";
import type { DataPlaneProblem } from "../data-plane/data-plane-protocol.js";
import { ITEM_STATES, observedItem } from "../inspect/observed-item.js";
import { type DriftWatch, namespacesOf } from "./drift-watch.js";
import type { KernelPort, OverlayPort, OverlayScope } from "./kernel-port.js";
import type { OpenNamespaces } from "./open-namespaces.js";
import { overlayDrift } from "./overlay-drift.js";
import { timeoutRemedy } from "./timeout-flags.js";

export interface OverlayPortOptions extends Pick<KernelPort, "debug" | "repairs"> {
  readonly nodeId: string;
  /** Whether the packet filter is nf_tables, which the guards need. */
  readonly hasNftables: boolean;
  readonly timeouts?: NodeWanted["timeouts"];
  readonly namespaces: OpenNamespaces;
  readonly watch: DriftWatch;
}

/**
 * How much memory the host has for each connection that it may track. An entry takes 320 bytes, a fiftieth of that; some 2,000
 * new connections a second fill 262,144 entries.
 */
const BYTES_PER_CONNECTION = 16 * 1024;
/** The upper bound of the conntrack table's size, which limits a full table to 320 MiB on large hosts. */
const MAX_CONNECTIONS = 1_048_576;

/** Returns the wanted size of the connection table. Only the initial network namespace may change it. */
function trackedConnections(): Pick<NodeWanted, "trackedConnections"> {
  try {
    accessSync(sysctlFile(TRACKED_CONNECTIONS), constants.W_OK);
  } catch {
    return {};
  }
  return { trackedConnections: Math.min(MAX_CONNECTIONS, Math.floor(totalmem() / BYTES_PER_CONNECTION)) };
}

export function overlayPort({
  nodeId,
  debug,
  repairs,
  hasNftables,
  timeouts,
  namespaces,
  watch,
}: OverlayPortOptions): OverlayPort {
  const guards = hasNftables ? new SourceGuards(nodeId) : undefined;
  const guard = (wanted: NodeWanted, scope: OverlayScope): readonly DataPlaneProblem[] => {
    try {
      const changed = scope === "all" || scope.sandboxIds.size > 0 ? guards?.apply(wanted) : 0;
      repairs?.note("rules", changed ?? 0);
      return [];
    } catch (error) {
      // No task may start unguarded.
      const guarded = wanted.sandboxes.filter(({ interfaces, gateway }) =>
        [...interfaces, gateway].some((link) => link?.isGuarded),
      );
      const places = guarded.length > 0 ? guarded.map(({ id }) => id) : ["host"];
      return places.map((place) => ({ place, text: (error as Error).message }));
    }
  };
  const own = { ...trackedConnections(), timeouts };
  const applied = new Map<PlanPart, NodeWanted>();
  const pass = (wanted: NodeWanted, scope: OverlayScope, part: PlanPart): readonly DataPlaneProblem[] => {
    const before = applied.get(part);
    applied.set(part, wanted);
    if (scope !== "all" && scope.networkIds.size + scope.entryNetworkIds.size + scope.sandboxIds.size === 0) return [];
    try {
      if (scope === "all") namespaces.keepOnly(namespacesOf(wanted, nodeId));
      // What the kernel accepted is not read back, except for a new network, which has more parts than one observation may show.
      const verify = scope === "all" || scope.networkIds.size > 0;
      const steps: string[] = [];
      const record = (description: string, step: Step) => {
        if (!isRuleMove(step, wanted)) steps.push(description);
        debug?.(description);
      };
      const { failures } = reconcile({
        nodeId,
        wanted: { ...wanted, ...own },
        scope: overlayScope(scope),
        part,
        verify,
        trace: repairs?.isWatching ? record : debug && ((description) => debug(description)),
      });
      if (steps.length > 0 && isDeepStrictEqual(wanted, before)) repairs?.note("links", steps.length, steps[0]);
      return failures.map(({ place, text }) => ({ place: ownerOf(place), text }));
    } catch (error) {
      return [{ place: "host", text: error instanceof Error ? error.message : String(error) }];
    }
  };
  return {
    extend: (wanted, scope) => [...pass(wanted, scope, "extend"), ...guard(wanted, scope)],
    trim: (wanted, scope) => {
      if (scope === "all") return pass(wanted, scope, "trim");
      for (const id of scope.networkIds) namespaces.close(networkNamespace(nodeId, id));
      for (const id of scope.sandboxIds) namespaces.close(sandboxNamespace(nodeId, id));
      // Only this scope has the sandboxes that go.
      return [...pass(wanted, scope, "trim"), ...guard(wanted, scope)];
    },
    survey: (wanted) => {
      try {
        const found = watch.survey({ ...wanted, ...own });
        return found?.hasNetworkRules && guard(wanted, "all").length > 0 ? undefined : found?.sandboxIds;
      } catch {
        // A reconciliation repairs the cause, or reports it.
        return undefined;
      }
    },
    repairGatewayGuards: () => {
      const changed = guards?.repairGateways() ?? 0;
      repairs?.note("rules", changed);
    },
    observe: (wanted, part) => overlayDrift(nodeId, { ...wanted, ...own }, part).map(overlayItem),
    removeAll: (wanted) => {
      watch.close();
      const { failures } = removeAll(nodeId, wanted.gatewayBridge.name);
      const problems = failures.map(({ place, text }) => ({ place: ownerOf(place), text }));
      return [...problems, ...guard({ ...wanted, sandboxes: [] }, "all")];
    },
  };
}

/** Return rules step ahead of the rules that a task adds, which is no repair. */
function isRuleMove({ kind, place }: Step, { sandboxes }: NodeWanted): boolean {
  const isRule = kind === "add-rule" || kind === "remove-rule";
  return isRule && sandboxes.some(({ id, isAdministered }) => isAdministered && id === ownerOf(place));
}

function overlayScope(scope: OverlayScope): Scope {
  if (scope === "all") return "all";
  return { networks: scope.networkIds, entries: scope.entryNetworkIds, sandboxes: scope.sandboxIds };
}

/** Returns the sandbox or network that a namespace is named after. */
function ownerOf(place: string): string {
  return /^tsw-[^-]+-(?:net|sbx)-(.+)$/.exec(place)?.[1] ?? place;
}

function overlayItem({ kind, place, key, wanted = "", found = "", state, networkId = "" }: OverlayDrift): ObservedItem {
  const remedy = state === "different" ? timeoutRemedy(key) : "";
  return observedItem({
    kind,
    place: ownerOf(place),
    key,
    wanted,
    found,
    state: ITEM_STATES[state],
    networkId,
    remedy,
  });
}
