/** Makes one TCP connection from a namespace, and finds out what else passes the same way. No data is sent. */
import { AF } from "../../../../ipvs/family.js";
import { RouteSocket } from "../../../../native-bindings/index.js";
import { NetlinkError } from "../../../../native-bindings/netlink/errors.js";
import { echo } from "../../../../netns/echo.js";
import { connectTcp, inNamespace } from "../../../../netns/index.js";
import { ETHERNET_MTU } from "../../../../overlay/mtu.js";
import {
  type ConnectResult,
  type ConnectTarget,
  type FirewallVerdict,
  ConnectResult_Outcome as Outcome,
} from "../../../api/generated/tswarm/v1/connection_check.js";
import { scopeOf } from "../../../model/network/address.js";
import type { TaskCall } from "../../probe/routes/follow-call.js";

/** It allows for a second SYN, and for the three seconds after which the kernel finds that no neighbour has an address. */
const CONNECT_TIMEOUT_MS = 3300;
const FOLLOW_UP_TIMEOUT_MS = 750;
/** Many outside hosts answer no echo request, so a connection that has had its answer waits only this much longer. */
const ECHO_GRACE_MS = 150;
const SMALL_BYTES = 84;
const DISCARD_PORT = 9;

const FAILURES: Readonly<Record<string, Outcome>> = {
  ECONNREFUSED: Outcome.REFUSED,
  // The handshake has passed, and the program has closed the connection at once.
  ECONNRESET: Outcome.CONNECTED,
  ETIMEDOUT: Outcome.SILENT,
  EADDRNOTAVAIL: Outcome.NO_ROUTE,
  EPERM: Outcome.FORBIDDEN,
};

/** @param follow says what the host's firewall does with a connection */
export async function tryTarget(
  namespace: number,
  target: ConnectTarget,
  port: number,
  follow: (call: TaskCall) => FirewallVerdict | undefined = () => undefined,
): Promise<ConnectResult> {
  const { address, echoAddress, triesOtherPort } = target;
  const route = routeTo(namespace, address);
  if ("errorCode" in route) return { ...NOTHING, outcome: Outcome.NO_ROUTE, ...route };
  const startMs = performance.now();
  const { outcome, errorCode } = await connect(namespace, address, port, CONNECT_TIMEOUT_MS);
  const elapsedMs = Math.round(performance.now() - startMs);
  const isAnswered = hasAnswered({ outcome });
  const echoMs = isAnswered ? Math.min(ECHO_GRACE_MS + 3 * elapsedMs, FOLLOW_UP_TIMEOUT_MS) : FOLLOW_UP_TIMEOUT_MS;
  const [answersEcho, answersOtherPort] = await Promise.all([
    echoAddress !== "" && echo(namespace, echoAddress, SMALL_BYTES, echoMs).then((one) => one === "answered", no),
    triesOtherPort && !isAnswered && connect(namespace, address, DISCARD_PORT, FOLLOW_UP_TIMEOUT_MS).then(hasAnswered),
  ]);
  const isLost =
    answersEcho &&
    outcome === Outcome.CONNECTED &&
    (await echo(namespace, echoAddress, route.mtu, FOLLOW_UP_TIMEOUT_MS).then((one) => one === "silent", no));
  const lostBytes = isLost ? route.mtu : 0;
  const { source, isOnLink } = route;
  const firewall = source && outcome !== Outcome.CONNECTED ? follow({ ...target, source, port }) : undefined;
  return { outcome, errorCode, elapsedMs, isOnLink, answersEcho, answersOtherPort, lostBytes, firewall };
}

const NOTHING = { elapsedMs: 0, isOnLink: false, answersEcho: false, answersOtherPort: false, lostBytes: 0 };

/** An echo request that the namespace's own rules reject has no answer either. */
const no = (): boolean => false;

type Ending = Pick<ConnectResult, "outcome" | "errorCode">;

function hasAnswered({ outcome }: Ending): boolean {
  return outcome === Outcome.CONNECTED || outcome === Outcome.REFUSED;
}

interface Way {
  readonly mtu: number;
  readonly isOnLink: boolean;
  /** The address of the link. On the gateway bridge, the sandbox translates the socket's source to it. */
  readonly source: string | undefined;
}

function routeTo(namespace: number, destination: string): Way | { errorCode: string } {
  return inNamespace(namespace, () => {
    using socket = RouteSocket.open();
    try {
      const { linkIndex, gateway, preferredSource } = socket.routeTo({ destination });
      // connect(2) would give EADDRNOTAVAIL here too. Ruling that out leaves it one meaning: no free source port.
      if (preferredSource === undefined && destination.includes(":")) return { errorCode: "ENETUNREACH" };
      const link = linkIndex === undefined ? undefined : socket.link({ index: linkIndex });
      const own = link ? socket.addresses({ family: AF[destination.includes(":") ? "ip6" : "ip"], linkIndex }) : [];
      const source = own.find(({ address }) => scopeOf(address) === "global")?.address;
      return { mtu: link?.mtu ?? ETHERNET_MTU, isOnLink: gateway === undefined, source };
    } catch (error) {
      if (error instanceof NetlinkError) return { errorCode: error.code };
      throw error;
    }
  });
}

function connect(namespace: number, address: string, port: number, timeoutMs: number): Promise<Ending> {
  const socket = connectTcp(namespace, { address, port });
  let timer: NodeJS.Timeout | undefined;
  return new Promise<Ending>((resolve) => {
    timer = setTimeout(resolve, timeoutMs, { outcome: Outcome.SILENT });
    socket.on("connect", () => resolve({ outcome: Outcome.CONNECTED }));
    socket.on("error", ({ code = "" }: NodeJS.ErrnoException) =>
      resolve({ outcome: FAILURES[code] ?? Outcome.UNREACHABLE, errorCode: code }),
    );
  }).finally(() => {
    clearTimeout(timer);
    socket.destroy();
  });
}
