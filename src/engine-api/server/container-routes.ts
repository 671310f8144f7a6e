/** Chooses the routes below `/containers`: with an engine they concern its containers, without one the node's tasks. */
import type { Route } from "../route.js";
import type { EngineProxy } from "./engine-proxy.js";
import { type ServerRoute, TO_ENGINE } from "./server-call.js";

/**
 * Returns the routes below `/containers`: with an engine they concern its containers, without one the node's tasks.
 * @param withEngine routes for a node with an engine, which answers what has no route among them
 * @param withoutEngine routes for a node without one
 */
export function containerRoutes(
  engine: EngineProxy,
  withEngine: readonly ServerRoute[],
  withoutEngine: readonly Route[],
): readonly ServerRoute[] {
  const keyOf = ({ method, path }: Pick<Route, "method" | "path">) => `${method} ${path}`;
  const present = new Map(withEngine.map((route) => [keyOf(route), route]));
  const absent = new Map(withoutEngine.map((route) => [keyOf(route), route]));
  return [...new Map([...absent, ...present])].map(([key, { method, path }]) => ({
    method,
    path,
    async handle(call) {
      const route = engine.isAbsent ? absent.get(key) : present.get(key);
      return route ? route.handle(call) : TO_ENGINE;
    },
  }));
}
