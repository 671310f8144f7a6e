/**
 * Keeps clear text apart from encrypted networks, by routing and namespaces instead of packet filter rules:
 *
 * - What the networks' VXLAN devices send is routed to a link that drops everything. The policies of IPsec give encrypted datagrams a route of their own.
 * - The devices that receive are in a namespace in which nothing arrives but what the networks' associations have decrypted.
 *
 * The isolation therefore fails closed when rules, policies or associations are flushed, and it outlives the agent.
 */
import { readFileSync, writeFileSync } from "node:fs";
import {
  addLink,
  deleteAddress,
  deleteLink,
  type Link,
  type RouteOperation,
  RouteSocket,
  replaceAddress,
  setLink,
  splitPrefix,
} from "../native-bindings/route/index.js";
import { createNamespace, inNamespace, namespaceExists, openNamespace, removeNamespace } from "../netns/namespace.js";
import { readSysctl, sysctlFile, writeSysctl, writeSysctls } from "../netns/sysctl.js";
import { BLACKHOLE, BLACKHOLE_INDEX, DECRYPTED, decryptedNamespace, INTERFACE_ID } from "./identity.js";
import { type ActualIsolation, type IsolationDevice, type IsolationStep, planIsolation } from "./isolation-plan.js";

/** MTU of the blackhole link: the size of the largest IPv4 packet, so that it never limits the VXLAN devices above it. */
const BLACKHOLE_MTU = 65_535;
const LOOPBACK = "lo";
const IPV6_OFF = "net/ipv6/conf/default/disable_ipv6";
/** The namespace has no route to where datagrams come from, so the reverse path is not checked. */
const NO_REVERSE_PATH = { "net/ipv4/conf/all/rp_filter": 0, "net/ipv4/conf/default/rp_filter": 0 } as const;

export class Isolation {
  readonly #namespaceName: string;

  constructor(nodeId: string) {
    this.#namespaceName = decryptedNamespace(nodeId);
  }

  /**
   * Creates and repairs the devices, or removes them. The thread must be in the host's namespace.
   * @param localAddress the address to which other nodes send; absent when no network of the node is encrypted
   * @throws NetlinkError, NamespaceError, SystemCallError
   */
  apply(localAddress: string | undefined): void {
    for (const step of planIsolation(this.#observe(), localAddress)) this.#execute(step);
  }

  /** Returns how many datagrams were dropped because nothing would have encrypted them; undefined when nothing drops them. */
  droppedSent(): bigint | undefined {
    using socket = RouteSocket.open();
    const link = socket.link({ name: BLACKHOLE });
    return link?.kind === "dummy" && link.up ? sentPackets(BLACKHOLE) : undefined;
  }

  #observe(): ActualIsolation {
    using host = RouteSocket.open();
    const found = {
      ...optional("blackhole", host.link({ name: BLACKHOLE })),
      ...optional("unmoved", host.link({ name: DECRYPTED })),
    };
    if (!namespaceExists(this.#namespaceName)) return { ...found, hasNamespace: false, addresses: [] };
    using namespace = openNamespace(this.#namespaceName);
    using socket = inNamespace(namespace, () => RouteSocket.open());
    return {
      ...found,
      hasNamespace: true,
      ...optional("decrypted", socket.link({ name: DECRYPTED })),
      addresses: socket.addresses().map(({ address, prefixLength }) => `${address}/${prefixLength}`),
    };
  }

  #execute(step: IsolationStep): void {
    using host = RouteSocket.open();
    switch (step.kind) {
      case "create-blackhole":
        host.execute(addLink({ kind: "dummy", name: BLACKHOLE, index: BLACKHOLE_INDEX, mtu: BLACKHOLE_MTU }));
        return;
      case "remove-blackhole":
        host.execute(deleteLink({ name: BLACKHOLE }));
        return;
      case "set-blackhole-up":
        // With IPv6 on, the kernel would send neighbour discovery packets on the link, which would count as dropped datagrams.
        disableIpv6(BLACKHOLE);
        host.execute(setLink({ name: BLACKHOLE }, { up: true }));
        return;
      case "create-namespace":
        createNamespace(this.#namespaceName).close();
        return;
      case "remove-namespace":
        removeNamespace(this.#namespaceName);
        return;
      case "remove-unmoved":
        host.execute(deleteLink({ name: DECRYPTED }));
        return;
      case "create-decrypted": {
        using namespace = openNamespace(this.#namespaceName);
        writeSysctls(namespace, NO_REVERSE_PATH);
        if (readSysctl(namespace, IPV6_OFF) !== undefined) writeSysctl(namespace, IPV6_OFF, 1);
        // The device serves the associations of the namespace that it was created in, wherever it is moved to.
        host.execute(addLink({ kind: "xfrm", name: DECRYPTED, interfaceId: INTERFACE_ID }));
        host.execute(setLink({ name: DECRYPTED }, { namespaceFd: namespace.fd }));
        return;
      }
      default: {
        using namespace = openNamespace(this.#namespaceName);
        using socket = inNamespace(namespace, () => RouteSocket.open());
        socket.execute(operationInside(step, socket));
      }
    }
  }
}

/** The steps within the namespace in which decrypted datagrams arrive. */
type InnerStep = Extract<
  IsolationStep,
  { readonly kind: "remove-decrypted" | "set-decrypted-up" | "add-address" | "remove-address" }
>;

function operationInside(step: InnerStep, socket: RouteSocket): RouteOperation {
  switch (step.kind) {
    case "remove-decrypted":
      return deleteLink({ name: DECRYPTED });
    case "set-decrypted-up":
      return setLink({ name: DECRYPTED }, { up: true });
    default: {
      const { address, length } = splitPrefix(step.prefix);
      const object = { linkIndex: socket.linkIndex(LOOPBACK), address, prefixLength: length };
      return step.kind === "add-address" ? replaceAddress(object) : deleteAddress(object);
    }
  }
}

function optional<K extends string>(name: K, link: Link | undefined): { readonly [key in K]?: IsolationDevice } {
  if (!link) return {};
  const { kind, index, up, interfaceId } = link;
  const device: IsolationDevice = { kind, index, up, ...(interfaceId !== undefined && { interfaceId }) };
  return { [name]: device } as { readonly [key in K]?: IsolationDevice };
}

function disableIpv6(link: string): void {
  try {
    writeFileSync(sysctlFile(`net/ipv6/conf/${link}/disable_ipv6`), "1");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}

/** Returns the number of packets that a device of the thread's namespace has sent. */
function sentPackets(device: string): bigint {
  const line = readFileSync("/proc/thread-self/net/dev", "utf8")
    .split("\n")
    .find((one) => one.trimStart().startsWith(`${device}:`));
  const fields =
    line
      ?.slice(line.indexOf(":") + 1)
      .trim()
      .split(/\s+/) ?? [];
  return BigInt(fields[SENT_PACKETS_FIELD] ?? 0);
}

/** In /proc/net/dev there are eight fields of what was received, then bytes and packets of what was sent. */
const SENT_PACKETS_FIELD = 9;
