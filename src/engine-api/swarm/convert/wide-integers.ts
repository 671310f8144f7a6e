/**
 * Keeps the integers beyond 2^53 of a specification. The cluster's messages hold them as a `number`, which cannot be
 * larger without losing digits. So the message gets a stand-in with the same effect, and a label has the exact value, which clients see in its place.
 */
import type { Annotations } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Codec } from "./codec.js";

/** Lists "path=value", separated by commas: "tasktemplate.forceupdate=17671234567890123". Clients of the API do not see the label. */
export const WIDE_INTEGERS_LABEL = "com.tswarm.wide-integers";

const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER);
/** The largest prime below 2^52. */
const PRIME = 2n ** 52n - 47n;

/** Returns the stand-in of an amount or a limit: the nearest safe integer, which is as far out of reach. */
export function clamped(value: bigint): number {
  return Number(value > MAX_SAFE ? MAX_SAFE : value < -MAX_SAFE ? -MAX_SAFE : value);
}

/** Returns the stand-in of a counter, of which only a change matters. Two have the same one only if they differ by a multiple of {@link PRIME}. */
export function folded(value: bigint): number {
  return Number(value > MAX_SAFE ? 2n ** 52n + (value % PRIME) : value);
}

type Annotated = { readonly annotations: Annotations | undefined };

/** Makes the codec of a specification keep its wide integers. */
export function withWideIntegers<M extends Annotated>(codec: Codec<M>): Codec<M> {
  return {
    encode(spec, version) {
      if (spec.annotations?.labels[WIDE_INTEGERS_LABEL] === undefined) return codec.encode(spec, version);
      return widened(codec.encode(withLabel(spec, []), version), spec.annotations);
    },
    decode(json, version, where, stored) {
      const spec = codec.decode(json, version, where, stored);
      const exact = new Map(recorded(stored?.annotations));
      mapNumbers(json, "", (value, path) => (typeof value === "bigint" ? exact.set(path, value) : exact.delete(path)));
      const entries: string[] = [];
      if (exact.size > 0) {
        mapNumbers(codec.encode(spec, version), "", (value, path) => {
          if (standsFor(value, exact.get(path))) entries.push(`${path}=${exact.get(path)}`);
        });
      }
      return withLabel(spec, entries);
    },
  };
}

/** Replaces the stand-ins in a specification's JSON. One that another client has changed since stays. @param where the path of the JSON in lower case */
export function widened(json: unknown, annotations: Annotations | undefined, where = ""): unknown {
  const exact = new Map(recorded(annotations));
  if (exact.size === 0) return json;
  return mapNumbers(json, where, (value, path) => (standsFor(value, exact.get(path)) ? exact.get(path) : value));
}

function standsFor(value: number | bigint, exact: bigint | undefined): boolean {
  return exact !== undefined && (value === clamped(exact) || value === folded(exact));
}

function recorded(annotations: Annotations | undefined): readonly (readonly [string, bigint])[] {
  const text = annotations?.labels[WIDE_INTEGERS_LABEL];
  if (text === undefined) return [];
  return text.split(",").flatMap((entry) => {
    const [, path, digits] = /^([\w.]+)=(-?\d{1,20})$/.exec(entry) ?? [];
    return path === undefined ? [] : [[path, BigInt(digits!)] as const];
  });
}

function withLabel<M extends Annotated>(spec: M, entries: readonly string[]): M {
  const { [WIDE_INTEGERS_LABEL]: _, ...others } = spec.annotations!.labels;
  const labels = entries.length === 0 ? others : { ...others, [WIDE_INTEGERS_LABEL]: entries.join() };
  return { ...spec, annotations: { ...spec.annotations, labels } };
}

/** Replaces each number of a JSON value. Paths are in lower case, since clients write keys in any. */
function mapNumbers(json: unknown, where: string, replace: (value: number | bigint, path: string) => unknown): unknown {
  if (typeof json === "number" || typeof json === "bigint") return replace(json, where);
  if (typeof json !== "object" || json === null) return json;
  const entries = Object.entries(json).map(([key, value]) => {
    const path = `${where === "" ? "" : `${where}.`}${key.toLowerCase()}`;
    return [key, mapNumbers(value, path, replace)] as const;
  });
  return Array.isArray(json) ? entries.map(([, value]) => value) : Object.fromEntries(entries);
}
