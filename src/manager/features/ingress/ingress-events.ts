/** Derives the events of the ingress from the changes of its settings. The module is pure. */
import type { IngressPolicy, IngressSettings } from "../../../api/generated/tswarm/v1/ingress.js";
import { Fields } from "../../../model/history/field-changes.js";
import { isSecretHeader } from "../../../model/ingress/http-settings.js";
import type { NewEvent } from "../../../store/cause.js";
import { changesText, clippedChanges } from "../../events/wording.js";
import type { Opening } from "./route-openings.js";

/** @returns undefined when nothing has changed */
export function ingressEvent(before: IngressSettings | undefined, settings: IngressSettings): NewEvent | undefined {
  const changes = clippedChanges(fieldsOf(settings).since(before && fieldsOf(before)));
  const event = (action: string, done: string): NewEvent => ({
    type: "ingress",
    id: "ingress",
    action,
    attributes: { name: "ingress" },
    message: `HTTPS proxy ${done}${changesText(changes)}`,
    changes,
  });
  if (settings.isEnabled !== (before?.isEnabled ?? false)) {
    return settings.isEnabled ? event("enable", "enabled") : event("disable", "disabled");
  }
  return changes.length > 0 ? event("update", "updated") : undefined;
}

export function policyEvent(before: IngressPolicy | undefined, policy: IngressPolicy, isRemoved: boolean): NewEvent {
  const fieldsOfPolicy = ({ settings }: IngressPolicy): Fields => {
    const fields = new Fields();
    for (const [key, text] of Object.entries(settings)) {
      if (isSecretHeader(key, text)) fields.hide(key, text);
      else fields.set(key, text || '""');
    }
    return fields;
  };
  const changes = isRemoved ? [] : clippedChanges(fieldsOfPolicy(policy).since(before && fieldsOfPolicy(before)));
  const done = isRemoved ? "removed" : before ? "updated" : "created";
  const message = `ingress policy ${policy.name} ${done}${changesText(changes)}`;
  return {
    type: "ingress",
    id: "ingress",
    action: "update",
    attributes: { name: "ingress", policy: policy.name },
    message,
    changes,
  };
}

function fieldsOf(settings: IngressSettings): Fields {
  const fields = new Fields();
  fields.set("email", settings.email);
  fields.setList("constraint", settings.constraints);
  fields.set("acme-directory", settings.acmeDirectory);
  // Roots are public, but say nothing to a reader.
  if (settings.acmeRoots) fields.hide("acme-roots", settings.acmeRoots);
  fields.set("skip-url-test", settings.skipsUrlTest);
  fields.setList("trusted-proxy", settings.trustedProxies);
  fields.setList("proxy-protocol-from", settings.proxyProtocol?.senders ?? []);
  fields.set("dns-provider", settings.dns?.provider);
  fields.set("dns-secret", settings.dns?.secret);
  fields.set("dns-endpoint", settings.dns?.endpoint);
  fields.setList("dns-domain", settings.dns?.domains ?? []);
  fields.setList("dns-resolver", settings.dns?.resolvers ?? []);
  fields.set("access-log", settings.logsAccess ?? false);
  fields.set("access-log-queries", settings.logsQueries ?? false);
  return fields;
}

/** One event stands for all routes of a service, which may have thousands. */
export function openingEvents(found: readonly Opening[]): readonly NewEvent[] {
  return [...Map.groupBy(found, ({ serviceId }) => serviceId)].map(([serviceId, own]) => {
    const { name, text } = own[0]!;
    const message = `${text}${own.length > 1 ? `; ${own.length - 1} more routes of the same service also lose protection` : ""}`;
    return { type: "ingress", id: name, action: "open", attributes: { name }, message, serviceId, warning: true };
  });
}
