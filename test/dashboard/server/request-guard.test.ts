import test from "ava";
import { checkHost, checkOrigin, type Site } from "../../../src/dashboard/server/request-guard.js";

const SITE: Site = { scheme: "https", refuseHost: (host) => (["swarm.test", "::1"].includes(host) ? undefined : "no") };

function statusOf(check: () => void): number {
  try {
    check();
    return 200;
  } catch (error) {
    return (error as { status: number }).status;
  }
}

const HOSTS: readonly (readonly [string | undefined, number])[] = [
  ["swarm.test", 200],
  ["SWARM.test:9443", 200],
  ["[::1]:9443", 200],
  ["swarm.test.other.test", 421],
  ["other.test:9443", 421],
  ["swarm.test@other.test", 400],
  ["swarm.test:9443/x", 400],
  ["", 400],
  [undefined, 400],
];

for (const [host, status] of HOSTS) {
  test(`the Host "${host}" gets ${status}`, (t) => {
    t.is(
      statusOf(() => checkHost({ host }, SITE)),
      status,
    );
  });
}

const ORIGINS: readonly (readonly [string, origin: string | undefined, fetchSite: string | undefined, number])[] = [
  ["a script", undefined, undefined, 200],
  ["the page", "https://swarm.test:9443", "same-origin", 200],
  ["the page in an old browser", "https://swarm.test:9443", undefined, 200],
  ["the page behind a proxy that rewrites Host", "https://public.test", "same-origin", 200],
  ["another port", "https://swarm.test:8080", "same-site", 403],
  ["another port in an old browser", "https://swarm.test:8080", undefined, 403],
  ["another scheme in an old browser", "http://swarm.test:9443", undefined, 403],
  ["an image of another site", undefined, "cross-site", 403],
  ["a sandboxed frame", "null", undefined, 403],
];

for (const [who, origin, fetchSite, status] of ORIGINS) {
  test(`a request of ${who} gets ${status}`, (t) => {
    const headers = { host: "swarm.test:9443", origin, "sec-fetch-site": fetchSite };
    t.is(
      statusOf(() => checkOrigin(headers, SITE)),
      status,
    );
  });
}
