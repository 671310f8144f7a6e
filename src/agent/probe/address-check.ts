/** Implements tswarm.v1.AddressCheck. Nothing is sent to an address of another host. */
import { request } from "node:http";
import { connect, isIPv6, type Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { checkServerIdentity, connect as connectTls, TLSSocket } from "node:tls";
import {
  AddressAnswer,
  AddressCheckService,
  AddressAnswer_Outcome as Outcome,
} from "../../api/generated/tswarm/v1/address_check.js";
import { within } from "../../async/timeout.js";
import { CHECK_TIMEOUT_MS } from "../../model/ingress/check-results.js";
import { LOCAL_CLIENT, TRIAL_USER_AGENT } from "../../model/ingress/route-urls.js";
import { scopeOf } from "../../model/network/address.js";
import { invalidArgument } from "../../rpc/status-error.js";
import { type CallHandler, unaryHandler } from "../calls/call-handler.js";
import { discardBody } from "../discard-body.js";

/** It allows for a second SYN. */
const CONNECT_TIMEOUT_MS = 2500;
/** The relay for IPv6 accepts every client, and closes the connection when the task refuses its own. */
const RELAY_MS = 200;

export function addressCheck(underlay: {
  readonly address: string;
  readonly boundAddress?: string;
}): readonly CallHandler[] {
  return [
    unaryHandler(AddressCheckService.tryRoute, async ({ url, waitMs }) => {
      if (!/^https?:/.test(url) || !URL.canParse(url)) throw invalidArgument("invalid URL");
      return tryRoute(new URL(url), url.startsWith("https:") ? 443 : 80, Math.min(waitMs, CHECK_TIMEOUT_MS));
    }),
    unaryHandler(AddressCheckService.tryPort, async ({ address, port }) => {
      const host = (address === underlay.address && underlay.boundAddress) || address;
      const isOwn = Object.values(networkInterfaces()).some((all) => all?.some((one) => one.address === host));
      if (!isOwn && scopeOf(host) !== "host") throw invalidArgument("the node does not have this address");
      if (port < 1 || port > 65_535) throw invalidArgument("invalid port");
      return tryPort(host, port);
    }),
  ];
}

export function tryPort(host: string, port: number): Promise<AddressAnswer> {
  const socket = connect({ host, port });
  return whenConnected(socket, async () => {
    const first = new Promise<Outcome>((resolve) => {
      socket.on("data", () => resolve(Outcome.ANSWERED)).on("close", () => resolve(Outcome.CLOSED));
    });
    return { outcome: (isIPv6(host) && (await within(RELAY_MS, first))) || Outcome.ANSWERED };
  });
}

export function tryRoute(url: URL, port: number, waitMs: number): Promise<AddressAnswer> {
  const to = { host: LOCAL_CLIENT, port };
  // The node knows no roots. The caller compares the certificate with the one that the leader has.
  const tls =
    url.protocol === "https:" ? connectTls({ ...to, servername: url.hostname, rejectUnauthorized: false }) : undefined;
  const socket = tls ?? connect(to);
  return whenConnected(socket, async () => {
    const certificate = tls?.getPeerCertificate();
    const fits = certificate && !checkServerIdentity(url.hostname, certificate);
    const answer = new Promise<Partial<AddressAnswer>>((resolve) => {
      const closed = (): void => resolve({ outcome: Outcome.CLOSED });
      const headers = { host: url.hostname, accept: "*/*", "user-agent": TRIAL_USER_AGENT };
      request({ createConnection: () => socket, path: url.pathname + url.search, headers, maxHeaderSize: 1 << 17 })
        .on("response", (body) => {
          discardBody(body, socket);
          resolve({ outcome: Outcome.ANSWERED, status: body.statusCode! });
        })
        .on("error", closed)
        .on("close", closed)
        .end();
    });
    return {
      notAfterMs: fits ? Date.parse(certificate.valid_to) : 0,
      ...((await within(waitMs, answer)) ?? { outcome: Outcome.LATE }),
    };
  });
}

async function whenConnected(socket: Socket, use: () => Promise<Partial<AddressAnswer>>): Promise<AddressAnswer> {
  const connected = new Promise<Outcome>((resolve) => {
    socket.on(socket instanceof TLSSocket ? "secureConnect" : "connect", () => resolve(Outcome.ANSWERED));
    socket.on("error", ({ code, syscall }: NodeJS.ErrnoException) =>
      resolve(code === "ECONNREFUSED" ? Outcome.REFUSED : syscall === "connect" ? Outcome.SILENT : Outcome.CLOSED),
    );
  });
  let answer: Partial<AddressAnswer> = {};
  try {
    const outcome = (await within(CONNECT_TIMEOUT_MS, connected)) ?? Outcome.SILENT;
    answer = outcome === Outcome.ANSWERED ? await use() : { outcome };
    return AddressAnswer.fromPartial(answer);
  } finally {
    // The connection of a page ends with its body.
    if (!answer.status) socket.destroy();
  }
}
