/** Reads `--filter KEY=VALUE` of volumes, as docker does. */
import type { NodeVolume } from "../../api/generated/tswarm/v1/volumes.js";
import { UsageError } from "../failure.js";
import { splitPair } from "../values/pair.js";

/** @param isDangling by default, whether nothing has the volume mounted */
type Test = (volume: NodeVolume, isDangling?: boolean) => boolean;

const KEYS = ["name", "driver", "label", "dangling"] as const;

/** Reads the filters. Values of name and driver are alternatives, and labels must all match. @throws UsageError */
export function readVolumeFilters(texts: readonly string[]): Test {
  const values = new Map<string, string[]>(KEYS.map((key) => [key, []]));
  for (const text of texts) {
    const [key, value = ""] = splitPair(text);
    const known = values.get(key);
    if (!known || value === "") {
      throw new UsageError(`--filter: "${text}" is not name=, driver=, label= or dangling= with a value`);
    }
    known.push(value);
  }
  const [names, drivers, labels, dangling] = KEYS.map((key) => values.get(key)!) as [
    string[],
    string[],
    string[],
    string[],
  ];
  const isUnused = dangling.map(yesOrNo);
  return (volume, isDangling = volume.users.length === 0) =>
    (names.length === 0 || names.some((part) => volume.name.includes(part))) &&
    (drivers.length === 0 || drivers.includes(volume.driver)) &&
    labels.map(splitPair).every(([key, value]) => hasLabel(volume, key, value)) &&
    isUnused.every((wanted) => wanted === isDangling);
}

function hasLabel({ labels }: NodeVolume, key: string, value: string | undefined): boolean {
  return Object.hasOwn(labels, key) && (value === undefined || labels[key] === value);
}

function yesOrNo(text: string): boolean {
  if (["true", "1"].includes(text)) return true;
  if (["false", "0"].includes(text)) return false;
  throw new UsageError(`--filter: dangling=${text} is not true or false`);
}
