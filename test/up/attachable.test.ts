/** Tests which networks of a project are attachable. */
import test from "ava";
import { Network } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { planDeployment } from "../../src/rollout/plan/plan.js";
import { planAttachable } from "../../src/stacks/project/attachable.js";
import { loadText } from "../stacks/load-text.js";

const SOCKET = "volumes: ['/var/run/docker.sock:/var/run/docker.sock']";

/** The last column has what the file comes to, and what a deployment does with the existing network. */
const CASES: readonly (readonly [service: string, network: string, live: boolean | undefined, expected: string])[] = [
  ["", "", undefined, "false"],
  [SOCKET, "", undefined, "true"],
  [`${SOCKET}, deploy: { mode: global }`, "", undefined, "true"],
  [SOCKET, "attachable: false", undefined, "false"],
  [`${SOCKET}, network_mode: none`, "", undefined, "false"],
  [SOCKET, "", false, "true update"],
  [SOCKET, "", true, "true"],
  ["", "attachable: true", false, "true update"],
  ["", "", true, "true"],
  ["", "attachable: false", true, "false drift"],
];

test("the socket or the file makes a network attachable, also one that exists", (t) => {
  for (const [service, network, attachable, expected] of CASES) {
    const text = `{ services: { hub: { image: hub, ${service} } }, networks: { default: { ${network} } } }`;
    const given = loadText(text, { meaning: "compose" });
    const networks =
      attachable === undefined ? [] : [Network.fromPartial({ id: "n", spec: { ...given.networks[0]!, attachable } })];
    const { stack } = planAttachable(given, networks);
    const live = { networks, services: [], secrets: [], configs: [], currentSecrets: new Set<string>() };
    const plan = planDeployment(stack, live, new Map());
    const effects = [...plan.attachable!.map(() => "update"), ...plan.drift.map(() => "drift")];
    t.is([stack.networks[0]!.attachable, ...effects].join(" "), expected, text);
  }
});
