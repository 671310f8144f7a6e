/**
 * Reads and writes the labels of the cluster that say which client certificates are valid, one for each name. Removing a label revokes its
 * certificate, so that every tool that changes labels can do it, and every manager knows at once.
 */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { utcText } from "../../api/time.js";
import { STACK_LABEL } from "./stack-labels.js";

const PREFIX = "tswarm.client.";
/** The rule is that for names of services, so that a label and a file can have the name. */
const NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9._-]{0,61}[a-zA-Z0-9])?$/;

/** The services whose images a limited certificate may change: those with these names, or those of this stack. */
export interface ClientLimit {
  readonly kind: "service" | "stack";
  readonly names: readonly string[];
}

export interface ClientCertificate {
  readonly name: string;
  /** The certificate's common name. */
  readonly id: string;
  /** True also for a limited certificate, so that code which does not look at the limit permits no write. */
  readonly isReadOnly: boolean;
  readonly limit?: ClientLimit;
  /** The expiry time in milliseconds since 1970, exact to the second. */
  readonly expiresMs: number;
}

export type Labels = Readonly<Record<string, string>>;

export function isClientName(name: string): boolean {
  return NAME.test(name);
}

export function clientLabel({ name, id, isReadOnly, limit, expiresMs }: ClientCertificate): readonly [string, string] {
  const access = limit ? `${limit.kind}=${limit.names.join()}` : isReadOnly ? "read-only" : "full";
  return [PREFIX + name, `${id} ${access} ${utcText(expiresMs)}`];
}

export function isWithin({ kind, names }: ClientLimit, spec: ServiceSpec | undefined): boolean {
  const { name, labels } = spec?.annotations ?? {};
  return names.includes((kind === "stack" ? labels?.[STACK_LABEL] : name) ?? "");
}

/** Names what a limit covers: "stack shop", "services web, api". */
export function limitText({ kind, names }: ClientLimit): string {
  return `${kind}${names.length === 1 ? "" : "s"} ${names.join(", ")}`;
}

/** Returns the client certificates that the labels describe, sorted by name. Other labels are ignored. */
export function clientCertificates(labels: Labels = {}): readonly ClientCertificate[] {
  return Object.entries(labels)
    .flatMap(([key, value]): ClientCertificate[] => {
      const [id = "", access = "", until = ""] = value.split(" ");
      const expiresMs = Date.parse(until);
      if (!key.startsWith(PREFIX) || id === "" || Number.isNaN(expiresMs)) return [];
      const [, kind, names] = /^(service|stack)=(.+)$/.exec(access) ?? [];
      const limit = names && { kind: kind as ClientLimit["kind"], names: names.split(",") };
      return [
        { name: key.slice(PREFIX.length), id, isReadOnly: access !== "full", ...(limit && { limit }), expiresMs },
      ];
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function withoutClient(labels: Labels, name: string): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).filter(([key]) => key !== PREFIX + name));
}
