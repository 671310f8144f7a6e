/** The parts that exchange rows with a manager, and take its calls. */
import { CallServer } from "../../../agent/calls/call-server.js";
import { LinkClient } from "../../../agent/link/link-client.js";
import { RelayDirectory } from "../../../agent/link/relay-directory.js";
import { type AnswersByName, dnsItems } from "../../../agent/network/inspect/dns-items.js";
import { withItems } from "../../../agent/network/inspect/item-summary.js";
import { ObserveResult } from "../../../api/generated/tswarm/v1/link.js";
import { rowOwnerOf } from "../agent-description.js";
import type { Part, PartContext } from "../part.js";

export function relay({ options, dataPlane, facts, parts }: PartContext): Part<RelayDirectory> {
  const identity = { ...rowOwnerOf(options, facts()), hostname: options.settings.hostname };
  const { balancesIpv6 } = facts();
  const offers = new RelayDirectory(identity, async (request) => {
    // This is how a leader asks for a sign of life. Reading the kernel for each would delay the real questions.
    if (request.requestId === 0 && request.networkId === "none") return ObserveResult.create();
    const result = await dataPlane.observe(request);
    if (result.nextSandboxId !== undefined) return result;
    const answers: AnswersByName["answers"] = (...question) => parts.names.answers(...question);
    const known = { networks: parts.network.networks, answers };
    return {
      ...withItems(result, dnsItems(parts.gossip.directory.view(), known, balancesIpv6, request)),
      paths: [...result.paths, ...parts.ports.hidden(request.serviceId)],
    };
  });
  return { offers, stop: () => offers.close() };
}

export function link({ options: { log }, parts, all }: PartContext): Part<LinkClient> {
  let calls: CallServer | undefined;
  const offers = new LinkClient({
    directory: parts.relay,
    calls: { take: (...call) => calls!.take(...call) },
    open: () => parts.managers.link(),
    random: Math.random,
    log,
  });
  return {
    offers,
    start: () => {
      const handlers = all().flatMap((part) => part.handlers ?? []);
      calls = new CallServer(handlers, log);
    },
    // A cloned machine, which no manager accepts as this node, must not publish endpoints for its tasks either.
    onRegistered: () => offers.start(),
    stop: () => {
      offers.stop();
      return calls?.stop();
    },
  };
}
