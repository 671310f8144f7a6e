import { ServiceSpec, TaskSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  UpdateConfig,
  UpdateConfig_UpdateOrder as UpdateOrder,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { ApiError } from "../../route.js";
import { always, asObject, type Codec, listOf, objectCodec, pathOf, valueAt } from "./codec.js";
import { endpointSpec } from "./endpoint.js";
import { withAnnotations } from "./object-meta.js";
import { networkAttachment, taskTemplate } from "./task-template.js";
import { duration, enumCodec, ratio, uint64, wordsOf } from "./values.js";
import { withWideIntegers } from "./wide-integers.js";

const updateConfig = objectCodec<UpdateConfig>(() => UpdateConfig.fromPartial({}), {
  Parallelism: ["parallelism", always(uint64)],
  Delay: ["delay", duration],
  FailureAction: [
    "failureAction",
    enumCodec(wordsOf(FailureAction), (word) => `unrecognized update failure action ${word}`),
  ],
  Monitor: ["monitor", duration, 25],
  MaxFailureRatio: ["maxFailureRatio", ratio, 25],
  Order: ["order", enumCodec(wordsOf(UpdateOrder), (word) => `unrecognized update order ${word}`), 29],
});

type Mode = NonNullable<ServiceSpec["mode"]>;

/** The mode is an object with exactly one key. Clients take the first. */
const mode: Codec<Mode> = {
  encode(given) {
    switch (given.$case) {
      case "replicated":
        return { Replicated: { Replicas: given.value.replicas } };
      case "global":
        return { Global: {} };
      case "replicatedJob": {
        const { maxConcurrent, totalCompletions } = given.value;
        return { ReplicatedJob: { MaxConcurrent: maxConcurrent, TotalCompletions: totalCompletions } };
      }
      case "globalJob":
        return { GlobalJob: {} };
    }
  },
  decode(json, version, where) {
    const object = asObject(json, where);
    const given = ["Replicated", "Global", "ReplicatedJob", "GlobalJob"].filter(
      (key) => valueAt(object, key) !== undefined,
    );
    if (given.length > 1) throw new ApiError(400, "must specify only one service mode");
    const [key = "Replicated"] = given;
    const path = pathOf(where, key);
    const values = asObject(valueAt(object, key) ?? {}, path);
    const count = (name: string, missing: number) =>
      uint64.decode(valueAt(values, name) ?? missing, version, pathOf(path, name));
    if (key === "Global") return { $case: "global", value: {} };
    if (key === "GlobalJob") return { $case: "globalJob", value: {} };
    if (key === "Replicated") return { $case: "replicated", value: { replicas: count("Replicas", 1) } };
    const maxConcurrent = count("MaxConcurrent", 1);
    const totalCompletions = count("TotalCompletions", maxConcurrent);
    return { $case: "replicatedJob", value: { maxConcurrent, totalCompletions } };
  },
};

/** Docker's default mode of a service. */
const ONE_REPLICA: Mode = { $case: "replicated", value: { replicas: 1 } };

/** `TaskTemplate` must be there, and says which runtime a service has. */
const fields = objectCodec<ServiceSpec>(() => ServiceSpec.fromPartial({ mode: ONE_REPLICA }), {
  TaskTemplate: ["task", taskTemplate],
  Mode: ["mode", mode],
  UpdateConfig: ["update", updateConfig],
  RollbackConfig: ["rollback", updateConfig, 28],
  Networks: ["networks", listOf(networkAttachment)],
  EndpointSpec: ["endpoint", endpointSpec],
});

export const serviceSpec = withWideIntegers(
  withAnnotations<ServiceSpec>({
    encode(spec, version) {
      const json = fields.encode({ ...spec, task: spec.task ?? TaskSpec.fromPartial({}) }, version) as {
        readonly TaskTemplate: object;
      };
      return { ...json, TaskTemplate: { ...json.TaskTemplate, Runtime: "container" } };
    },
    decode(json, version, where, stored) {
      const spec = fields.decode(json, version, where, stored);
      if (spec.task === undefined) throw new ApiError(400, "mismatched Runtime and *Spec fields");
      return spec;
    },
  }),
);
