/** The secrets from which routes and policies take passwords. */

import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { serviceRouting } from "../../../model/ingress/http-routes.js";
import { settingOf } from "../../../model/ingress/http-settings.js";
import { passwordFileProblem } from "../../../model/ingress/password-file.js";
import { STACK_LABEL } from "../../../model/labels/stack-labels.js";
import { invalidArgument } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { serviceName } from "../../calls/names.js";
import { POLICIES } from "./policy-records.js";
import { secretNamed } from "./route-secrets.js";

/** Routes change to a stack's new version of their secret at once, without a write of their service. @throws StatusError (INVALID_ARGUMENT) */
export function checkNewPasswords(read: StoreReader, name: string): void {
  const [user] = passwordUsers(read, name);
  const problem =
    user && passwordFileProblem(Buffer.from(secretNamed(read, name, undefined)?.spec?.data ?? []).toString());
  if (problem) throw invalidArgument(`the passwords of ${user}: ${problem}`);
}

/** Lists the services and policies that take passwords from a secret. */
export function passwordUsers(read: StoreReader, secretName: string): readonly string[] {
  const names = (settings: Readonly<Record<string, string>>, stack?: string): boolean => {
    const name = settingOf(settings, "basic-auth");
    return name !== undefined && secretNamed(read, name, stack)?.spec?.annotations?.name === secretName;
  };
  const uses = (spec: ServiceSpec | undefined) =>
    serviceRouting(spec)?.routes.some(({ layers }) =>
      layers.some((layer) => typeof layer !== "string" && names(layer, spec?.annotations?.labels[STACK_LABEL])),
    );
  return [
    ...read
      .all("service")
      .filter(({ spec }) => uses(spec))
      .map(serviceName),
    ...POLICIES.all(read)
      .filter(({ settings }) => names(settings))
      .map(({ name }) => `ingress policy ${name}`),
  ];
}
