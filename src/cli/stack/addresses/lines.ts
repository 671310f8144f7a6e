/** Says what was seen at the addresses of a stack. This module is pure. */

import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type AddressAnswer,
  AddressAnswer_Outcome as Outcome,
} from "../../../api/generated/tswarm/v1/address_check.js";
import { timestampMs } from "../../../api/time.js";
import { answerText, fails, passes } from "../../../model/ingress/check-results.js";
import { PRIVATE_CLIENTS } from "../../../model/network/private-ports.js";
import { shortList } from "../../../stacks/compose/warnings.js";
import { unknownAddressNote } from "../../node/unknown-address.js";
import type { Address, Sighting } from "./address.js";

const PUBLISHED = "is published";
const FAILURES: Readonly<Partial<Record<Outcome, string>>> = {
  [Outcome.SILENT]: "gives no answer",
  [Outcome.REFUSED]: "refuses connections",
  [Outcome.CLOSED]: "closes connections without an answer",
};

/** Addresses of a service with the same finding share a line. */
export function addressLines(
  addresses: readonly Address[],
  answers: ReadonlyMap<Address, AddressAnswer | undefined>,
): readonly string[] {
  const found = addresses.flatMap((address) => {
    const finding =
      address.obstacle ?? (address.checks?.some(fails) ? undefined : judge(address, answers.get(address)));
    if (!finding) return [];
    const details = [finding.detail, address.isPrivate && `as a database, it admits only ${PRIVATE_CLIENTS}`];
    return { ...address, ...finding, detail: details.filter(Boolean).join("; ") };
  });
  const groups = Map.groupBy(found, ({ service, verb, detail }) => `${service} ${verb} ${detail}`);
  const lines = [...groups.values()].map((alike) => {
    const { service, verb, detail } = alike[0]!;
    return `${service} ${verb} at ${shortList([...new Set(alike.map(({ text }) => text))])}${detail ? `: ${detail}` : ""}`;
  });
  return [...new Set([...lines, ...addresses.flatMap(failedCheck)])].sort();
}

/** Whether a request to one of the addresses has failed, for a cause that `tsctl why` can look for. */
export function hasFailed(answers: ReadonlyMap<Address, AddressAnswer | undefined>): boolean {
  return [...answers.values()].some((answer) => answer && FAILURES[answer.outcome]);
}

/** Warns of the services whose tasks run, and whose published ports refuse connections. */
export function closedPortWarnings(answers: ReadonlyMap<Address, AddressAnswer | undefined>): readonly string[] {
  const closed = [...answers].filter(([{ trial }, answer]) => "port" in trial! && answer?.outcome === Outcome.REFUSED);
  return [...new Set(closed.map(([{ service }]) => service))].map(
    (service) =>
      `the tasks of ${service} are running, but a published port does not accept connections yet; ` +
      "the program may still be starting, or may listen on another port or address; " +
      "a deployment waits for a new port only if its service has a health check or a route check",
  );
}

/** Returns the note that follows the lines if they show a private address, which visitors may be unable to use. */
export function privateAddressNote(addresses: readonly Address[], nodes: readonly Node[]): string | undefined {
  const unknown = [...new Set(addresses.flatMap(({ privateNode }) => privateNode ?? []))];
  return unknown.length > 0 ? unknownAddressNote(unknown, nodes) : undefined;
}

/** The checks have asked every task and followed its redirects, so they know more than one request does. */
function failedCheck({ service, checks = [] }: Address): readonly string[] {
  const failed = checks.filter(fails);
  const share = failed.length < checks.length ? ` in ${failed.length} of ${checks.length} tasks` : "";
  return failed[0] ? [`${service} ${answerText(failed[0])}${share}`] : [];
}

function judge(address: Address, answer: AddressAnswer | undefined): Sighting {
  if (!answer) return { verb: PUBLISHED };
  const seen = judgeAnswer(address, answer);
  if (address.triedOn === undefined) return seen;
  return {
    verb: PUBLISHED,
    detail: `the port was tried only on node ${address.triedOn} itself, where it ${seen.verb}`,
  };
}

function judgeAnswer({ certificate, checks = [], isGuarded, isH2c }: Address, answer: AddressAnswer): Sighting {
  const { outcome, status, notAfterMs } = answer;
  const failure = FAILURES[outcome];
  if (failure) return { verb: failure };
  if (certificate && notAfterMs !== timestampMs(certificate.notAfter))
    return { verb: "has no certificate yet", detail: "the proxy still presents another one" };
  const hasPassed = checks.some(passes);
  if (outcome !== Outcome.ANSWERED || (status === 503 && checks.length > 0 && !hasPassed))
    return hasPassed
      ? { verb: PUBLISHED, detail: "it passes its check, but is slow" }
      : { verb: "has not answered yet" };
  // Some gRPC servers reset a GET, which the proxy turns into this status.
  if (isH2c && hasPassed && status === 502)
    return {
      verb: PUBLISHED,
      detail: "it passes its health check, but a GET request gets status 502, which is normal for some gRPC servers",
    };
  if (isGuarded && status >= 300 && status < 500) return { verb: "is published behind a login" };
  const isGood = status < 300 || (status < 400 && hasPassed);
  return { verb: isGood ? "answers" : `answers ${status}` };
}
