/** Asks the other nodes that a task calls what their firewalls do with its connection. */
import { isIPv4 } from "node:net";
import {
  type ClientWay,
  FollowClientRequest_Delivery as Delivery,
  NetworkProbeService,
} from "../../../api/generated/tswarm/v1/probe.js";
import { attempt } from "../../../async/attempt.js";
import { callingAddresses } from "../../../diagnosis/connections/lists.js";
import { orMissing } from "../../../diagnosis/missing-evidence.js";
import type { Connection } from "../../../operations/connection.js";
import { CommandError } from "../../failure.js";
import { arrivalAddress, entrancesOf, requestOf, withoutPort } from "../client/plan.js";
import { calledNode, type Question } from "./plan.js";

const CALL_TIMEOUT_MS = 5000;

/** @returns by address, for those that another node has and answers about */
export async function followToNodes(
  connection: Connection,
  question: Question,
  addresses: readonly string[],
): Promise<ReadonlyMap<string, ClientWay>> {
  const { snapshot, task, to } = question;
  const ways = new Map<string, ClientWay>();
  const own = snapshot.nodes.get(task?.nodeId ?? "");
  const asked = addresses.map(async (called) => {
    const node = calledNode(question, called);
    // A task is a client with the address of its node.
    const [client] = own ? callingAddresses(own, !isIPv4(called)) : [];
    if (!node || node === own || !client) return;
    const address = arrivalAddress(node, called);
    const asClient = { client, port: { protocol: "tcp", port: to.port }, host: node.id } as const;
    const [entrance] = attempt(() => entrancesOf(snapshot, asClient), CommandError) ?? [];
    const port = { protocol: "tcp", publishedPort: to.port, targetPort: to.port, addresses: [] };
    const request =
      entrance && !withoutPort(entrance)
        ? requestOf(asClient, { ...entrance, address })
        : { nodeId: node.id, client, port, delivery: Delivery.LOCAL, taskId: "", address };
    const answer = await orMissing(connection.call(NetworkProbeService.followClient, request, CALL_TIMEOUT_MS));
    if ("ways" in answer && answer.ways[0]) ways.set(called, answer.ways[0]);
  });
  await Promise.all(asked);
  return ways;
}
