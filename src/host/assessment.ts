/** What a feature is needed for. One load balancer is enough, and so is one packet filter. */
export type Need =
  "all nodes" | "load balancer" | "packet filter" | "process tasks" | "limits" | "encrypted networks" | "optional";

/** The result of one check of this host. */
export interface Check {
  readonly name: string;
  readonly state: "yes" | "no" | "unknown";
  readonly need: Need;
  readonly describe: string;
  /** The first mainline kernel that has the feature; empty when it is not a feature of the kernel. */
  readonly minimumKernel: string;
  /** What was checked, or what prevented it. */
  readonly reason: string;
  /** The command that fixes the problem; empty when nothing is missing, or when that is unknown. */
  readonly remedy: string;
}

/** The overall result of the checks. */
export interface HostAssessment {
  readonly usable: boolean;
  readonly text: string;
}

/** Decides from the checks whether this host can be a node of a cluster. */
export function assessHost(checks: readonly Check[]): HostAssessment {
  const namesWith = (need: Need, state: Check["state"]) =>
    checks.filter((check) => check.need === need && check.state === state).map(({ name }) => name);
  const missing = namesWith("all nodes", "no");
  if (missing.length > 0) {
    const reasons = checks.filter(({ name }) => missing.includes(name)).map(({ name, reason }) => `${name}: ${reason}`);
    return { usable: false, text: `this host cannot be a node: ${reasons.join("; ")}` };
  }
  const balancers = namesWith("load balancer", "yes");
  const filters = namesWith("packet filter", "yes").map((name) => name.replace(/^filter /, ""));
  if (filters.length === 0)
    return { usable: false, text: "this host cannot be a node: it has no usable packet filter" };
  if (balancers.length === 0) {
    return {
      usable: false,
      text: "this host cannot be a node: it has neither IPVS nor nf_tables for load balancing",
    };
  }
  const parts = [
    `this host can be a node: load balancer ${balancers.join(" or ")}, packet filter ${filters.join(" or ")}`,
  ];
  const without = namesWith("process tasks", "no");
  if (without.length > 0) parts.push(`it cannot run process tasks without ${without.join(", ")}`);
  const unlimited = namesWith("limits", "no");
  parts.push(...unlimited.map(withoutController));
  const missingHere = namesWith("encrypted networks", "no");
  const kinds = ENCRYPTION.filter(({ features }) => features.some((name) => missingHere.includes(name)));
  if (kinds.length > 0) {
    parts.push(`it cannot run tasks on networks encrypted with ${kinds.map(({ name }) => name).join(" or ")}`);
  }
  return { usable: true, text: parts.join("; ") };
}

/** Docker discards a limit on memory or processes that the kernel cannot enforce, and refuses one on CPU time. */
function withoutController(name: string): string {
  const effect =
    name === "cgroup cpu"
      ? "it rejects tasks that have that limit"
      : "containers run without that limit, and process tasks that have it are rejected";
  return `without ${name}, ${effect}`;
}

/** What each kind of encryption needs. */
const ENCRYPTION = [
  { name: "IPsec", features: ["esp", "xfrm-interface"] },
  { name: "WireGuard", features: ["wireguard"] },
];

/** The categories whose failed checks do not prevent a host from being a node. */
const DISPENSABLE: readonly Need[] = ["optional", "encrypted networks"];

/** The needs for which one of several features is enough. */
const ALTERNATIVES: readonly Need[] = ["load balancer", "packet filter"];

/** Returns the failed checks that keep this host from being a node. Alternatives are among them only when none of them works. */
export function obstacles(checks: readonly Check[]): readonly Check[] {
  return checks.filter(({ need, state }) => {
    if (state !== "no" || DISPENSABLE.includes(need)) return false;
    return !ALTERNATIVES.includes(need) || !checks.some((other) => other.need === need && other.state === "yes");
  });
}
