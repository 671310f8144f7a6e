/** The settings of a project's files that a release of images has left out. The module is pure. */
import type { UnappliedSettings } from "../../api/generated/tswarm/v1/releases.js";

/** The limits on what a release records. */
const MAX = { services: 20, fields: 20, length: 200 };

export function limitUnapplied(all: readonly UnappliedSettings[]): UnappliedSettings[] {
  const cut = (text: string): string => text.slice(0, MAX.length);
  return all
    .slice(0, MAX.services)
    .map(({ service, fields }) => ({ service: cut(service), fields: fields.slice(0, MAX.fields).map(cut) }));
}

export function unappliedText({ service, fields }: UnappliedSettings): string {
  return fields.length > 0 ? `${fields.join(", ")} of ${service}` : `the removal of ${service}`;
}
