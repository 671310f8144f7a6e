/** Known clients are those whose certificates are valid at this moment, according to this manager's store. */
import type { Clock } from "../../async/clock.js";
import { type ClientCertificate, clientCertificates } from "../../model/labels/client-labels.js";
import { CLIENT_UNIT, isClientUnit, LIMITED_UNIT } from "../../rpc/client-units.js";
import type { CertificateSubject } from "../../rpc/peer-certificate.js";
import { permissionDenied, unavailable } from "../../rpc/status-error.js";
import type { Store } from "../../store/store.js";

/** Returns whether a certificate belongs to a person, not to a node. */
export function isClient({ organizationalUnit }: CertificateSubject): boolean {
  return isClientUnit(organizationalUnit);
}

function unitOf({ isReadOnly, limit }: ClientCertificate): string {
  if (limit) return LIMITED_UNIT;
  return isReadOnly ? CLIENT_UNIT.readOnly : CLIENT_UNIT.full;
}

export class KnownClients {
  readonly #store: () => Store | undefined;
  readonly #clock: Clock;

  constructor(store: () => Store | undefined, clock: Clock) {
    this.#store = store;
    this.#clock = clock;
  }

  isKnown(certificate: CertificateSubject): boolean {
    return this.#find(certificate) !== undefined;
  }

  /** Lists the common names of the certificates that are valid now. */
  validIds(): readonly string[] {
    const [cluster] = this.#store()?.view((read) => read.all("cluster")) ?? [];
    const all = clientCertificates(cluster?.spec?.annotations?.labels);
    return all.filter(({ expiresMs }) => expiresMs > this.#clock.now()).map(({ id }) => id);
  }

  #find({ nodeId: id, organization, organizationalUnit }: CertificateSubject): ClientCertificate | undefined {
    const [cluster] = this.#store()?.view((read) => read.all("cluster")) ?? [];
    return clientCertificates(cluster?.spec?.annotations?.labels).find(
      (client) =>
        client.id === id &&
        cluster?.id === organization &&
        client.expiresMs > this.#clock.now() &&
        unitOf(client) === organizationalUnit,
    );
  }

  /**
   * Checks that a client certificate is neither revoked nor expired.
   * @returns its name
   * @throws StatusError for a client that may not call
   */
  admit(certificate: CertificateSubject | undefined): string {
    if (!this.#store()) throw unavailable("this manager is starting: try again later");
    const client = certificate && this.#find(certificate);
    if (client) return client.name;
    throw permissionDenied(
      "this client certificate was revoked or has expired; " +
        'create a new certificate on a manager with "tsctl cluster client-certificate NAME"',
    );
  }
}
