/** Applies the steps of a plan to the kernel. It is synchronous, so it belongs in the data-plane Worker. */

import { writeFileSync } from "node:fs";
import { NetlinkError } from "../native-bindings/netlink/errors.js";
import { addLink, type RouteOperation, setLink } from "../native-bindings/route/index.js";
import { parseNamespaceName } from "../netns/names.js";
import { createNamespace, inNamespace, removeNamespace } from "../netns/namespace.js";
import { sysctlFile } from "../netns/sysctl.js";
import { type ApplyReport, describeNamespace, refusedStep, type StepFailure, skippedStep } from "./apply-report.js";
import { dropReceived } from "./cleartext-drop.js";
import { removeDockerVxlans } from "./docker-leftovers.js";
import { isIpv6 } from "./ipv6.js";
import { HOST, type NamespaceKey } from "./kernel-objects.js";
import { ETHERNET_MTU } from "./mtu.js";
import { isSharedNamespace, OWN_LINK_GROUP, VXLAN, VXLAN_SENDER } from "./names.js";
import { NamespaceHandles } from "./namespace-handles.js";
import { operationsOf, type SocketStep } from "./operations.js";
import type { Step } from "./steps.js";
import { type AddressStep, awaitUsable, pause } from "./usable-addresses.js";
import { findVniHolders, removeVniHolder, VniTakenError } from "./vxlan-holder.js";

/**
 * Applies the steps in their order; consecutive steps in one namespace share a system call. When the kernel refuses a step, the
 * others are still tried, except for those that need what the refused step should have created.
 *
 * The host's namespace is the one that the calling thread is in.
 */
export function apply(steps: readonly Step[], nodeId: string): ApplyReport {
  using handles = new NamespaceHandles();
  const executor = new StepExecutor(handles, nodeId);
  for (const step of steps) executor.take(step);
  executor.flush();
  const unusable = awaitUsable(executor.fresh, handles).map((step) => refusedStep(step, ADDRESS_NOT_USABLE));
  const failures = [...executor.failures, ...unusable];
  return { done: steps.length - failures.length, failures };
}

/**
 * Total time that all steps may wait for the kernel to delete the devices of removed namespaces. It is short because the wait blocks
 * the data plane, and a later reconciliation retries the step.
 */
const VNI_RELEASE_TIMEOUT_MS = 1000;
/** Pause between two attempts to use a VNI. A shorter one would waste work, since each attempt lists the VXLAN devices of every namespace. */
const VNI_RETRY_INTERVAL_MS = 10;

const ADDRESS_NOT_USABLE = new Error("the address was added, but the kernel still drops packets to it");

/** Errors that mean that the object to remove no longer exists. */
const NOT_FOUND_CODES: ReadonlySet<string> = new Set(["ENOENT", "ENODEV", "ESRCH", "EADDRNOTAVAIL"]);

class StepExecutor {
  readonly failures: StepFailure[] = [];
  /** Steps whose IPv6 addresses the kernel has accepted in this run. */
  readonly fresh: AddressStep[] = [];
  readonly #handles: NamespaceHandles;
  readonly #nodeId: string;
  /** Namespaces and links ("namespace link") that could not be created. */
  readonly #broken = new Set<string>();
  #remainingWaitMs = VNI_RELEASE_TIMEOUT_MS;
  #pending:
    | {
        readonly place: NamespaceKey;
        readonly steps: SocketStep[];
        readonly operations: RouteOperation[];
        readonly owners: number[];
      }
    | undefined;

  constructor(handles: NamespaceHandles, nodeId: string) {
    this.#handles = handles;
    this.#nodeId = nodeId;
  }

  take(step: Step): void {
    const cause = this.#failedDependency(step);
    if (cause !== undefined) {
      this.failures.push(skippedStep(step, cause));
      for (const made of madeBy(step)) this.#broken.add(made);
      return;
    }
    try {
      if (isSocketStep(step)) {
        this.#collect(step);
        return;
      }
      this.flush();
      this.#execute(step);
    } catch (error) {
      this.#fail(step, error);
    }
  }

