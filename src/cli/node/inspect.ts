import { NodeRole, TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { ManagerStatusResponse } from "../../api/generated/tswarm/v1/manager.js";
import { Node } from "../../api/generated-json/docker/swarmkit/v1/objects.js";
import { diskProblem, encryptionText, networkProblems } from "../../diagnosis/nodes/node-remarks.js";
import { silenceText } from "../../diagnosis/nodes/silent-nodes.js";
import { visitorAddress } from "../../model/network/visitor-address.js";
import { deniesHostAccess } from "../../model/privileges/host-access.js";
import {
  findNode,
  listClusters,
  listNetworks,
  listTasks,
  nodeName,
  readManagerStatus,
} from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { nodeShape } from "../docker-json.js";
import { addPretty, inspectEach } from "../inspect.js";
import type { Action } from "../invocation.js";
import { renderSections, type Section } from "../render/sections.js";
import { timestampText } from "../render/time-ago.js";
import {
  availability,
  formatEnum,
  hexadecimal,
  labelLines,
  managerStatus,
  nodeState,
  resourcesText,
} from "../render/words.js";
import { genericText } from "../service/spec/generic-resource.js";
import { renderTasks } from "../task/columns.js";
import { nodeCertificates } from "./certificate.js";
import { agentOf, containersText, engineOf } from "./containers.js";

/** Implements `tsctl node inspect NODE…`. */
export const inspectNodes: Action = async (invocation) => {
  const connection = await invocation.connect();
  const [cluster] = invocation.settings.format === "json" ? [] : await listClusters(connection);
  const problems = networkProblems(invocation.settings.format === "json" ? [] : await listNetworks(connection));
  const local = invocation.settings.format === "json" ? undefined : await readManagerStatus(connection);
  const certificate = nodeCertificates(cluster, invocation.terminal.now());
  return inspectEach<Node>(invocation, {
    find: (argument) => findNode(connection, argument),
    shape: nodeShape,
    // The report and the kind of the engine's problem say the same as the message and a label.
    toJson: ({ status, description, ...node }) => {
      const engine = description?.engine && { ...description.engine, problemKind: undefined };
      const shown = { ...node, status: status && { ...status, report: undefined } };
      return Node.toJSON({ ...shown, description: description && { ...description, engine } });
    },
    describe: async (node) => {
      const tasks = await listTasks(connection, { nodeIds: [node.id] });
      const shown = tasks.filter((task) => task.nodeId === node.id && task.desiredState <= TaskState.COMPLETE);
      return (
        describe(node, certificate(node).text, problems(node), local, invocation.terminal.now()) +
        renderTasks(invocation, shown, { withNode: false, nodeOf: (id) => id })
      );
    },
  });
};

/** Defines `tsctl node inspect` and its flags. */
export const NODE_INSPECT_COMMAND: CommandDefinition = { configure: addPretty, run: inspectNodes };

function describe(
  node: Node,
  certificateExpires: string,
  problems: readonly string[],
  local: ManagerStatusResponse | undefined,
  nowMs: number,
): string {
  const silence = silenceText(node, nowMs);
  const { description, status, spec } = node;
  const platform = description?.platform;
  const plugins = [...(description?.engine?.plugins ?? [])].sort((a, b) => (a.type < b.type ? -1 : 1));
  const sections: Section[] = [
    ["ID", node.id],
    ["Hostname", nodeName(node)],
    ["Role", roleText(node)],
    ["Status", [nodeState(node), status?.message].filter(Boolean).join(": ")],
    ["Reports", silence && `${silence}, so the details and tasks shown here may be out of date`],
    ["Availability", availability(node)],
    ["Address", status?.addr ?? ""],
    ["Public address", visitorAddress(node) ?? "unknown"],
    ["Created", timestampText(node.meta?.createdAt)],
    ["Labels", labelLines(spec?.annotations?.labels)],
    [
      "Manager",
      node.managerStatus
        ? [
            ["Status", managerStatus(node, local)],
            ["Address", node.managerStatus.addr],
            ["Raft id", hexadecimal(node.managerStatus.raftId)],
          ]
        : [],
    ],
    ["Platform", platform ? `${platform.os}/${platform.architecture}` : ""],
    ["Resources", resourcesText(description?.resources)],
    ["Generic resources", (description?.resources?.generic ?? []).map(genericText).join(", ")],
    ["Certificate expires", certificateExpires],
    ["Agent", agentOf(node) === "docker" ? "docker (Swarm mode)" : ""],
    ["Version", description?.engine?.engineVersion ?? ""],
    ["Containers", containersText(engineOf(node))],
    ["Host access", deniesHostAccess(description) ? "disabled (--no-host-access)" : ""],
    ["Encrypted networks", encryptionText(node)],
    ["Disk", diskProblem(node) ?? ""],
    ["Network problems", problems],
    ["Engine labels", labelLines(description?.engine?.labels)],
    ["Plugins", plugins.map(({ type, name }) => `${type}: ${name}`)],
    [
      "Networks",
      node.attachments.map(({ network, addresses }) =>
        `${network?.spec?.annotations?.name ?? network?.id ?? ""} ${addresses.join(" ")}`.trimEnd(),
      ),
    ],
  ];
  return renderSections(sections);
}

function roleText(node: Node): string {
  const role = formatEnum(NodeRole, node.role);
  const desired = formatEnum(NodeRole, node.spec?.desiredRole);
  return role === desired ? role : `${role}, becoming ${desired}`;
}
