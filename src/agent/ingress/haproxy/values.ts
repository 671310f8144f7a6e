/**
 * Says which values may be written into HAProxy's files and commands. The managers have checked them already, but a node relies on nobody for
 * this: none of these forms has a space, a quote, a separator or an escape. This module is pure.
 */

import { isIPv4 } from "node:net";
import type { ProxyChallenge, ProxyRoute } from "../../../api/generated/tswarm/v1/ingress.js";
import { oneLine } from "../../../log/one-line.js";
import { MAX_WEIGHT } from "../../../model/http-routes.js";
import type { WantedServer } from "../wanted.js";

const ID = /^[A-Za-z0-9][\w-]{0,63}$/;
const HOST = /^(?=.{1,253}$)(?:\*\.)?[a-z0-9][a-z0-9-]*(?:\.[a-z0-9-]+)*$/;
const PATH = /^(?=.{1,255}$)(?:\/|(?:\/[\w.~-]+)+)$/;
/** RFC 8555, section 8.1: base64url, and for the answer two such words with a dot between them. */
const TOKEN = /^[\w-]{1,255}$/;
const ANSWER = /^[\w.-]{1,512}$/;

export function isHost(host: string): boolean {
  return HOST.test(host);
}

export function isRoute({ host, path, shares }: ProxyRoute): boolean {
  return (
    isHost(host) &&
    PATH.test(path) &&
    shares.every(({ serviceId, weight }) => ID.test(serviceId) && isBetween(weight, 0, MAX_WEIGHT))
  );
}

export function isServer({ taskId, address, port }: WantedServer): boolean {
  return ID.test(taskId) && isIPv4(address) && isBetween(port, 1, 65_535);
}

export function isChallenge({ token, answer }: ProxyChallenge): boolean {
  return TOKEN.test(token) && ANSWER.test(answer);
}

/** Returns the line that reports a value which is left out. */
export function invalid(what: string, value: string): string {
  return `${what} ${oneLine(JSON.stringify(value))} is not valid, and is left out`;
}

function isBetween(value: number, least: number, most: number): boolean {
  return Number.isInteger(value) && value >= least && value <= most;
}
