/** Checks the subnet that the gateway bridge has, or would get. */
import { LocalNodeService } from "../../api/generated/tswarm/v1/node.js";
import { unlessStatus } from "../../client/connection.js";
import { ClientError } from "../../client/failure.js";
import { Status } from "../../client/rpc/status.js";
import { CHOOSE_GATEWAY, describeGatewayClashes } from "../../model/network/gateway-subnet.js";
import type { Invocation } from "../invocation.js";
import type { Finding } from "./report.js";

/** @returns nothing for a daemon of an earlier release */
export async function checkGateway(invocation: Invocation): Promise<readonly Finding[]> {
  const name = "gateway subnet";
  try {
    const daemon = await invocation.connectNode();
    const status = await unlessStatus(Status.UNIMPLEMENTED, daemon.call(LocalNodeService.getGateway, {}));
    if (!status) return [];
    const { subnet, clashes } = status;
    if (subnet !== "" && clashes.length === 0) return [{ name, state: "pass", reason: subnet, remedy: "" }];
    const reason =
      subnet === "" ? "none is free for tswarm0, so this host cannot join" : describeGatewayClashes(status);
    return [{ name, state: "warn", reason, remedy: CHOOSE_GATEWAY }];
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    return [{ name, state: "unknown", reason: error.message, remedy: "" }];
  }
}
