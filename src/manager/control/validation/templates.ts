/** Templates are filled in on the nodes. What would fail there is refused here, before it replaces a running task. */
import type { ConfigSpec, SecretSpec, ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { checkPayload, checkPayloadsOf } from "../../../model/template/payload-template.js";
import { TemplateError } from "../../../model/template/syntax.js";
import { checkTemplates } from "../../../model/template/task-template.js";
import type { StoreReader } from "../../../store/tables.js";
import { orInvalid } from "../../calls/refusals.js";

const INVALID = "invalid template";

/**
 * Validates the templates in a service specification.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkServiceTemplates(spec: ServiceSpec): void {
  orInvalid(TemplateError, () => checkTemplates(spec), `${INVALID}: `);
}

/**
 * Validates the template of a secret or config.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkPayloadTemplate(what: "secret" | "config", spec: SecretSpec | ConfigSpec): void {
  orInvalid(TemplateError, () => checkPayload(spec), `${INVALID} in ${what} `);
}

/** Checks the templates of the secrets and configs that the service names. @throws StatusError (INVALID_ARGUMENT) */
export function checkNamedTemplates(spec: ServiceSpec, read: StoreReader): void {
  const secret = (id: string) => read.get("secret", id)?.spec;
  const config = (id: string) => read.get("config", id)?.spec;
  orInvalid(TemplateError, () => checkPayloadsOf(spec, { secret, config }), `${INVALID} `);
}
