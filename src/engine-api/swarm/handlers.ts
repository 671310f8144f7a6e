import { withAuthor } from "../../operations/author.js";
import type { Connection } from "../../operations/connection.js";
import type { ApiCall, ApiReply, Route } from "../route.js";
import { toApiError } from "./api-errors.js";
import { withHiddenValues } from "./reader-connection.js";

/** The connections that handlers use. */
export interface Cluster {
  /** The control API of this node's manager. */
  manager(): Connection;
  /** The API of this node's daemon. */
  node(): Connection;
  /** The socket of this node's Docker Engine, which is asked about its images. */
  readonly engineSocket?: string | undefined;
}

export type Handler = (cluster: Cluster, call: ApiCall) => Promise<ApiReply>;

/** A table of handlers by method and path: `"GET /nodes/{id}"`. */
export type Handlers = Readonly<Record<string, Handler>>;

/** Turns handlers into routes, and converts their errors to those of Docker's daemon. */
export function routesOf(cluster: Cluster, handlers: Handlers): Route[] {
  return Object.entries(handlers).map(([name, handle]) => {
    const [method, path] = name.split(" ") as [Route["method"], string];
    return {
      method,
      path,
      async handle(call) {
        try {
          return await handle(clusterFor(cluster, call), call);
        } catch (error) {
          throw await toApiError(error, () => cluster.node());
        }
      },
    };
  });
}

function clusterFor(cluster: Cluster, { author, isReader }: ApiCall): Cluster {
  if (isReader) return { ...cluster, manager: () => withHiddenValues(cluster.manager()) };
  return author ? { ...cluster, manager: () => withAuthor(cluster.manager(), author) } : cluster;
}
