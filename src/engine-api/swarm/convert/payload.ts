/** Converts secrets and configs. The API has the same form for both, but never returns the data of a secret. */
import type { Config, Secret } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { ConfigSpec, SecretSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { objectCodec } from "./codec.js";
import { driver } from "./mount.js";
import { metaToJson, withAnnotations } from "./object-meta.js";
import { base64Bytes } from "./values.js";

export const secretSpec = withAnnotations(
  objectCodec<SecretSpec>(() => SecretSpec.fromPartial({}), {
    Data: ["data", base64Bytes],
    Driver: ["driver", driver],
    Templating: ["templating", driver],
  }),
);

export const configSpec = withAnnotations(
  objectCodec<ConfigSpec>(() => ConfigSpec.fromPartial({}), {
    Data: ["data", base64Bytes],
    Templating: ["templating", driver],
  }),
);

export function secretToJson(secret: Secret, version: number): object {
  const spec = { ...(secret.spec ?? SecretSpec.fromPartial({})), data: Buffer.alloc(0) };
  return { ...metaToJson(secret), Spec: secretSpec.encode(spec, version) };
}

export function configToJson(config: Config, version: number): object {
  return { ...metaToJson(config), Spec: configSpec.encode(config.spec ?? ConfigSpec.fromPartial({}), version) };
}
