/** What the page and its server exchange, as JSON. The page imports this file, so it has only types. */

/** A view and its parameters: the query of the page's URL, such as `?view=service&id=…&tab=logs`. */
export type Route = Readonly<Record<string, string>>;

/** A viewer changes nothing, and sees no environment values, config contents or volume options. */
export type Role = "viewer" | "operator";

export interface Session {
  readonly name: string;
  readonly role: Role;
  /** Whether an operator may also restore volumes. */
  readonly canRestore?: boolean;
}

/** The messages of `GET /api/stream?ROUTE`, a tab's only long request. Each is the data of one server-sent event. */
export type StreamMessage =
  /** Sent first, when it changes, and at least every 5 s. `stale` says why the data may be out of date; it is empty while the data is live. */
  | { readonly kind: "status"; readonly session: Session; readonly nowMs: number; readonly stale: string }
  /** Replaces the data of one part of the view. */
  | { readonly kind: "part"; readonly name: string; readonly data: unknown }
  /** Appends items, such as log lines, to one part of the view. */
  | { readonly kind: "items"; readonly name: string; readonly items: readonly unknown[] }
  /** Says why a part cannot be shown, until its next data. */
  | { readonly kind: "failure"; readonly name: string; readonly message: string };

export type Action =
  | { readonly kind: "scale"; readonly serviceId: string; readonly replicas: number }
  | { readonly kind: "update-image"; readonly serviceId: string; readonly image: string }
  /** Without a revision, it returns to the previous specification. */
  | {
      readonly kind: "roll-back";
      readonly serviceId: string;
      readonly revision?: number;
      readonly values?: ValueChoice;
    }
  /** Without a release, it returns to the last one that converged before what runs now. */
  | {
      readonly kind: "roll-back-stack";
      readonly stack: string;
      readonly release?: number;
      readonly values?: ValueChoice;
    }
  | { readonly kind: "restart"; readonly serviceId: string }
  | { readonly kind: "drain" | "activate"; readonly nodeId: string }
  | { readonly kind: "run-job"; readonly serviceId: string }
  /** Without a target, these use the one that the volume's labels name, or the only one. */
  | { readonly kind: "back-up"; readonly volume: string; readonly target?: string }
  /** Without the id of a backup, the leader chooses the newest one, unless there is reason to doubt it. */
  | { readonly kind: "restore"; readonly volume: string; readonly target?: string; readonly backup?: string };

/** What a rollback does with the values that a later release has replaced. */
export type ValueChoice = "keep" | "restore";

/** A value of an action that the user picks from a list which only the plan has. */
export interface PlanChoice {
  readonly label: string;
  readonly options: readonly { readonly value: string; readonly text: string }[];
  /** Empty while the user has yet to choose. Such a plan cannot be applied. */
  readonly chosen: string;
}

/** The answer to `POST /api/plan` with an {@link Action}. */
export interface ActionPlan {
  readonly title: string;
  readonly changes: readonly { readonly field: string; readonly before: string; readonly after: string }[];
  /** Whether the effects sum up the changes. They then come first, and the changes are folded. */
  readonly foldsChanges?: boolean;
  readonly choice?: PlanChoice;
  /** The name that the user has to type before the action is applied. */
  readonly confirmation?: string;
  /** What will happen to the tasks, one sentence each. */
  readonly effects: readonly string[];
  readonly warnings: readonly string[];
  /** The command that does the same. */
  readonly command: string;
  /** Names the specification that the plan is based on. */
  readonly basis: string;
}

/** The body of `POST /api/apply`. It is refused with 409 when the specification has changed since the plan. */
export interface ApplyRequest {
  readonly action: Action;
  readonly basis: string;
  /** What the user has typed, for a plan that asks for a confirmation. */
  readonly confirmation?: string;
}

/** The answer to `POST /api/apply`, once the change is stored. */
export interface ApplyResponse {
  readonly warnings: readonly string[];
}

/** The body of `POST /api/login`. A link carries the token as `#token=…`. */
export interface LoginRequest {
  readonly token: string;
}

/**
 * The answer to a login. Every other request under `/api` has the header `Authorization: Bearer KEY`, and is refused with 401 without a valid key. The
 * page keeps the key in localStorage, which belongs to one port; a cookie would go to every port of the host. `POST /api/logout` ends the session.
 */
export interface LoginResponse extends Session {
  readonly key: string;
}

/** The body of every answer with a status of 400 or more. */
export interface Refusal {
  readonly message: string;
}
