/** Keeps the associations and policies to a node's peers as wanted, in the network namespace of the calling thread. */
import { SystemCallError } from "../native-bindings/system-call-error.js";
import { type Association, XfrmSocket } from "../native-bindings/xfrm/index.js";
import { associationId, type IpsecStep, type ObservedIpsec, planIpsec } from "./plan.js";
import { applySteps } from "./steps.js";
import type { IpsecWanted } from "./wanted.js";

/** Grace period before an unused association is deleted: well above a packet's time in flight, yet short enough that retired keys stop working soon. */
const LINGER_MS = 2000;
const EMPTY_STATE: ObservedIpsec = { associations: [], policies: [] };

export class PeerTunnels {
  /** The associations that nothing needs, with the time at which that was first seen. */
  #unneeded = new Map<string, number>();
  #marks = false;
  /** The number of objects that the last {@link extend} has written. */
  written = 0;

  /** Whether frames have to be marked since the last {@link extend}. */
  get marks(): boolean {
    return this.#marks;
  }

  /**
   * Creates and repairs the associations and policies of all peers.
   * @returns what the kernel refused, one line each
   */
  extend(wanted: IpsecWanted): readonly string[] {
    using socket = XfrmSocket.open();
    const { extend, marks } = planIpsec(dumpState(socket), wanted);
    const refused = applySteps(socket, extend);
    this.written = extend.length;
    this.#marks = marks;
    return refused;
  }

  /**
   * Removes what is not wanted: associations some time after they were last needed.
   * @returns what the kernel refused, and whether nothing is left that is not wanted
   */
  trim(wanted: IpsecWanted): { readonly refused: readonly string[]; readonly isDone: boolean } {
    const { trim } = planIpsec(readState(), wanted);
    const due = this.#dueSteps(trim);
    return { refused: remove(due), isDone: trim.length === 0 };
  }

  /** Reads the kernel's associations and policies, leaving out unused associations that are still within their grace period. */
  observe(): ObservedIpsec {
    const { associations, policies } = readState();
    const now = performance.now();
    const settled = associations.filter(
      (association) => now - (this.#unneeded.get(identityOf(association)) ?? Number.NEGATIVE_INFINITY) > LINGER_MS,
    );
    return { associations: settled, policies };
  }

  /** Removes everything at once. @returns what the kernel refused, one line each */
  clear(): readonly string[] {
    return remove(planIpsec(readState(), undefined).trim);
  }

  #dueSteps(steps: readonly IpsecStep[]): readonly IpsecStep[] {
    const now = performance.now();
    const before = this.#unneeded;
    this.#unneeded = new Map();
    return steps.filter((step) => {
      if (step.kind !== "remove-association") return true;
      const key = identityOf(step.association);
      const since = before.get(key) ?? now;
      this.#unneeded.set(key, since);
      return now - since >= LINGER_MS;
    });
  }
}

function remove(steps: readonly IpsecStep[]): readonly string[] {
  if (steps.length === 0) return [];
  using socket = XfrmSocket.open();
  return applySteps(socket, steps);
}

/** Reads the associations and policies through a new socket. The result is empty on a kernel without IPsec. */
function readState(): ObservedIpsec {
  try {
    using socket = XfrmSocket.open();
    return dumpState(socket);
  } catch (error) {
    if (error instanceof SystemCallError && error.code === "EPROTONOSUPPORT") return EMPTY_STATE;
    throw error;
  }
}

function dumpState(socket: XfrmSocket): ObservedIpsec {
  return { associations: socket.associations(), policies: socket.policies() };
}

function identityOf(association: Association): string {
  return `${associationId(association)} ${association.mark?.mask ?? 0}`;
}
