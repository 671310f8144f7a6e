/** Routes that add the cluster's networks to what the engine says of its containers. */
import type { AttachedContainer } from "../../../api/generated/tswarm/v1/attachment.js";
import { type Backends, engineBody } from "../backends.js";
import { type ServerCall, type ServerRoute, TO_ENGINE } from "../server-call.js";
import { type AttachedNetworks, isNamed, versionOf } from "./attached-networks.js";
import { containerToJson, summaryToJson } from "./container-json.js";

type Fields = Readonly<Record<string, unknown>>;

export function viewRoutes({ engine }: Backends, networks: AttachedNetworks): readonly ServerRoute[] {
  return [
    {
      method: "GET",
      path: "/containers/{id}/json",
      async handle(call) {
        const known = await networks.containers();
        if (known.length === 0) return TO_ENGINE;
        const found = (await engineBody<Fields>(engine, call))!;
        const container = known.find(({ containerId }) => containerId === found.Id);
        // The engine's own text may have numbers that JavaScript would round.
        return container ? { status: 200, body: containerToJson(found, container) } : TO_ENGINE;
      },
    },
    {
      method: "GET",
      path: "/containers/json",
      async handle(call) {
        const known = new Map((await networks.containers()).map((one) => [one.containerId, one]));
        if (known.size === 0) return TO_ENGINE;
        const found = await listWith(call, [...known.values()]);
        const shown = found.map((one) => {
          const container = known.get(one.Id as string);
          return container ? summaryToJson(one, container) : one;
        });
        return { status: 200, body: shown };
      },
    },
  ];

  /** Lists containers as the client asked for them. The engine cannot filter by networks that it does not know. */
  async function listWith(call: ServerCall, known: readonly AttachedContainer[]): Promise<readonly Fields[]> {
    const found = (await engineBody<readonly Fields[]>(engine, call)) ?? [];
    const filters = parseFilters(call.query.get("filters"));
    const wanted = filters.network ?? [];
    const on = known.filter((one) =>
      one.networks.some(({ target }) => wanted.some((name) => isNamed(one, target, name))),
    );
    if (on.length === 0) return found;
    const { network: _, ...others } = filters;
    const query = new URLSearchParams(call.query);
    query.set("filters", JSON.stringify({ ...others, id: on.map(({ containerId }) => containerId) }));
    const url = `${versionOf(call)}/containers/json?${query}`;
    const more = (await engineBody<readonly Fields[]>(engine, { ...call, url })) ?? [];
    return [...found, ...more].sort((a, b) => Number(b.Created) - Number(a.Created));
  }
}

/**
 * Parses the parameter `filters`, which is an object of lists or, from old clients, of objects whose keys count. The engine has refused what is neither.
 */
function parseFilters(text: string | null): Readonly<Record<string, readonly string[]>> {
  const filters = JSON.parse(text || "{}") as Readonly<Record<string, readonly string[] | object>>;
  return Object.fromEntries(
    Object.entries(filters).map(([key, value]) => [key, Array.isArray(value) ? value : Object.keys(value)]),
  );
}
