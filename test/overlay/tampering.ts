/** Changes that an administrator could make to a node by hand, each of which has to be detected, reported and repaired. */
import type { ExecutionContext } from "ava";
import type { NodeWanted, ReconcileResult } from "../../overlay/index.js";
import { networkNamespace, portName } from "../../overlay/names.js";
import { LoadAwareDeadline } from "../../scripts/fabric/poll.js";
import { HostBed, type TestHost } from "./host-bed.js";
import { type Cluster, sampleCluster } from "./sample-cluster.js";

/** The names of the first host's objects that tests tamper with. */
export interface TamperNames {
  readonly host: string;
  readonly network: string;
  readonly sandbox: string;
  readonly port: string;
}

/** A manual change, with the pattern that its drift report must match. */
export type Tampering = readonly [what: string, tamper: (names: TamperNames) => void, seen: RegExp];

/** How long a reconciliation waits for the kernel to free the VNI of a deleted namespace. */
const VNI_WAIT_MS = 1000;

/**
 * Reconciles once, unless that has waited in vain for a VNI: the kernel deletes the namespaces of the whole machine in one queue, which other tests
 * can fill for seconds.
 */
function repair(host: TestHost, wanted: NodeWanted): ReconcileResult {
  const deadline = new LoadAwareDeadline(30_000);
  for (;;) {
    const begunMs = performance.now();
    const result = host.reconcile(wanted);
    const hasWaited = performance.now() - begunMs >= VNI_WAIT_MS;
    if (!hasWaited || !result.failures[0]?.text.includes("in an unnamed namespace") || deadline.isOver) return result;
  }
}

/** Asserts that each change is reported as drift and then repaired. @param reaches asserts that packets pass */
export function eachIsHealed(
  t: ExecutionContext,
  acts: readonly Tampering[],
  shape: { readonly ipv6?: boolean },
  reaches: (names: TamperNames, cluster: Cluster, when: string) => void,
): void {
  const bed = HostBed.of(t, { hosts: 2 });
  const cluster = sampleCluster(bed.hosts, { networks: 1, ...shape });
  for (const [index, host] of bed.hosts.entries()) host.reconcile(cluster.wanted[index]!);
  const host = bed.hosts[0]!;
  const wanted = cluster.wanted[0]!;
  const sandbox = cluster.sandboxes[0]!;
  const network = networkNamespace(host.nodeId, "network0");
  const names = { host: host.namespace, network, sandbox, port: portName(sandbox, "eth0") };
  checkInOrder("before");
  for (const [what, tamper, seen] of acts) {
    tamper(names);
    t.regex(host.drift(wanted).join("\n"), seen, what);
    const { failures, drift, done } = repair(host, wanted);
    t.deepEqual([failures.map(({ text }) => text), drift], [[], []], what);
    t.true(done > 0, what);
    checkInOrder(what);
  }

  function checkInOrder(when: string): void {
    t.deepEqual(host.drift(wanted), [], when);
    t.is(host.reconcile(wanted).done, 0, when);
    reaches(names, cluster, when);
  }
}
