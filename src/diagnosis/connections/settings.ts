/** Reads what a service's variables and arguments say about its connections. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { readWorkload } from "../../model/workload.js";

export interface NamedPort {
  /** In lower case. */
  readonly host: string;
  readonly port: number;
  /** "variable DB_URL", or "command". */
  readonly place: string;
}

/** The user and the password of a URL look like a host and a port. */
const HOST_AND_PORT = /(?<![\w.:-])([\w.-]+):(\d{1,5})(?![\w.:-]|[^\s/,]*@)/g;

export function namedPorts(service: Service): readonly NamedPort[] {
  const workload = readWorkload(service.spec?.task);
  if (workload.kind === "other") return [];
  const variables = variablesOf(service);
  const command = [...workload.spec.command, ...(workload.kind === "container" ? workload.spec.args : [])].join(" ");
  const inText = (text: string, place: string): NamedPort[] =>
    [...text.matchAll(HOST_AND_PORT)].map(([, host = "", port]) => ({
      host: host.toLowerCase(),
      port: Number(port),
      place,
    }));
  const inVariables = [...variables].flatMap(([name, value]) => {
    const host = name.endsWith("PORT") ? variables.get(name.replace(/PORT$/, "HOST")) : undefined;
    return inText(host ? `${host}:${value}` : value, `variable ${name}`);
  });
  return [...inVariables, ...inText(command, "command")];
}

/** Whether a variable has a URL with this host, for which most HTTP clients would ask a proxy. */
export function isProxied(service: Service, host: string): boolean {
  const variables = [...variablesOf(service)].map(
    ([name, value]) => [name.toLowerCase(), value.toLowerCase()] as const,
  );
  const valuesOf = (wanted: string): string[] => variables.flatMap(([name, value]) => (name === wanted && value) || []);
  const exempt = valuesOf("no_proxy").flatMap((value) => value.split(/[\s,]+/).map((one) => one.replace(/:\d+$/, "")));
  const hostOf = (value: string): string | undefined => /^(?:http:\/\/)?(?:[^/@]*@)?([\w.-]+)/.exec(value)?.[1];
  const proxies = valuesOf("http_proxy").map(hostOf);
  const hasUrl = variables.some(([, value]) => value.startsWith("http://") && hostOf(value) === host);
  const isExempt = [...exempt, ...proxies].includes(host) || exempt.includes("*");
  return proxies.length > 0 && !isExempt && hasUrl;
}

export function proxyAdvice(host: string): string {
  return `HTTP_PROXY is set and NO_PROXY does not list ${host}, so most HTTP clients ask the proxy, which cannot resolve that name`;
}

function variablesOf(service: Service): ReadonlyMap<string, string> {
  const workload = readWorkload(service.spec?.task);
  const env = workload.kind === "other" ? [] : workload.spec.env;
  return new Map(env.map((one) => [one.replace(/=.*/s, ""), one.replace(/^[^=]*=?/, "")]));
}
