import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  NodeSpec_Availability as Availability,
  NodeSpec_Membership as Membership,
  NodeSpec,
} from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  EngineDescription,
  ManagerStatus,
  NodeDescription,
  NodeRole,
  NodeStatus_State as NodeState,
  NodeStatus,
  NodeTLSInfo,
  Platform,
  PluginDescription,
  RaftMemberStatus_Reachability as Reachability,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { engineVersionOf } from "../../../model/labels/node-labels.js";
import { asObject, listOf, objectCodec, valueAt } from "./codec.js";
import { metaToJson, withAnnotations } from "./object-meta.js";
import { resources } from "./resources.js";
import { base64Bytes, bool, namedEnum, text, textBytes, textMap } from "./values.js";

export const availability = namedEnum(Availability, "Availability");

export const role = namedEnum(NodeRole, "Role");

/** The API cannot express a pending membership, so a node that is updated through it is an accepted one. */
export const nodeSpec = withAnnotations(
  objectCodec<NodeSpec>(() => NodeSpec.fromPartial({ membership: Membership.ACCEPTED }), {
    Role: ["desiredRole", role],
    Availability: ["availability", availability],
  }),
);

/** Reads the specification of an update. The role and the availability have no defaults, which would demote or activate a node unasked. @throws ApiError */
export function readNodeSpec(json: unknown, version: number): NodeSpec {
  role.decode(valueAt(asObject(json, ""), "Role") ?? "", version, "Role");
  availability.decode(valueAt(asObject(json, ""), "Availability") ?? "", version, "Availability");
  return nodeSpec.decode(json, version, "");
}

export const platform = objectCodec<Platform>(() => Platform.fromPartial({}), {
  Architecture: ["architecture", text],
  OS: ["os", text],
});

const plugin = objectCodec<PluginDescription>(() => PluginDescription.fromPartial({}), {
  Type: ["type", text],
  Name: ["name", text],
});

const engine = objectCodec<EngineDescription>(() => EngineDescription.fromPartial({}), {
  EngineVersion: ["engineVersion", text],
  Labels: ["labels", textMap],
  Plugins: ["plugins", listOf(plugin)],
});

const tlsInfo = objectCodec<NodeTLSInfo>(() => NodeTLSInfo.fromPartial({}), {
  TrustRoot: ["trustRoot", textBytes],
  CertIssuerSubject: ["certIssuerSubject", base64Bytes],
  CertIssuerPublicKey: ["certIssuerPublicKey", base64Bytes],
});

const description = objectCodec<NodeDescription>(() => NodeDescription.fromPartial({}), {
  Hostname: ["hostname", text],
  Platform: ["platform", platform],
  Resources: ["resources", resources],
  Engine: ["engine", engine],
  TLSInfo: ["tlsInfo", tlsInfo],
});

const status = objectCodec<NodeStatus>(() => NodeStatus.fromPartial({}), {
  State: ["state", namedEnum(NodeState, "state")],
  Message: ["message", text],
  Addr: ["addr", text],
});

const managerStatus = objectCodec<ManagerStatus>(() => ManagerStatus.fromPartial({}), {
  Leader: ["leader", bool],
  Reachability: ["reachability", namedEnum(Reachability, "state")],
  Addr: ["addr", text],
});

function shownDescription({ description: given }: Node): NodeDescription {
  if (!given?.engine) return given ?? NodeDescription.fromPartial({});
  return { ...given, engine: { ...given.engine, engineVersion: engineVersionOf(given) } };
}

export function nodeToJson(node: Node, version: number): object {
  const { spec, managerStatus: manager } = node;
  return {
    ...metaToJson(node),
    Spec: nodeSpec.encode(spec ?? NodeSpec.fromPartial({}), version),
    Description: description.encode(shownDescription(node), version),
    Status: status.encode(node.status ?? NodeStatus.fromPartial({}), version),
    ...(manager ? { ManagerStatus: managerStatus.encode(manager, version) } : {}),
  };
}
