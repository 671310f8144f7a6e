/** The page's requests to its server. */
import type { LoginRequest, LoginResponse, Refusal, StreamMessage } from "../protocol.js";
import { store, stored } from "./storage.js";

/** An action may have to wait for an election, or for a registry. */
const TIMEOUT_MS = 60_000;

export class RequestError extends Error {
  /** @param status 0 where the server has not answered */
  constructor(
    message: string,
    readonly status: number,
  ) {
    super(message);
  }
}

async function request(path: string, options: RequestInit): Promise<Response> {
  const key = stored("key");
  const headers = { ...options.headers, ...(key && { authorization: `Bearer ${key}` }) };
  const response = await fetch(path, { ...options, headers }).catch(() => {
    throw new RequestError("the dashboard's server does not answer", 0);
  });
  if (response.ok) return response;
  const refusal: Partial<Refusal> = await response.json().catch(() => ({}));
  throw new RequestError(refusal.message ?? `the server answered with status ${response.status}`, response.status);
}

/** @throws RequestError */
export async function post<Answer>(path: string, body: unknown): Promise<Answer> {
  const response = await request(`/api/${path}`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const text = await response.text();
  return (text === "" ? undefined : JSON.parse(text)) as Answer;
}

/** @throws RequestError */
export async function signIn(token: string): Promise<void> {
  store("key", (await post<LoginResponse>("login", { token } satisfies LoginRequest)).key);
}

/** Forgets the session's key even if the server does not answer: nobody else has it. */
export async function signOut(): Promise<void> {
  await Promise.allSettled([post("logout", {})]);
  store("key", "");
}

/**
 * Yields the messages of a view's stream, those that arrive together in one list. EventSource is not used because it sends no key.
 * @throws RequestError when the stream is refused; other errors when it breaks
 */
export async function* readStream(query: string, signal: AbortSignal): AsyncIterable<readonly StreamMessage[]> {
  const response = await request(`/api/stream${query}`, { signal, cache: "no-store" });
  const reader = response.body!.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop()!;
    yield lines.filter((line) => line.startsWith("data:")).map((line) => JSON.parse(line.slice("data:".length)));
  }
}
