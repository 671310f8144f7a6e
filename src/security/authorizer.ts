/** Decides for every call whether its caller may make it, by the table that comes from the protocol files. */
import { AUTHORIZATION_RULES } from "../api/generated/authorization-rules.js";
import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import { AllowedRoles } from "../api/generated/tswarm/v1/authorization.js";
import type { CertificateSubject } from "../rpc/peer-certificate.js";
import type { CallContext } from "../rpc/server-call.js";
import { permissionDenied } from "../rpc/status-error.js";
import { type CallerIdentity, unauthorizedRole } from "./identity.js";
import { ORGANIZATIONAL_UNIT } from "./pki/distinguished-name.js";

const RULES: ReadonlyMap<string, AllowedRoles> = new Map(Object.entries(AUTHORIZATION_RULES));

export class Authorizer {
  readonly #identity: CallerIdentity;
  readonly #admitsFormerManagers: (path: string) => boolean;

  /**
   * Creates an authorizer that takes the roles of callers from `identity`.
   * @param admitsFormerManagers whether a call for managers also admits former ones, because its handler checks itself whether the caller still is one
   */
  constructor(identity: CallerIdentity, admitsFormerManagers: (path: string) => boolean = () => false) {
    this.#identity = identity;
    this.#admitsFormerManagers = admitsFormerManagers;
  }

  /** Checks that the caller's role permits the call. @throws StatusError (PERMISSION_DENIED) */
  admit(context: CallContext): void {
    switch (allowedRoles(context.path)) {
      case AllowedRoles.ANYONE:
        // A caller that presents a certificate, or calls on behalf of another, has to prove its identity.
        this.#identity.origin(context);
        return;
      case AllowedRoles.WORKER_OR_MANAGER:
        this.#identity.identify(context);
        return;
      case AllowedRoles.MANAGER_ONLY: {
        const { role, forwardedBy } = this.#identity.identify(context);
        if (role === NodeRole.MANAGER) return;
        if (isManagerCertificate(context.certificate) && this.#admitsFormerManagers(context.path)) return;
        if (forwardedBy === undefined) throw unauthorizedRole("[swarm-manager]");
        throw permissionDenied("Permission denied: unauthorized forwarded role, expecting: [swarm-manager]");
      }
      case AllowedRoles.LOCAL:
        throw permissionDenied(`Permission denied: ${context.path} is available only on the local control socket`);
      default:
        throw permissionDenied(`Permission denied: no role may call ${context.path}`);
    }
  }
}

/** Looks up who may call an RPC, as the protocol files define it. @returns ROLES_UNSPECIFIED for a path without a rule: nobody may call it */
export function allowedRoles(path: string): AllowedRoles {
  return RULES.get(path) ?? AllowedRoles.ROLES_UNSPECIFIED;
}

function isManagerCertificate(certificate: CertificateSubject | undefined): boolean {
  return certificate?.organizationalUnit === ORGANIZATIONAL_UNIT[NodeRole.MANAGER];
}
