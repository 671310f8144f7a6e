/** Follows a client of a published port through the host's routes and firewalls. Nothing is sent. */
import type { Family } from "../../../../ipvs/family.js";
import { firewallsOf, readRuleset, withOurs } from "../../../../netns/host-firewall/firewalls.js";
import { GATEWAY_BRIDGE } from "../../../../overlay/names.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import {
  type ClientWay,
  FollowClientRequest_Delivery as Delivery,
  type FollowClientRequest,
  type FollowClientResponse,
} from "../../../api/generated/tswarm/v1/probe.js";
import { ruleTexts } from "../../../firewall/native-ports.js";
import { closingRule, outcomeOf, type Path, ruleAgainstAnswers, unclearRules } from "../../../firewall/outcome.js";
import { canonicalIp, scopeOf } from "../../../model/network/address.js";
import { coversAddress } from "../../../model/ports/host-address.js";
import { PROTOCOLS } from "../../../model/ports/ports.js";
import { invalidArgument, notFound } from "../../../rpc/status-error.js";
import type { HostAddress } from "../../network/rules/host-uplinks.js";
import { INGRESS_SANDBOX } from "../../network/wanted/node-wanted.js";
import { HostRoutes } from "./host-routes.js";

const MAX_WAYS = 16;

/** @param gatewayAddress returns a sandbox's address on the gateway bridge @throws StatusError, NetlinkError, PacketFilterError */
export function followClient(
  request: FollowClientRequest,
  gatewayAddress: (sandboxId: string) => string | undefined = () => undefined,
): FollowClientResponse {
  const { client, port, delivery, taskId } = request;
  if (
    client !== canonicalIp(client) ||
    scopeOf(client) !== "global" ||
    !port ||
    !Object.hasOwn(PROTOCOLS, port.protocol)
  ) {
    throw invalidArgument("the request must specify a client's IP address, and a port");
  }
  const sandbox = delivery === Delivery.LOCAL ? undefined : gatewayAddress(taskId || INGRESS_SANDBOX);
  if (!sandbox && delivery !== Delivery.LOCAL) {
    throw notFound(`${taskId ? "the task" : "the routing mesh"} has no address on ${GATEWAY_BRIDGE}`);
  }
  const family: Family = client.includes(":") ? "ip6" : "ip";
  const address = delivery !== Delivery.FORWARDED ? undefined : family === "ip" ? sandbox : pairedIpv6(sandbox!);
  const target = address === undefined ? undefined : { link: GATEWAY_BRIDGE, address, port: port.targetPort };
  using routes = new HostRoutes(family);
  using ofRelay = new HostRoutes("ip");
  const relayFault = delivery === Delivery.RELAYED ? ofRelay.toSandbox({ destination: sandbox! }) : undefined;
  const ruleset = readRuleset(family, GATEWAY_BRIDGE, ruleTexts);
  const firewalls = firewallsOf(ruleset, (table) => withOurs(table, GATEWAY_BRIDGE));
  const published = { protocol: port.protocol, port: port.publishedPort } as Path["port"];
  const links = routes.linksOf(client);
  const ways = calledAddresses(request, links, routes.addresses).map((hostAddress): ClientWay => {
    const path = { firewalls, hostAddress, port: published, target };
    const outcome = outcomeOf(path, client);
    return {
      ...hostAddress,
      routeFault: routes.between(client, hostAddress, address) ?? relayFault,
      blockedBy: outcome.state === "closed" ? closingRule(outcome) : (ruleAgainstAnswers(path, client) ?? ""),
      unclearRules: [...unclearRules(outcome)],
    };
  });
  return { links: [...links], ways };
}

/** Pairs the links by which a client arrives with the addresses at which the port is open there. The function is pure. */
export function calledAddresses(
  { port, address: asked }: Pick<FollowClientRequest, "port" | "address">,
  links: readonly string[],
  addresses: readonly HostAddress[],
): readonly HostAddress[] {
  const only = port?.addresses ?? [];
  // The loopback has the addresses that float between hosts.
  const ways = links.flatMap((link) =>
    addresses
      .filter((own) => (asked ? own.address === asked : own.link === link || (own.link === "lo" && only.length > 0)))
      .map(({ address }) => ({ link, address })),
  );
  const isOpen = ({ link, address }: HostAddress): boolean =>
    only.length === 0 || only.some((one) => coversAddress(one, { interfaceName: link, address }));
  return ways.filter(isOpen).slice(0, MAX_WAYS);
}
