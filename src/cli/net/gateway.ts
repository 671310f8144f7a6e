/** Implements `tsctl net gateway [SUBNET]`. */
import { LocalNodeService } from "../../api/generated/tswarm/v1/node.js";
import { CHOOSE_GATEWAY, describeGatewayClashes } from "../../model/network/gateway-subnet.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";
import { printWarnings } from "../render/warnings.js";
import { parseGatewaySubnet } from "../values/gateway-subnet.js";

const gateway: Action = async (invocation) => {
  const { args, settings, terminal } = invocation;
  const [text] = args;
  const subnet = text === undefined || text === "auto" ? undefined : parseGatewaySubnet(text, "SUBNET");
  const node = await invocation.connectNode();
  if (text !== undefined) await node.call(LocalNodeService.setGateway, { subnet }, settings.longTimeoutMs);
  const status = await node.call(LocalNodeService.getGateway, {}, settings.longTimeoutMs);
  if (status.subnet === "")
    throw new CommandError(`no free subnet was found for the gateway bridge tswarm0; ${CHOOSE_GATEWAY}`);
  if (settings.format === "json") printJson(invocation, status);
  else terminal.write(`${status.subnet}\n`);
  if (status.clashes.length === 0) return;
  const advice = 'to give the bridge an unused subnet, run "tsctl net gateway SUBNET"';
  printWarnings(terminal, [`${describeGatewayClashes(status)}; ${advice}`]);
};

export const NET_GATEWAY_COMMAND: CommandDefinition = {
  helpText: `
Run it on the host itself. SUBNET is an unused IPv4 subnet, or auto.
Tasks keep running through a change, but their connections to the outside and
those through this node's published ports break.

Examples:
  tsctl net gateway
  tsctl net gateway 192.168.240.0/20`,
  run: gateway,
};
