/** This module checks secrets and configs. Texts are SwarmKit's. */
import type { ConfigSpec, SecretSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Annotations } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { labelsAt } from "../../../model/labels/label-faults.js";
import { invalidArgument, unimplemented } from "../../../rpc/status-error.js";
import { checkLabels } from "./service-labels.js";
import { checkPayloadTemplate } from "./templates.js";

/** The limits on sizes and names are SwarmKit's, so that the same secrets and configs are valid in both. */
const MAX_SECRET_BYTES = 500 * 1024;
const MAX_CONFIG_BYTES = 1000 * 1024;
const MAX_NAME_LENGTH = 64;

/**
 * Validates the name, size and template of a secret.
 * @throws StatusError: INVALID_ARGUMENT, or UNIMPLEMENTED for what this version cannot provide
 */
export function checkSecretSpec(spec: SecretSpec): void {
  checkName(spec.annotations);
  checkLabels(labelsAt("secret", spec.annotations?.labels), []);
  if (spec.driver) throw unimplemented("secret drivers are not available in this version of tswarm");
  checkSize("secret", spec.data, MAX_SECRET_BYTES);
  checkPayloadTemplate("secret", spec);
}

/**
 * Validates the name, size and template of a config.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkConfigSpec(spec: ConfigSpec): void {
  checkName(spec.annotations);
  checkLabels(labelsAt("config", spec.annotations?.labels), []);
  checkSize("config", spec.data, MAX_CONFIG_BYTES);
  checkPayloadTemplate("config", spec);
}

function checkName(annotations: Annotations | undefined): void {
  const name = annotations?.name ?? "";
  if (name === "") throw invalidArgument("name must be provided");
  const isGood = /^[a-zA-Z0-9]/.test(name) && /[a-zA-Z0-9]$/.test(name) && /^[a-zA-Z0-9_.-]+$/.test(name);
  if (name.length > MAX_NAME_LENGTH || !isGood) {
    throw invalidArgument(
      "invalid name, only 64 [a-zA-Z0-9-_.] characters allowed, and the start and end character must be [a-zA-Z0-9]",
    );
  }
}

function checkSize(what: string, data: Uint8Array, maxBytes: number): void {
  if (data.length < 1 || data.length >= maxBytes) {
    throw invalidArgument(`${what} data must be larger than 0 and less than ${maxBytes} bytes`);
  }
}
