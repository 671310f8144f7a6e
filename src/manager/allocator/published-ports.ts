/**
 * Allocates the ports that are published on every node. Each protocol has its own number space. Chosen ports are taken as they are, and others
 * get a number from 30000–32767 in order. Ports that are published in host mode are left to the scheduler and pass through.
 */
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { AllocationError } from "./allocation-error.js";
import { SparseBitmap } from "./sparse-bitmap.js";

/** The dynamic port range is SwarmKit's. It ends just below Linux's default ephemeral ports, which begin at 32768. */
const FIRST_DYNAMIC = 30_000;
const LAST_DYNAMIC = 32_767;
const LAST_PORT = 65_535;
const PORT = { kind: "port", id: "" } as const;

interface ProtocolSpace {
  readonly taken: SparseBitmap;
  readonly owners: Map<number, string>;
  cursor: number;
}

export class PublishedPorts {
  readonly #spaces = new Map<Protocol, ProtocolSpace>();
  readonly #held = new Map<string, readonly PortConfig[]>();

  /**
   * Allocates the ports of a service's specification. Ports that the service held and no longer needs are released.
   * @param wanted the ports of the specification; undefined keeps everything as it is
   * @param current the ports that the service has so far; a port without a chosen number keeps its number
   * @param listened returns the ports of the hosts' programs, such as "tcp/30000", which are not chosen
   * @returns the ports with their numbers
   * @throws AllocationError when a port is not available; nothing has changed then
   */
  allocate(
    serviceId: string,
    wanted: readonly PortConfig[] | undefined,
    current: readonly PortConfig[],
    listened: () => readonly string[] = () => [],
  ): readonly PortConfig[] {
    if (wanted === undefined) return current;
    const granted = new Map<PortConfig, PortConfig>();
    const claimed = new Set<string>();
    const claim = (port: PortConfig, number: number) => {
      this.#check(serviceId, port.protocol, number, claimed);
      claimed.add(portKey(port.protocol, number));
      granted.set(port, { ...port, publishedPort: number });
    };
    const allocated = wanted.filter(isAllocated);
    for (const port of allocated) if (port.publishedPort > 0) claim(port, port.publishedPort);
    let ofPrograms: ReadonlySet<string> | undefined;
    const isAvoided = (protocol: Protocol, number: number) => {
      ofPrograms ??= new Set(listened());
      return claimed.has(portKey(protocol, number)) || ofPrograms.has(`${Protocol[protocol]?.toLowerCase()}/${number}`);
    };
    const sticky = wanted.length === current.length;
    for (const port of allocated.filter(({ publishedPort }) => publishedPort === 0)) {
      const kept = sticky ? keptNumber(port, current, claimed) : undefined;
      claim(port, kept ?? this.#nextDynamic(port.protocol, isAvoided));
    }
    const result = wanted.map((port) => granted.get(port) ?? port);
    this.#hold(serviceId, result);
    if (!sticky || current.length === 0) return result;
    const isDynamic = (_port: PortConfig, index: number) =>
      isAllocated(wanted[index]!) && wanted[index]!.publishedPort === 0;
    return [...result.filter((port, index) => !isDynamic(port, index)), ...result.filter(isDynamic)];
  }

  /**
   * Registers the ports that a service has already.
   * @throws AllocationError when another service has them
   */
  restore(serviceId: string, ports: readonly PortConfig[]): void {
    let conflict: unknown;
    const own = ports.filter(isAllocated).filter((port) => {
      try {
        this.#check(serviceId, port.protocol, port.publishedPort, new Set());
        return true;
      } catch (error) {
        conflict ??= error;
        return false;
      }
    });
    // The other ports must not look free because of one that is not the service's own.
    this.#hold(serviceId, own);
    if (conflict !== undefined) throw conflict;
  }

  release(serviceId: string): void {
    this.#hold(serviceId, []);
  }

  #hold(serviceId: string, ports: readonly PortConfig[]): void {
    for (const port of this.#held.get(serviceId) ?? []) {
      const space = this.#space(port.protocol);
      space.taken.delete(port.publishedPort);
      space.owners.delete(port.publishedPort);
    }
    const held = ports.filter(isAllocated);
    for (const port of held) {
      const space = this.#space(port.protocol);
      space.taken.add(port.publishedPort);
      space.owners.set(port.publishedPort, serviceId);
    }
    if (held.length > 0) this.#held.set(serviceId, held);
    else this.#held.delete(serviceId);
  }

  #check(serviceId: string, protocol: Protocol, number: number, claimed: ReadonlySet<string>): void {
    const port = `${number}/${Protocol[protocol]?.toLowerCase()}`;
    const refusal = (text: string) => ({ kind: "port-refused", port, text }) as const;
    if (number < 1 || number > LAST_PORT) throw new AllocationError(refusal(`must be between 1 and ${LAST_PORT}`));
    if (claimed.has(portKey(protocol, number))) throw new AllocationError(refusal("is published twice"));
    const owner = this.#space(protocol).owners.get(number);
    if (owner !== undefined && owner !== serviceId) {
      throw new AllocationError(refusal(`is already published by service ${owner}`), PORT);
    }
  }

  #nextDynamic(protocol: Protocol, isAvoided: (protocol: Protocol, number: number) => boolean): number {
    const space = this.#space(protocol);
    const free = (from: number, end: number) => {
      let candidate = space.taken.nextAbsent(from, end);
      while (candidate !== undefined && isAvoided(protocol, candidate)) {
        candidate = space.taken.nextAbsent(candidate + 1, end);
      }
      return candidate;
    };
    const number = free(space.cursor, LAST_DYNAMIC + 1) ?? free(FIRST_DYNAMIC, space.cursor);
    if (number === undefined) {
      const range = `${FIRST_DYNAMIC}–${LAST_DYNAMIC}`;
      throw new AllocationError({ kind: "no-port", protocol: Protocol[protocol]!, range }, PORT);
    }
    space.cursor = number + 1;
    return number;
  }

  #space(protocol: Protocol): ProtocolSpace {
    return getOrAdd(this.#spaces, protocol, () => ({
      taken: new SparseBitmap(LAST_PORT + 1),
      owners: new Map(),
      cursor: FIRST_DYNAMIC,
    }));
  }
}

export function isAllocated(port: PortConfig): boolean {
  return port.publishMode === PublishMode.INGRESS;
}

/** The number that the same port (by name, protocol and target) has so far. */
function keptNumber(
  port: PortConfig,
  current: readonly PortConfig[],
  claimed: ReadonlySet<string>,
): number | undefined {
  return current.find(
    (other) =>
      isAllocated(other) &&
      other.name === port.name &&
      other.protocol === port.protocol &&
      other.targetPort === port.targetPort &&
      !claimed.has(portKey(other.protocol, other.publishedPort)),
  )?.publishedPort;
}

function portKey(protocol: Protocol, number: number): string {
  return `${number}/${protocol}`;
}
