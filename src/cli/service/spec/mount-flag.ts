/** Parses one --mount flag, with the same words as docker. */

import {
  Mount,
  Mount_BindOptions_Propagation as Propagation,
  Mount_Type as Type,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { imageProblem } from "../../../model/images/image-reference.js";
import { IMAGE_VOLUME_DRIVER } from "../../../model/labels/spec-labels.js";
import { UsageError } from "../../failure.js";
import { oneOf, parseSize } from "../../values/amount.js";
import { splitPair } from "../../values/pair.js";

const ALIASES: Readonly<Record<string, string>> = {
  src: "source",
  destination: "target",
  dst: "target",
  ro: "readonly",
};
const KEYS = [
  "type",
  "source",
  "target",
  "readonly",
  "bind-propagation",
  "bind-recursive",
  "bind-nonrecursive",
  "bind-create-src",
  "volume-driver",
  "volume-opt",
  "volume-label",
  "volume-nocopy",
  "volume-subpath",
  "tmpfs-size",
  "tmpfs-mode",
  "image-subpath",
];
const REPEATED = ["volume-opt", "volume-label"];
/** The fields that mean true when they have no value. */
const SWITCHES = ["readonly", "bind-nonrecursive", "bind-create-src", "volume-nocopy"];
const PROPAGATIONS = ["rprivate", "private", "rshared", "shared", "rslave", "slave"] as const;

/**
 * Splits `type=volume,"volume-opt=o=addr=10.0.0.1,rw",target=/data` at its commas. As in CSV, a field in double quotes may contain commas, and `""`
 * stands for a quote in it.
 * @throws UsageError
 */
function splitFields(text: string, flag: string): string[] {
  const fields = [...`${text},`.matchAll(/(?:"((?:[^"]|"")*)"|([^",]*)),/gy)];
  if (fields.reduce((length, [all]) => length + all.length, 0) !== text.length + 1) {
    throw new UsageError(`${flag}: "${text}": quotes must enclose a whole field: "name=value,value"`);
  }
  return fields.map(([, quoted, plain]) => quoted?.replaceAll('""', '"') ?? plain ?? "");
}

/** The fields of one flag by their names. */
class Fields {
  readonly #values = new Map<string, string[]>();

  /** Parses the fields. @throws UsageError */
  constructor(
    readonly text: string,
    readonly flag: string,
  ) {
    for (const field of splitFields(text, flag)) {
      const [name, value] = splitPair(field);
      const key = Object.hasOwn(ALIASES, name) ? ALIASES[name]! : name;
      if (!KEYS.includes(key)) throw this.error(`${name} is not one of ${KEYS.join(", ")}`);
      if (value === undefined && !SWITCHES.includes(key)) throw this.error(`${key} has no value`);
      const values = this.#values.get(key) ?? [];
      if (values.length > 0 && !REPEATED.includes(key)) throw this.error(`${key} is specified twice`);
      this.#values.set(key, [...values, value ?? "true"]);
    }
  }

  value<T>(key: string, parse: (text: string, what: string) => T): T | undefined {
    const text = this.#values.get(key)?.[0];
    return text === undefined ? undefined : parse(text, `${this.flag} ${key}`);
  }

  isOn(key: string): boolean {
    return this.value(key, yesOrNo) ?? false;
  }

