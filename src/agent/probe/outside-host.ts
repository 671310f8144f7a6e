/**
 * Creates a network namespace that is not part of the cluster, connected to this host like a machine of its LAN: what it sends
 * passes the host's whole packet filter. It disappears when its descriptor is closed, whatever happens to this process.
 */
import { closeSync, openSync } from "node:fs";
import { RouteSocket, replaceAddress, replaceRoute, rt, setLink } from "../../../native-bindings/index.js";
import { addLink, addRule, deleteRule } from "../../../native-bindings/route/index.js";
import { inNewNetworkNamespace } from "../../../native-bindings/thread-namespace.js";
import { inNamespace } from "../../../netns/index.js";
import { attempt } from "../../async/attempt.js";

/**
 * These addresses are in a subnet that no router forwards (RFC 3927), and no machine picks them by itself: the subnet's first and
 * last 256 addresses are reserved.
 */
const HOST = "169.254.0.1";
const OUTSIDE_HOST = "169.254.0.2";
const PREFIX_LENGTH = 30;
const LINK = "tsw-probe";
/** A VPN's table may take all routes but those of the real LAN. If a crash leaves this rule behind, it matches nothing. */
const WAY_BACK = { priority: 1, destination: `${OUTSIDE_HOST}/32`, table: rt.RT_TABLE_MAIN };

export interface OutsideHost extends Disposable {
  /** The descriptor of the namespace. */
  readonly fd: number;
}

/**
 * Creates the namespace. The thread must be in the host's namespace.
 * @throws NetlinkError EEXIST while another one exists, SystemCallError
 */
export function createOutsideHost(): OutsideHost {
  const fd = inNewNetworkNamespace(() => openSync("/proc/thread-self/ns/net", "r"));
  try {
    using host = RouteSocket.open();
    host.execute(addLink({ kind: "veth", name: LINK, peer: { name: "eth0", namespaceFd: fd } }));
    join(host, LINK, HOST);
    inNamespace(fd, () => {
      using own = RouteSocket.open();
      join(own, "eth0", OUTSIDE_HOST);
      own.execute(replaceRoute({ destination: "0.0.0.0/0", gateway: HOST }));
    });
    const isDiverted = attempt(() => host.routeTo({ destination: OUTSIDE_HOST }))?.table !== rt.RT_TABLE_MAIN;
    if (isDiverted) host.execute(addRule(WAY_BACK));
    const dispose = (): void => {
      closeSync(fd);
      if (!isDiverted) return;
      using socket = RouteSocket.open();
      attempt(() => socket.execute(deleteRule(WAY_BACK)));
    };
    return { fd, [Symbol.dispose]: dispose };
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

function join(socket: RouteSocket, name: string, address: string): void {
  const linkIndex = socket.link({ name })!.index;
  socket.execute(replaceAddress({ linkIndex, address, prefixLength: PREFIX_LENGTH, scope: rt.RT_SCOPE_UNIVERSE }));
  socket.execute(setLink({ name }, { up: true }));
}