  /** Sends the collected operations to the kernel. */
  flush(): void {
    const pending = this.#pending;
    this.#pending = undefined;
    if (!pending) return;
    const refused = this.#handles.get(pending.place).socket.executeAll(pending.operations);
    const failed = new Set<number>();
    for (const [operation, error] of refused) {
      const owner = pending.owners[operation]!;
      const step = pending.steps[owner]!;
      if (failed.has(owner) || isHarmless(step, error)) continue;
      failed.add(owner);
      this.#fail(step, error);
    }
    for (const [owner, step] of pending.steps.entries()) {
      if (step.kind === "replace-address" && isIpv6(step.object.prefix) && !failed.has(owner)) this.fresh.push(step);
    }
    if (pending.steps.some(({ kind }) => kind === "remove-link")) this.#handles.forgetIndexes();
  }

  #collect(step: SocketStep): void {
    if (this.#pending?.place !== step.place) this.flush();
    // Removing a link can also remove links whose index a later step looks up, so the removals are sent first.
    if (this.#pending && step.kind !== "remove-link" && this.#pending.steps.at(-1)?.kind === "remove-link")
      this.flush();
    const operations = this.#operations(step);
    this.#pending ??= { place: step.place, steps: [], operations: [], owners: [] };
    const owner = this.#pending.steps.push(step) - 1;
    for (const operation of operations) {
      this.#pending.operations.push(operation);
      this.#pending.owners.push(owner);
    }
  }

  #operations(step: SocketStep): readonly RouteOperation[] {
    try {
      return operationsOf(step, (link) => this.#handles.indexOf(step.place, link));
    } catch (error) {
      if (isRemoval(step) && error instanceof NetlinkError && NOT_FOUND_CODES.has(error.code)) return [];
      throw error;
    }
  }

  #execute(step: Exclude<Step, SocketStep>): void {
    switch (step.kind) {
      case "create-namespace":
        createNamespace(step.place).close();
        return;
      case "remove-namespace":
        this.#handles.close(step.place);
        removeNamespace(step.place);
        return;
      case "create-bridge":
        this.#handles.get(step.place).socket.execute(
          addLink({
            kind: "bridge",
            name: step.link,
            ...(step.index === undefined ? {} : { index: step.index }),
            mac: step.mac,
            bridge: { stp: false, multicastSnooping: false },
          }),
        );
        return;
      case "create-vxlan":
        this.#createVxlan(step);
        return;
      case "create-veth": {
        const { link, mtu, peer } = step;
        const namespaceFd = this.#handles.get(peer.place).fd;
        const end = {
          name: peer.link,
          mtu,
          namespaceFd,
          ...(peer.mac !== undefined && { mac: peer.mac }),
          ...(isSharedNamespace(peer.place) && { group: OWN_LINK_GROUP }),
        };
        this.#handles.get(step.place).socket.execute(addLink({ kind: "veth", name: link, mtu, peer: end }));
        return;
      }
      case "set-sysctl":
        this.#setSysctl(step);
    }
  }

  #createVxlan(step: Extract<Step, { readonly kind: "create-vxlan" }>): void {
    const { link, mtu, vni, port, sourcePort, local, local6, place, underlay = HOST, lowerIndex } = step;
    // The request goes through a socket of the underlay's namespace, so that the device's UDP socket is there. The device is
    // created in its final namespace.
    const operation = addLink({
      kind: "vxlan",
      name: link,
      // Some kernels refuse an MTU above that of Ethernet in this request, but accept it afterwards.
      ...(mtu > ETHERNET_MTU ? {} : { mtu }),
      namespaceFd: this.#handles.get(place).fd,
      vxlan: {
        ...(local === undefined ? {} : { local }),
        ...(local6 === undefined ? {} : { local6 }),
        vni,
        port,
        ...(sourcePort === undefined ? {} : { sourcePorts: { low: sourcePort, high: sourcePort + 1 } }),
        ...(lowerIndex === undefined ? {} : { lowerIndex }),
        learning: false,
        proxy: true,
        l2Miss: false,
        l3Miss: false,
      },
    });
    const { socket } = this.#handles.get(underlay);
    for (;;) {
      try {
        socket.execute(operation);
        break;
      } catch (error) {
        if (!(error instanceof NetlinkError && error.code === "EEXIST")) throw error;
        this.#releaseVni(step, error);
      }
    }
    if (mtu > ETHERNET_MTU) this.#handles.get(place).socket.execute(setLink({ name: link }, { mtu }));
    if (lowerIndex !== undefined) inNamespace(this.#handles.get(place).fd, () => dropReceived(link));
  }

  /**
   * Removes the stale devices with the VNI that this node or its former dockerd has left, or waits for a device that is being deleted.
   * @returns when another attempt is worthwhile
   * @throws VniTakenError when another program's device has the VNI, or the time to wait is used up
   */
  #releaseVni(
    { vni, port, place, underlay = HOST }: Extract<Step, { readonly kind: "create-vxlan" }>,
    refusal: NetlinkError,
  ): void {
    const { fd } = this.#handles.get(underlay);
    const networkId = parseNamespaceName(place)?.id;
    if (networkId !== undefined && inNamespace(fd, () => removeDockerVxlans(networkId, vni, port))) return;
    const holders = inNamespace(fd, () => findVniHolders(this.#nodeId, vni, port, underlay));
    const stale = holders.filter((holder) => holder.ours && holder.place !== place);
    if (stale.length > 0) {
      for (const holder of stale) removeVniHolder(holder);
      this.#handles.forgetIndexes();
    } else if (holders.length === 0 && this.#remainingWaitMs > 0) {
      // The kernel deletes the devices of a removed namespace some time after the namespace itself.
      this.#remainingWaitMs -= VNI_RETRY_INTERVAL_MS;
      pause(VNI_RETRY_INTERVAL_MS);
    } else {
      throw new VniTakenError(vni, port, holders, refusal);
    }
  }

  #setSysctl({ place, object }: Extract<Step, { readonly kind: "set-sysctl" }>): void {
    const { path, value, optional } = object;
    try {
      inNamespace(this.#handles.get(place).fd, () => writeFileSync(sysctlFile(path), value ?? ""));
    } catch (error) {
      if (optional && (error as NodeJS.ErrnoException).code === "ENOENT") return;
      throw error;
    }
  }

  #fail(step: Step, error: unknown): void {
    if (!(error instanceof Error)) throw error;
    for (const made of madeBy(step)) this.#broken.add(made);
    this.failures.push(refusedStep(step, error, advice(step, error)));
  }

  #failedDependency(step: Step): string | undefined {
    if (this.#broken.size === 0) return undefined;
    for (const { key, text } of dependenciesOf(step)) if (this.#broken.has(key)) return text;
    return undefined;
  }
}

function isSocketStep(step: Step): step is SocketStep {
  switch (step.kind) {
    case "create-namespace":
    case "remove-namespace":
    case "create-bridge":
    case "create-vxlan":
    case "create-veth":
    case "set-sysctl":
      return false;
    default:
      return true;
  }
}

function isRemoval({ kind }: Step): boolean {
  return kind.startsWith("remove-");
}

/** Whether the error only says that the object to remove does not exist, or that the rule to add exists already. */
function isHarmless(step: SocketStep, { code }: NetlinkError): boolean {
  return (isRemoval(step) && NOT_FOUND_CODES.has(code)) || (step.kind === "add-rule" && code === "EEXIST");
}

/** The namespaces and links that a step creates, and that other steps may need. */
function madeBy(step: Step): readonly string[] {
  switch (step.kind) {
    case "create-namespace":
      return [step.place];
    case "create-bridge":
    case "create-vxlan":
      return [linkKey(step.place, step.link)];
    case "create-veth":
      return [linkKey(step.place, step.link), linkKey(step.peer.place, step.peer.link)];
    default:
      return [];
  }
}

interface Dependency {
  readonly key: string;
  readonly text: string;
}

function dependenciesOf(step: Step): readonly Dependency[] {
  const needs: Dependency[] = [{ key: step.place, text: describeNamespace(step.place) }];
  const needLink = (link: string) => needs.push({ key: linkKey(step.place, link), text: `link ${link}` });
  if ("object" in step && "link" in step.object) needLink(step.object.link);
  if (step.kind === "set-link") {
    needLink(step.link);
    if (step.change.master) needLink(step.change.master);
  }
  if (step.kind === "create-veth") needs.push({ key: step.peer.place, text: describeNamespace(step.peer.place) });
  return needs;
}

function linkKey(place: NamespaceKey, link: string): string {
  return `${place} ${link}`;
}

const TUNNELS: ReadonlySet<string> = new Set([VXLAN, VXLAN_SENDER]);

function advice(step: Step, error: Error): string {
  if (!("code" in error)) return "";
  if (step.kind === "create-bridge" && error.code === "EEXIST") return " (a link of another type has this name)";
  if (step.kind === "set-link" && TUNNELS.has(step.link) && error.code === "EADDRINUSE") {
    return " (the VXLAN port is in use by another program)";
  }
  return "";
}
