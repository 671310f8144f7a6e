/** The gate of `tsctl dashboard`: there is always one valid link, which lets one browser in. */
import { hashOfSecret, newSecret } from "../../model/labels/dashboard-tokens.js";
import type { LoginResponse, Session } from "../protocol.js";
import type { Gate } from "./gate.js";
import { HttpError } from "./http-error.js";

/** With one more, the oldest session ends. */
const MAX_SESSIONS = 100;
const ADVICE = 'open the newest link that "tsctl dashboard" has printed';

export class OneTimeLinks implements Gate {
  readonly #session: Session;
  readonly #onToken: (token: string) => void;
  /** Only hashes are compared, so the time that a comparison takes says nothing about a secret. */
  readonly #keyHashes = new Set<string>();
  #tokenHash: string | undefined;

  /** @param onToken gets the token of each new link */
  constructor(session: Session, onToken: (token: string) => void) {
    this.#session = session;
    this.#onToken = onToken;
  }

  /** Makes a new link, in place of the present one. */
  renew(): void {
    const token = newSecret();
    this.#tokenHash = hashOfSecret(token);
    this.#onToken(token);
  }

  async logIn(token: string): Promise<LoginResponse> {
    if (hashOfSecret(token) !== this.#tokenHash) throw new HttpError(401, `this link was already used: ${ADVICE}`);
    const key = newSecret();
    this.#keyHashes.add(hashOfSecret(key));
    const [oldest] = this.#keyHashes;
    if (this.#keyHashes.size > MAX_SESSIONS) this.#keyHashes.delete(oldest!);
    this.renew();
    return { ...this.#session, key };
  }

  async sessionOf(key: string): Promise<Session> {
    if (!this.#keyHashes.has(hashOfSecret(key))) throw new HttpError(401, `you are not signed in: ${ADVICE}`);
    return this.#session;
  }

  logOut(key: string): void {
    this.#keyHashes.delete(hashOfSecret(key));
  }
}
