/**
 * Decides in which chain each rule is evaluated. The rules of one hook are evaluated in stages, whatever their order in the list;
 * within a stage the order of the list holds. The stages are: rules that control connection tracking (before it), marks (after
 * connection tracking, and before any address is rewritten), address translation, and filtering. In prerouting and postrouting,
 * filtering comes right after the marks, because no later place exists there in both back-ends.
 */
import type { PacketAction, PacketHook, PacketRule, Stage } from "./rules.js";

export type { Stage };

/** One stage at one netfilter hook. Each has a chain of its own. */
export interface HookStage {
  readonly stage: Stage;
  readonly hook: PacketHook;
  /** Priority of the nf_tables base chain. */
  readonly priority: number;
  /** Type of the nf_tables base chain. With `route`, a packet whose mark the chain changes is routed again. */
  readonly chainType: "filter" | "nat" | "route";
  /** The iptables table that has a built-in chain at this hook and priority. */
  readonly iptablesTable: "mangle" | "nat" | "filter";
}

/** A priority before connection tracking, which has -200. */
const RAW = -300;
/** Priority of the mangle table: NF_IP_PRI_MANGLE of include/uapi/linux/netfilter_ipv4.h. */
const MANGLE = -150;

function hookStage(
  stage: Stage,
  hook: PacketHook,
  priority: number,
  chainType: HookStage["chainType"],
  iptablesTable: HookStage["iptablesTable"],
): HookStage {
  return { stage, hook, priority, chainType, iptablesTable };
}

/** The stages of all hooks, in the order in which a packet meets them at its hook. */
export const HOOK_STAGES: readonly HookStage[] = [
  hookStage("raw", "prerouting", RAW, "filter", "mangle"),
  hookStage("raw", "output", RAW, "filter", "mangle"),
  hookStage("mark", "prerouting", MANGLE, "filter", "mangle"),
  hookStage("mark", "input", MANGLE, "filter", "mangle"),
  hookStage("mark", "forward", MANGLE, "filter", "mangle"),
  hookStage("mark", "output", MANGLE, "route", "mangle"),
  hookStage("filter", "prerouting", MANGLE + 1, "filter", "mangle"),
  hookStage("filter", "postrouting", MANGLE + 1, "filter", "mangle"),
  hookStage("nat", "prerouting", -100, "nat", "nat"),
  // The first translation counts, and in a container's namespace its engine translates DNS queries too, at -100.
  hookStage("nat", "output", -101, "nat", "nat"),
  hookStage("nat", "postrouting", 100, "nat", "nat"),
  hookStage("filter", "input", 0, "filter", "filter"),
  hookStage("nat", "input", 100, "nat", "nat"),
  hookStage("filter", "forward", 0, "filter", "filter"),
  hookStage("filter", "output", 0, "filter", "filter"),
];

const STAGES: Readonly<Record<PacketAction["kind"], Stage>> = {
  zone: "raw",
  notrack: "raw",
  mark: "mark",
  "connection-mark": "mark",
  "connection-mark-by-mac": "mark",
  "restore-mark": "mark",
  "clamp-mss": "mark",
  dnat: "nat",
  "dnat-slots": "nat",
  redirect: "nat",
  masquerade: "nat",
  snat: "nat",
  "map-source": "nat",
  reject: "filter",
  drop: "filter",
  accept: "filter",
  skip: "filter",
  count: "filter",
  record: "filter",
};

/** Returns the stage in which a rule is evaluated; undefined when its hook has none for its action. */
export function hookStageOf(rule: PacketRule): HookStage | undefined {
  const stage = rule.stage ?? STAGES[rule.action.kind];
  return HOOK_STAGES.find((candidate) => candidate.stage === stage && candidate.hook === rule.hook);
}
