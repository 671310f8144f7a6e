/** Explains the names that a service has looked up in vain, from the first time on. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isNear } from "../../model/text/is-near.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ServiceCase } from "../facts.js";
import { explainMiss } from "../network/missed-names.js";
import { namesFor } from "../network/service-names.js";
import type { Problem } from "../problem.js";
import { wordsOf } from "../services/called-services.js";
import { tsctl } from "../wording.js";
import { missedBy } from "./calls.js";
import { isUnlistedName, portsBeside } from "./outside-names.js";
import { completionRefusal, nameRefusal } from "./unresolved.js";

export interface Fault extends Pick<Problem, "kind" | "summary" | "cause" | "command" | "calleeId"> {
  /** Names a connection in the same way at both of its ends, whose commands differ. */
  readonly between?: string;
}

/** @param neighbours the other services on its networks */
export function unknownNames(serviceCase: ServiceCase, neighbours: readonly Service[]): readonly Fault[] {
  const { snapshot, service } = serviceCase;
  const known = neighbours.flatMap((other) => namesFor(service, other));
  const shortest = neighbours.map((other) => namesFor(service, other).toSorted((a, b) => a.length - b.length)[0]!);
  return missedBy(snapshot, service).flatMap((miss): Fault | readonly Fault[] => {
    const ofService = explainMiss(serviceCase, miss);
    if (ofService) return ofService;
    // The history of refusals tells of these.
    if (isUnlistedName(snapshot, service, miss.name)) return [];
    const name = miss.name.replace(/^tasks\./, "");
    const isMeant = (one: string): boolean => wordsOf(service).has(name) && name.startsWith(`${one}.`);
    const near = known.find((one) => isNear(name, one) || isNear(one, name)) ?? known.find(isMeant);
    const fault = (cause: string): Fault => ({
      kind: "unknown-name",
      summary: `the name ${miss.name} is not found`,
      cause,
      command: tsctl("service inspect --pretty", serviceName(service)),
    });
    const ofList = completionRefusal(snapshot, service, miss.name, portsBeside(service, name));
    const listNote = ofList ? `${ofList.found}; ${ofList.remedy}` : "";
    if (near) {
      const otherwise = ofList?.command ? `; otherwise, ${listNote}` : "";
      return fault(`no service on its networks has that name; did you mean ${near}?${otherwise}`);
    }
    if (name === "host.docker.internal") {
      return fault(
        "that name exists only with --host host.docker.internal:host-gateway, or extra_hosts in a Compose file",
      );
    }
    // A crawler or a mail server looks up many names that do not exist.
    if (name.includes(".")) {
      const refusal = nameRefusal(snapshot, service, miss.name, portsBeside(service, name));
      const cause = refusal ? `${refusal.found}; ${refusal.remedy}` : "its name servers cannot resolve it";
      return wordsOf(service).has(name) ? fault(`its settings contain that name, but ${cause}`) : [];
    }
    const others = shortest.length > 0 ? `; the names on its networks are ${nameList(shortest)}` : "";
    return fault(`no service on its networks has that name${others}${listNote && `; ${listNote}`}`);
  });
}
