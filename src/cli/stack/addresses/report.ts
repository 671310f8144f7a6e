/**
 * Ends a deployment with what the stack's addresses answer. Nodes try them, since tsctl may have no way there. Nothing
 * here changes the exit status.
 */

import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { type AddressAnswer, AddressCheckService } from "../../../api/generated/tswarm/v1/address_check.js";
import { aborted, within } from "../../../async/timeout.js";
import { CHECK_TIMEOUT_MS, passes } from "../../../model/ingress/check-results.js";
import { serviceRouting } from "../../../model/ingress/http-routes.js";
import { STACK_LABEL } from "../../../model/labels/stack-labels.js";
import { messageParts } from "../../../model/text/message-parts.js";
import type { Connection } from "../../../operations/connection.js";
import { unlessFailed } from "../../../operations/failure.js";
import { getIngress } from "../../../operations/ingress/status.js";
import { listNodes, listServices, listTasks } from "../../../operations/objects.js";
import { poll } from "../../../operations/poll.js";
import { shortList } from "../../../stacks/compose/warnings.js";
import type { Invocation } from "../../invocation.js";
import { detailsText } from "../../render/message.js";
import { visible } from "../../render/table.js";
import { printWarnings } from "../../render/warnings.js";
import { wrap } from "../../render/wrap.js";
import type { Terminal } from "../../terminal.js";
import type { Address } from "./address.js";
import { addressLines, closedPortWarnings, hasFailed, privateAddressNote } from "./lines.js";
import { planAddresses } from "./plan.js";

/** Let's Encrypt usually takes a few seconds. */
const CERTIFICATE_MS = 15_000;
/** A slow application may prolong its deployment by this share, but gets a second in any case. */
const PATIENCE_SHARE = 0.08;
const MIN_PATIENCE_MS = 1000;
/** For the way to the node, and for its connection. */
const CALL_MS = 4000;
/** They are few, because the proxy counts each 503 of its own as a server error. */
const RETRY_PAUSES_MS: readonly number[] = [500, 2500, 7000];
const CALLS_AT_ONCE = 16;

interface Planned {
  readonly addresses: readonly Address[];
  readonly nodes: readonly Node[];
}

const NOTHING: Planned = { addresses: [], nodes: [] };

/** @param beganMs when the deployment began */
export async function reportAddresses(
  { terminal, flags }: Invocation,
  connection: Connection,
  stack: string,
  beganMs: number,
): Promise<void> {
  if (flags.quiet || flags.detach) return;
  const shareMs = Math.round((terminal.now() - beganMs) * PATIENCE_SHARE);
  const patienceMs = Math.min(Math.max(shareMs, MIN_PATIENCE_MS), CHECK_TIMEOUT_MS);
  const interrupt = new AbortController();
  const restore = terminal.onInterrupt(() => interrupt.abort());
  const look: Look = { terminal, connection, patienceMs, signal: interrupt.signal };
  try {
    const { addresses, nodes } = (await unlessFailed(settledAddresses(look, stack))) ?? NOTHING;
    const answers = await tryAll(look, addresses);
    for (const line of addressLines(addresses, answers)) print(terminal, line);
    printWarnings(terminal, closedPortWarnings(answers));
    if (hasFailed(answers))
      terminal.writeError(detailsText({ details: [], hints: [["If that lasts", `tsctl why ${stack}`]] }, terminal));
    const note = privateAddressNote(addresses, nodes);
    if (note) print(terminal, note);
  } finally {
    restore();
  }
}

interface Look {
  readonly terminal: Terminal;
  readonly connection: Connection;
  readonly patienceMs: number;
  /** Ends the waiting, so that what is known is printed. */
  readonly signal: AbortSignal;
}

function print(terminal: Terminal, text: string): void {
  const { headline, ...rest } = messageParts(text);
  const lines = terminal.isScreen ? wrap(visible(headline), terminal.columns()) : [visible(headline)];
  terminal.writeError(`${lines.join("\n")}\n${detailsText(rest, terminal)}`);
}

/** Waits a little for certificates, for the proxies to get them and the routes, and for the tasks' first checks. */
async function settledAddresses(look: Look, stack: string): Promise<Planned | undefined> {
  const { terminal, connection, patienceMs, signal } = look;
  const services = await listServices(connection, { labels: { [STACK_LABEL]: stack } });
  const hasRoutes = services.some(({ spec }) => serviceRouting(spec));
  if (!hasRoutes && !services.some(({ endpoint }) => endpoint?.ports.length)) return NOTHING;
  const listedNodes = listNodes(connection);
  const beganMs = terminal.now();
  let orderingMs: number | undefined;
  return poll({ now: terminal.now, signal: new AbortController().signal }, async () => {
    const [nodes, tasks, ingress] = await Promise.all([
      listedNodes,
      listTasks(connection, { serviceIds: services.map(({ id }) => id), desiredStates: [TaskState.RUNNING] }),
      hasRoutes ? getIngress(connection) : undefined,
    ]);
    const nowMs = terminal.now();
    const addresses = planAddresses({ services, tasks, nodes, ingress, nowMs });
    if (signal.aborted || nowMs - beganMs >= CERTIFICATE_MS) return { addresses, nodes };
    const hosts = new Set(addresses.flatMap((one) => (one.awaits === "certificate" ? one.certificate!.host : [])));
    if (hosts.size > 0) {
      if (orderingMs === undefined)
        print(terminal, `waiting up to ${CERTIFICATE_MS / 1000} s for the certificate of ${shortList([...hosts])}`);
      orderingMs = nowMs;
    }
    const waits = addresses.some(({ awaits }) => awaits) && nowMs - (orderingMs ?? beganMs) < patienceMs;
    return waits ? undefined : { addresses, nodes };
  });
}

/** An address stays without an answer if its node cannot be asked, or if the time is over before its turn. */
async function tryAll(
  look: Look,
  addresses: readonly Address[],
): Promise<ReadonlyMap<Address, AddressAnswer | undefined>> {
  const { terminal, patienceMs, signal } = look;
  const answers = new Map<Address, AddressAnswer | undefined>();
  const waiting = addresses.filter(({ trial }) => trial);
  const endMs = terminal.now() + patienceMs;
  const tryNext = async (): Promise<void> => {
    for (let one = waiting.shift(); one && terminal.now() < endMs && !signal.aborted; one = waiting.shift()) {
      answers.set(one, await unlessFailed(tryAddress(look, one)));
    }
  };
  await Promise.race([Promise.all(Array.from({ length: CALLS_AT_ONCE }, tryNext)), aborted(signal)]);
  return answers;
}

/** A proxy answers 503 until it has learned of a service's first task, which may have passed its check already. */
async function tryAddress({ connection, patienceMs, signal }: Look, address: Address): Promise<AddressAnswer> {
  const trial = address.trial!;
  if (!("url" in trial)) return connection.call(AddressCheckService.tryPort, trial, CALL_MS);
  const ask = (): Promise<AddressAnswer> =>
    connection.call(AddressCheckService.tryRoute, { ...trial, waitMs: patienceMs }, CALL_MS + patienceMs);
  for (const pauseMs of address.checks?.some(passes) ? RETRY_PAUSES_MS : []) {
    const answer = await ask();
    if (answer.status === 503) await within(pauseMs, aborted(signal));
    if (answer.status !== 503 || signal.aborted) return answer;
  }
  return ask();
}
