import type { Endpoint } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  EndpointSpec,
  EndpointSpec_ResolutionMode as ResolutionMode,
} from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { listOf, objectCodec } from "./codec.js";
import { enumCodec, text, uint32 } from "./values.js";

export const port = objectCodec<PortConfig>(() => PortConfig.fromPartial({}), {
  Name: ["name", text],
  Protocol: [
    "protocol",
    enumCodec<Protocol>(
      { [Protocol.TCP]: "tcp", [Protocol.UDP]: "udp", [Protocol.SCTP]: "sctp" },
      (word) => `invalid protocol: "${word}"`,
    ),
  ],
  TargetPort: ["targetPort", uint32],
  PublishedPort: ["publishedPort", uint32],
  PublishMode: [
    "publishMode",
    enumCodec<PublishMode>(
      { [PublishMode.INGRESS]: "ingress", [PublishMode.HOST]: "host" },
      (word) => `invalid publish mode: "${word}"`,
    ),
  ],
});

export const endpointSpec = objectCodec<EndpointSpec>(() => EndpointSpec.fromPartial({}), {
  Mode: [
    "mode",
    enumCodec<ResolutionMode>(
      { [ResolutionMode.VIP]: "vip", [ResolutionMode.DNSRR]: "dnsrr" },
      (word) => `invalid resolution mode: "${word}"`,
    ),
  ],
  Ports: ["ports", listOf(port)],
});

/** Converts a service's endpoint. Unallocated virtual IPs are omitted, because one empty address makes clients reject a whole list. */
export function endpointToJson(endpoint: Endpoint | undefined, version: number): object {
  const { spec, ports = [], virtualIps = [] } = endpoint ?? {};
  const known = virtualIps.filter(({ addr }) => addr !== "");
  return {
    Spec: spec ? endpointSpec.encode(spec, version) : {},
    ...(ports.length > 0 ? { Ports: ports.map((one) => port.encode(one, version)) } : {}),
    ...(known.length > 0
      ? { VirtualIPs: known.map(({ networkId, addr }) => ({ NetworkID: networkId, Addr: addr })) }
      : {}),
  };
}
