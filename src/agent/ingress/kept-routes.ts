/** Keeps the routes of services that are held after a recovery as the proxy serves them. The module is pure. */
import type { ProxyRoute } from "../../api/generated/tswarm/v1/ingress.js";
import type { ProxySettings } from "./wanted.js";

const nameOf = ({ host, path }: ProxyRoute): string => `${host} ${path}`;

/** Returns the leader's settings, with the served routes of the kept services, their passwords and certificates. */
export function keepingRoutes(sent: ProxySettings, served: ProxySettings, kept: ReadonlySet<string>): ProxySettings {
  const isKept = ({ shares }: ProxyRoute): boolean => shares.some(({ serviceId }) => kept.has(serviceId));
  const routes = served.routes.filter(isKept);
  if (routes.length === 0) return sent;
  const names = new Set(routes.map(nameOf));
  const hosts = [...served.hosts].filter(([host]) => !sent.hosts.has(host) && routes.some((one) => one.host === host));
  const certificates = [...served.certificates].filter(([id]) => hosts.some(([, used]) => used === id));
  const isSent = (secretId: string): boolean => sent.passwordFiles.some((one) => one.secretId === secretId);
  return {
    ...sent,
    routes: [...sent.routes.filter((route) => !names.has(nameOf(route))), ...routes].sort((a, b) =>
      nameOf(a) < nameOf(b) ? -1 : 1,
    ),
    hosts: new Map([...sent.hosts, ...hosts]),
    certificates: new Map([...sent.certificates, ...certificates]),
    passwordFiles: [...sent.passwordFiles, ...served.passwordFiles.filter(({ secretId }) => !isSent(secretId))],
  };
}
