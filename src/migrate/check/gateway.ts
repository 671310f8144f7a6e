/** Checks that tswarm's gateway bridge can take the place of Docker's. */
import { ignoreGone } from "../../agent/engine/engine-error.js";
import { readGatewayChoice, settledGatewaySubnet } from "../../agent/gateway/choice.js";
import { observeEngine, observeHost } from "../../agent/gateway/observe-host.js";
import {
  CHOOSE_GATEWAY,
  chooseGatewaySubnet,
  gatewayCapacity,
  gatewayClashes,
} from "../../model/network/gateway-subnet.js";
import type { ThisHost } from "../this-host.js";
import { type Remark, refusal, warning } from "./findings.js";
import { DOCKER_BRIDGE } from "./firewall/facts.js";

interface DockerBridge {
  readonly Options?: Readonly<Record<string, string>> | null;
  readonly Containers?: Readonly<Record<string, unknown>> | null;
}

/** The options with which Docker makes its bridge. */
const USUAL_OPTION = /\.(name=.*|enable_icc=false|enable_ip_masquerade=true|enable_ipv4=true|enable_ipv6=false)$/;

/** Returns the subnet that tswarm's bridge has or will get, and what the operator's choice overlaps. @throws EngineError */
export async function futureGateway({ engine, daemon }: ThisHost): Promise<{ subnet?: string; clash?: string }> {
  const stateDir = daemon?.stateDir;
  const host = observeHost(await observeEngine(engine), stateDir);
  const chosen = stateDir && readGatewayChoice(stateDir);
  if (chosen) return { subnet: chosen, clash: gatewayClashes(chosen, host, true)[0] };
  return { subnet: (stateDir && settledGatewaySubnet(stateDir)) || chooseGatewaySubnet(host) };
}

export async function gatewayFindings(host: ThisHost): Promise<readonly Remark[]> {
  const subject = `host ${host.engineInfo.Name}`;
  const refuse = (text: string): readonly Remark[] => [refusal(subject, `${text}; ${CHOOSE_GATEWAY}`)];
  try {
    const { subnet, clash } = await futureGateway(host);
    if (!subnet) return refuse("no subnet is free for the gateway bridge tswarm0");
    if (clash) return refuse(`the gateway bridge tswarm0 would get ${subnet}, which overlaps ${clash}`);
    const old = await host.engine.json<DockerBridge>({ path: `/networks/${DOCKER_BRIDGE}` }).catch(ignoreGone);
    const tasks = Object.keys(old?.Containers ?? {}).filter((id) => id !== "ingress-sbox").length;
    if (tasks > gatewayCapacity(subnet))
      return refuse(
        `the gateway bridge tswarm0 would get ${subnet}, which has too few addresses for the ${tasks} tasks of this host`,
      );
    const options = Object.entries(old?.Options ?? {}).map((entry) => entry.join("="));
    const lost = options.filter((one) => !USUAL_OPTION.test(one)).join(", ");
    return lost
      ? [
          warning(
            subject,
            `these options of ${DOCKER_BRIDGE} will be lost, because they do not apply to tswarm's bridge tswarm0: ${lost}`,
          ),
        ]
      : [];
  } catch (error) {
    return [
      warning(
        subject,
        `the subnet of the gateway bridge tswarm0 cannot be checked (${(error as Error).message}); this does not stop the move, but the subnet may overlap another network of the host`,
      ),
    ];
  }
}
