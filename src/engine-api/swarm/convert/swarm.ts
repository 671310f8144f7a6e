import type { Cluster } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { ClusterSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  CAConfig,
  DispatcherConfig,
  EncryptionConfig,
  ExternalCA,
  OrchestrationConfig,
  ExternalCA_CAProtocol as Protocol,
  RaftConfig,
  TaskDefaults,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { ApiError } from "../../route.js";
import { always, asObject, listOf, objectCodec, valueAt } from "./codec.js";
import { issuerOf } from "./issuer.js";
import { driver } from "./mount.js";
import { metaToJson, withAnnotations } from "./object-meta.js";
import { bool, counter, duration, int64, namedEnum, text, textBytes, textMap, uint32, uint64 } from "./values.js";
import { withWideIntegers } from "./wide-integers.js";

/** The defaults of fields that a client omits. An update replaces the whole specification, so previous values are not kept. */
const DEFAULTS = {
  orchestration: { taskHistoryRetentionLimit: 5 },
  raft: {
    snapshotInterval: 10_000,
    keepOldSnapshots: 0,
    logEntriesForSlowFollowers: 500,
    heartbeatTick: 1,
    electionTick: 10,
  },
  dispatcher: { heartbeatPeriod: { seconds: 5, nanos: 0 } },
  caConfig: { nodeCertExpiry: { seconds: 90 * 24 * 3600, nanos: 0 } },
};

const orchestration = objectCodec<OrchestrationConfig>(() => OrchestrationConfig.fromPartial(DEFAULTS.orchestration), {
  TaskHistoryRetentionLimit: ["taskHistoryRetentionLimit", always(int64)],
});

const raft = objectCodec<RaftConfig>(() => RaftConfig.fromPartial(DEFAULTS.raft), {
  SnapshotInterval: ["snapshotInterval", uint64],
  KeepOldSnapshots: ["keepOldSnapshots", always(uint64)],
  LogEntriesForSlowFollowers: ["logEntriesForSlowFollowers", uint64],
  ElectionTick: ["electionTick", uint32],
  HeartbeatTick: ["heartbeatTick", uint32],
});

const dispatcher = objectCodec<DispatcherConfig>(() => DispatcherConfig.fromPartial(DEFAULTS.dispatcher), {
  HeartbeatPeriod: ["heartbeatPeriod", duration],
});

const externalCa = objectCodec<ExternalCA>(() => ExternalCA.fromPartial({}), {
  Protocol: ["protocol", namedEnum(Protocol, "protocol")],
  URL: ["url", always(text)],
  Options: ["options", textMap],
  CACert: ["caCert", always(textBytes)],
});

const caConfig = objectCodec<CAConfig>(() => CAConfig.fromPartial(DEFAULTS.caConfig), {
  NodeCertExpiry: ["nodeCertExpiry", duration],
  ExternalCAs: ["externalCas", listOf(externalCa)],
  SigningCACert: ["signingCaCert", textBytes],
  SigningCAKey: ["signingCaKey", textBytes],
  ForceRotate: ["forceRotate", counter],
});

const taskDefaults = objectCodec<TaskDefaults>(() => TaskDefaults.fromPartial({}), {
  LogDriver: ["logDriver", driver],
});

const encryption = objectCodec<EncryptionConfig>(() => EncryptionConfig.fromPartial({}), {
  AutoLockManagers: ["autoLockManagers", always(bool)],
});

export const clusterSpec = withWideIntegers(
  withAnnotations(
    objectCodec<ClusterSpec>(() => ClusterSpec.fromPartial(DEFAULTS), {
      Orchestration: ["orchestration", orchestration],
      Raft: ["raft", raft],
      Dispatcher: ["dispatcher", dispatcher],
      CAConfig: ["caConfig", caConfig],
      TaskDefaults: ["taskDefaults", taskDefaults],
      EncryptionConfig: ["encryptionConfig", encryption],
    }),
  ),
);

/** A swarm has one name, by which SwarmKit's managers find it. */
export const SWARM_NAME = "default";

/** Reads the specification of an init or an update. @throws ApiError */
export function readClusterSpec(json: unknown, version: number, where: string): ClusterSpec {
  const spec = clusterSpec.decode(json, version, where);
  const { name = "", labels = {} } = spec.annotations ?? {};
  if (name !== "" && name !== SWARM_NAME) throw new ApiError(400, `swarm spec must be named "${SWARM_NAME}"`);
  return { ...spec, annotations: { name: SWARM_NAME, labels, indices: [] } };
}

/** The settings for which a client means zero. Go's clients write zero for any other that they do not set. */
const MAY_BE_ZERO = ["taskHistoryRetentionLimit", "keepOldSnapshots"];

/** Returns the paths of the fields that a client has set, such as "raft.snapshotInterval". @param json JSON that {@link clusterSpec} accepts */
export function givenFields(json: unknown): readonly string[] {
  // The names in the messages differ from those of the API only in their case.
  return Object.entries(clusterSpec.decode(json, 0, "")).flatMap(([section, fields]) => {
    const given = section === "annotations" ? json : valueAt(asObject(json, ""), section);
    return Object.keys((given && fields) ?? {}).flatMap((field) => {
      const value = valueAt(asObject(given, section), field);
      return value || (value === 0 && MAY_BE_ZERO.includes(field)) ? [`${section}.${field}`] : [];
    });
  });
}

/** Returns the part of `/info` that is about the cluster. `/swarm` has the same, and the join tokens. */
export function clusterToJson(cluster: Cluster, version: number): object {
  const { rootCa } = cluster;
  const issuer = issuerOf(rootCa?.rootRotation?.caCert ?? rootCa?.caCert ?? Buffer.alloc(0));
  return {
    ...metaToJson(cluster),
    Spec: clusterSpec.encode(withoutSecrets(cluster.spec ?? ClusterSpec.fromPartial({})), version),
    TLSInfo: {
      TrustRoot: rootCa?.caCert.toString() || undefined,
      CertIssuerSubject: issuer?.subject.toString("base64"),
      CertIssuerPublicKey: issuer?.publicKey.toString("base64"),
    },
    RootRotationInProgress: rootCa?.rootRotation !== undefined,
    DefaultAddrPool: cluster.defaultAddressPool,
    SubnetSize: cluster.subnetSize,
    DataPathPort: cluster.VXLANUDPPort,
  };
}

export function swarmToJson(cluster: Cluster, version: number): object {
  const { worker = "", manager = "" } = cluster.rootCa?.joinTokens ?? {};
  return { ...clusterToJson(cluster, version), JoinTokens: { Worker: worker, Manager: manager } };
}

/** Redacts the CA's signing key and certificate. Sent back without its key, the certificate would request a root rotation. */
function withoutSecrets(spec: ClusterSpec): ClusterSpec {
  const none = { signingCaCert: Buffer.alloc(0), signingCaKey: Buffer.alloc(0) };
  return {
    ...spec,
    taskDefaults: spec.taskDefaults ?? { logDriver: undefined },
    encryptionConfig: spec.encryptionConfig ?? { autoLockManagers: false },
    caConfig: { ...(spec.caConfig ?? CAConfig.fromPartial({})), ...none },
  };
}
