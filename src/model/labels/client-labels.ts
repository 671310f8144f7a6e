/**
 * Reads and writes the labels of the cluster that say which client certificates are valid, one for each name. Removing a label revokes its
 * certificate, so that every tool that changes labels can do it, and every manager knows at once.
 */
import { utcText } from "../../api/time.js";

const PREFIX = "tswarm.client.";
/** The rule is that for names of services, so that a label and a file can have the name. */
const NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9._-]{0,61}[a-zA-Z0-9])?$/;

export interface ClientCertificate {
  readonly name: string;
  /** The certificate's common name. */
  readonly id: string;
  readonly isReadOnly: boolean;
  /** The expiry time in milliseconds since 1970, exact to the second. */
  readonly expiresMs: number;
}

export type Labels = Readonly<Record<string, string>>;

export function isClientName(name: string): boolean {
  return NAME.test(name);
}

export function clientLabel({ name, id, isReadOnly, expiresMs }: ClientCertificate): readonly [string, string] {
  return [PREFIX + name, `${id} ${isReadOnly ? "read-only" : "full"} ${utcText(expiresMs)}`];
}

/** Returns the client certificates that the labels describe, sorted by name. Other labels are ignored. */
export function clientCertificates(labels: Labels = {}): readonly ClientCertificate[] {
  return Object.entries(labels)
    .flatMap(([key, value]): ClientCertificate[] => {
      const [id = "", access = "", until = ""] = value.split(" ");
      const expiresMs = Date.parse(until);
      if (!key.startsWith(PREFIX) || id === "" || Number.isNaN(expiresMs)) return [];
      return [{ name: key.slice(PREFIX.length), id, isReadOnly: access !== "full", expiresMs }];
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function withoutClient(labels: Labels, name: string): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => key !== PREFIX + name));
}
