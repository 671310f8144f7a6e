/** Checks the subnet that the gateway bridge has, or would get. */
import { LocalNodeService } from "../../api/generated/tswarm/v1/node.js";
import { about, type Finding } from "../../model/findings/finding.js";
import { CHOOSE_GATEWAY, describeGatewayClashes } from "../../model/network/gateway-subnet.js";
import { ClientError } from "../../operations/failure.js";
import type { Invocation } from "../invocation.js";

export async function checkGateway(invocation: Invocation): Promise<readonly Finding[]> {
  const { ok, unknown, warning } = about("gateway subnet");
  try {
    const daemon = await invocation.connectNode();
    const status = await daemon.call(LocalNodeService.getGateway, {});
    const { subnet, clashes } = status;
    if (subnet === "")
      return [
        warning("none", "no subnet is free for the bridge tswarm0, so this host cannot join a cluster", CHOOSE_GATEWAY),
      ];
    return [clashes.length > 0 ? warning("clash", describeGatewayClashes(status), CHOOSE_GATEWAY) : ok("free", subnet)];
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [unknown("no-answer", error.message)];
  }
}