  /** Returns the pairs of fields such as `volume-opt=NAME=VALUE`. */
  pairs(key: string): Record<string, string> {
    return Object.fromEntries((this.#values.get(key) ?? []).map(splitPair).map(([name, value = ""]) => [name, value]));
  }

  /** Tells whether a field with this prefix, such as `volume-…`, was given. @throws UsageError when it does not fit the type */
  asksFor(prefix: string, type: string): boolean {
    const key = [...this.#values.keys()].find((one) => one.startsWith(`${prefix}-`));
    if (key && prefix !== type) throw this.error(`${key} is for type=${prefix} only`);
    return key !== undefined;
  }

  error(why: string): UsageError {
    return new UsageError(`${this.flag}: "${this.text}": ${why}`);
  }
}

/** Parses the flag. @throws UsageError */
export function parseMount(text: string, flag: string): Mount {
  const fields = new Fields(text, flag);
  const type = fields.value("type", oneOf("bind", "volume", "tmpfs", "image")) ?? "volume";
  const [ofBind, ofVolume, ofTmpfs] = ["bind", "volume", "tmpfs", "image"].map((one) => fields.asksFor(one, type));
  return Mount.fromPartial({
    type: { bind: Type.BIND, volume: Type.VOLUME, tmpfs: Type.TMPFS, image: Type.VOLUME }[type],
    source: readSource(type, fields),
    target: fields.value("target", absolute) ?? missing(`${flag} target`, text),
    readonly: fields.isOn("readonly"),
    bindOptions: ofBind ? bindOptions(fields) : undefined,
    volumeOptions: type === "image" ? imageOptions(fields) : ofVolume ? volumeOptions(fields) : undefined,
    tmpfsOptions: ofTmpfs
      ? { sizeBytes: fields.value("tmpfs-size", parseSize) ?? 0, mode: fields.value("tmpfs-mode", parseMode) ?? 0 }
      : undefined,
  });
}

function readSource(type: string, fields: Fields): string {
  const source = fields.value("source", String) ?? "";
  if (type === "bind") return fields.value("source", absolute) ?? missing(`${fields.flag} source`, fields.text);
  if (type === "tmpfs" && source !== "") throw fields.error("a tmpfs has no source");
  const why = type === "image" ? imageProblem(source) : undefined;
  if (why !== undefined) throw fields.error(`the source ${why}`);
  if (type === "volume" && source !== "" && !source.includes("{{") && !/^[a-zA-Z0-9][\w.-]*$/.test(source)) {
    throw fields.error(`"${source}" is not a valid volume name; use type=bind for a host directory`);
  }
  return source;
}

function bindOptions(fields: Fields): object {
  const recursive = fields.value("bind-recursive", oneOf("enabled", "disabled", "writable", "readonly"));
  const propagation = fields.value("bind-propagation", oneOf(...PROPAGATIONS));
  if ((recursive === "writable" || recursive === "readonly") && !fields.isOn("readonly")) {
    throw fields.error(`bind-recursive=${recursive} requires readonly`);
  }
  if (recursive === "readonly" && propagation !== "rprivate") {
    throw fields.error("bind-recursive=readonly requires bind-propagation=rprivate");
  }
  return {
    propagation: propagation && Propagation[propagation.toUpperCase() as keyof typeof Propagation],
    nonrecursive: recursive === "disabled" || fields.isOn("bind-nonrecursive"),
    createmountpoint: fields.isOn("bind-create-src"),
    readonlynonrecursive: recursive === "writable",
    readonlyforcerecursive: recursive === "readonly",
  };
}

function volumeOptions(fields: Fields): object {
  const name = fields.value("volume-driver", String) ?? "";
  const options = fields.pairs("volume-opt");
  return {
    nocopy: fields.isOn("volume-nocopy"),
    labels: fields.pairs("volume-label"),
    subpath: fields.value("volume-subpath", String) ?? "",
    driverConfig: name !== "" || Object.keys(options).length > 0 ? { name, options } : undefined,
  };
}

function imageOptions(fields: Fields): object {
  return {
    subpath: fields.value("image-subpath", String) ?? "",
    driverConfig: { name: IMAGE_VOLUME_DRIVER, options: {} },
  };
}

function absolute(path: string, what: string): string {
  const parts = path.slice(1).split("/");
  const isPlain = path.startsWith("/") && !parts.some((part) => part === "" || part === "." || part === "..");
  if (!isPlain || /[\0\n]/.test(path)) {
    throw new UsageError(`${what}: "${path}" must be an absolute path without empty, . or .. components`);
  }
  return path;
}

function missing(what: string, text: string): never {
  throw new UsageError(`${what}: missing in "${text}"`);
}

function yesOrNo(text: string, what: string): boolean {
  if (["true", "1"].includes(text)) return true;
  if (["false", "0"].includes(text)) return false;
  throw new UsageError(`${what}: "${text}" is not true or false`);
}

function parseMode(text: string, what: string): number {
  if (!/^[01]?[0-7]{3}$/.test(text))
    throw new UsageError(`${what}: "${text}" is not a file mode; use octal digits, such as 1777`);
  return Number.parseInt(text, 8);
}
