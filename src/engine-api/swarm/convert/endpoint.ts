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
import { isEveryAddress } from "../../../model/ports/host-address.js";
import { PUBLISH_LABEL } from "../../../model/ports/publish-label.js";
import { ApiError } from "../../route.js";
import { asObject, type Codec, listOf, objectCodec, pathOf, valueAt } from "./codec.js";
import { namedEnum, text, uint32 } from "./values.js";

const portFields = objectCodec<PortConfig>(() => PortConfig.fromPartial({}), {
  Name: ["name", text],
  Protocol: ["protocol", namedEnum(Protocol, "protocol")],
  TargetPort: ["targetPort", uint32],
  PublishedPort: ["publishedPort", uint32],
  PublishMode: ["publishMode", namedEnum(PublishMode, "publish mode")],
});

/** The codec of a port. Docker skips the `HostIp` that the ports of containers have, and opens the port on every address. */
export const port: Codec<PortConfig> = {
  encode: portFields.encode,
  decode(json, version, where) {
    const given = asObject(json, where);
    const address = valueAt(given, "HostIp") ?? valueAt(given, "host_ip") ?? "";
    const path = pathOf(where, "HostIp");
    if (!isEveryAddress(text.decode(address, version, path))) {
      throw new ApiError(
        400,
        `${path}: a service's port cannot have a host address; ` +
          `to publish the port on one address, use the label ${PUBLISH_LABEL}`,
      );
    }
    return portFields.decode(json, version, where);
  },
};

export const endpointSpec = objectCodec<EndpointSpec>(() => EndpointSpec.fromPartial({}), {
  Mode: ["mode", namedEnum(ResolutionMode, "resolution mode")],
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
