import type { LoginResponse, Session } from "../protocol.js";

/** Decides who may use the dashboard. It throws an HttpError: 401 for a wrong token or key, and 503 while it cannot tell. */
export interface Gate {
  /** Exchanges a token for the key of a session. */
  logIn(token: string): Promise<LoginResponse>;
  /** Is asked for every request, and every second for an open stream. */
  sessionOf(key: string): Promise<Session>;
  logOut(key: string): void;
}
