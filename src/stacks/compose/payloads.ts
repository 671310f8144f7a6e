/** Reads secrets and configs: the objects themselves, and the files that services have of them. */

import { posix } from "node:path";
import { type SecretSpec, SecretSpec as SecretSpecCodec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { FileTarget } from "../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../async/attempt.js";
import { SECRETS_FOLDER } from "../../model/process/process-rules.js";
import { compareBytes } from "../../model/text/format.js";
import type { AbsentSecret, PayloadSource } from "../../rollout/stack.js";
import type { Field } from "./field.js";
import { CONFIG, checkKeys, FILE_REFERENCE, SECRET } from "./keys.js";
import type { FolderPayloads } from "./meaning/folder-payloads.js";
import { externalName, type StackNames } from "./names.js";
import { StackFileError } from "./node.js";
import { namedPath, type ProjectReader } from "./project.js";
import type { ComposeWarnings } from "./warnings.js";

export type PayloadKind = "secret" | "config";

/** A secret or config that a service has as a file. */
export interface FileReference {
  /** The name in the cluster. */
  readonly name: string;
  readonly target: { readonly $case: "file"; readonly value: FileTarget };
}

/** The default mode of a secret's or config's file in the Compose specification. */
const READ_BY_ALL = 0o444;
/** The longest name that a manager accepts for a secret or config. */
const MAX_NAME = 64;
/** The largest data that a manager accepts, checked here so that a deployment does not fail halfway. */
const LIMITS = { secret: 500 * 1024 - 1, config: 1000 * 1024 - 1 } as const;
/** A manager stores no empty data, but it does store a template that expands to nothing. */
const EMPTY = { data: Buffer.from('{{""}}'), templating: { name: "golang" } } as const;

function isValid(name: string): boolean {
  return name.length <= MAX_NAME && /^[a-zA-Z0-9](?:[\w.-]*[a-zA-Z0-9])?$/.test(name);
}

/** The secrets or the configs of a stack. */
export class Payloads {
  readonly #kind: PayloadKind;
  readonly #section: Field | undefined;
  readonly #names: StackNames;
  readonly #notes: ComposeWarnings;
  /** The keys of those that services have as files. */
  readonly #used = new Set<string>();
  /** The names of those that services use and that exist already. */
  readonly external = new Set<string>();
  /** Those with `file` that services list, by their names. To Compose they are bind mounts. */
  readonly mounted = new Map<string, PayloadSource>();
  /** Those whose files are absent. Undefined if that is an error. */
  readonly absent: AbsentSecret[] | undefined;

  constructor(
    kind: PayloadKind,
    section: Field | undefined,
    names: StackNames,
    notes: ComposeWarnings,
    allowsAbsent = false,
  ) {
    this.absent = allowsAbsent ? [] : undefined;
    this.#kind = kind;
    this.#section = section;
    this.#names = names;
    this.#notes = notes;
  }

  /** Returns the objects that the files describe, used or not, as Docker creates them. @param except the keys to leave out */
  readAll(reader: ProjectReader, except: readonly string[] = []): SecretSpec[] {
    return (this.#section?.entries() ?? []).flatMap(([key, field]) => {
      checkKeys(field, this.#kind === "secret" ? SECRET : CONFIG, this.#notes, key, `${this.#kind}s.`);
      if (externalName(field, key) !== undefined || except.includes(key)) return [];
      const name = this.#nameOf(key, field);
      if (!isValid(name)) {
        throw field.error(
          `invalid ${this.#kind} name ${name}; use up to ${MAX_NAME} letters, digits, dots, hyphens and underscores`,
        );
      }
      const templating = field.get("template_driver")?.text();
      const driver = field.get("driver")?.text();
      const hasData = driver === undefined && !this.#notesAbsence(key, field, reader);
      const data = hasData ? this.#dataIfNeeded(key, field, reader) : Buffer.alloc(0);
      if (!data) return [];
      return [
        SecretSpecCodec.fromPartial({
          annotations: { name, labels: this.#names.labels(field.get("labels")?.labels()) },
          data,
          templating: templating === undefined ? undefined : { name: templating },
          driver:
            driver === undefined ? undefined : { name: driver, options: field.get("driver_opts")?.labels() ?? {} },
          ...(hasData && data.length === 0 && EMPTY),
        }),
      ];
    });
  }

  /** Reads the files of a service, sorted as Docker sends them: by name. A later reference to the same file replaces an earlier one. */
  readReferences(field: Field | undefined, service: string, folders?: FolderPayloads): FileReference[] {
    const references = new Map<string, FileReference>();
    for (const one of field?.list() ?? []) {
      if (one.isMapping) checkKeys(one, FILE_REFERENCE, this.#notes, service, `${this.#kind}s.`);
      const source = (one.isMapping ? one.get("source") : one)?.text();
      if (source === undefined) throw one.error(`the ${this.#kind} has no source; add "source: NAME"`);
      const get = (key: string) => (one.isMapping ? one.get(key) : undefined);
      const file = {
        name: get("target")?.text() ?? source,
        uid: get("uid")?.text() ?? "0",
        gid: get("gid")?.text() ?? "0",
      };
      const path = this.#section?.get(source)?.get("file");
      const target = posix.resolve(this.#kind === "secret" ? SECRETS_FOLDER : "/", file.name);
      if (path && folders?.takes(path, target)) {
        for (const key of ["uid", "gid", "mode"].filter(get))
          this.#notes.ignore(`${this.#kind}s.${key} of a folder`, service);
        references.delete(target);
        continue;
      }
      const name = this.nameOfUsed(source, one);
      if (path) {
        const own = ["uid", "gid", "mode"].some(get) ? [service] : [];
        const exceptions = [...(this.mounted.get(name)?.exceptions ?? []), ...own];
        this.mounted.set(name, { kind: this.#kind, name, path: namedPath(path.text(), path), exceptions });
      }
      references.set(target, {
        name,
        target: { $case: "file", value: { ...file, mode: this.#modeOf(get("mode"), service) } },
      });
    }
    return [...references.values()].sort((a, b) => compareBytes(a.name, b.name));
  }

  /** Returns the name in the cluster of one that a service uses. */
  nameOfUsed(source: string, field: Field): string {
    const found = this.#section?.child(source);
    if (source === "") throw field.wrong(`is not a valid ${this.#kind} name`);
    if (!found) {
      const section = `${this.#kind}s:`;
      throw field.error(
        `${this.#kind} ${source} is not defined; add "${source}:" under the top-level key "${section}"`,
      );
    }
    this.#used.add(source);
    const external = externalName(found, source);
    if (external !== undefined) this.external.add(external);
    return external ?? this.#nameOf(source, found);
  }

  #nameOf(key: string, field: Field): string {
    const name = field.get("name")?.text() || this.#names.of(key);
    return isValid(name) ? name : this.#names.fit(name);
  }

  #modeOf(field: Field | undefined, service: string): number {
    if (!field) return READ_BY_ALL;
    const { mode, isDoubtful } = field.fileMode();
    if (isDoubtful) {
      const octal = mode.toString(8).padStart(4, "0");
      this.#notes.warn(
        `service ${service}: mode ${mode} is read as a decimal number, which gives the permissions ${octal}; for an octal mode, write 0${mode}`,
      );
    }
    return mode;
  }

  /** Adds one to {@link absent}, if it belongs there. */
  #notesAbsence(key: string, field: Field, reader: ProjectReader): boolean {
    const file = this.absent && field.get("file");
    if (!file || !attempt(() => reader.readNamedOptional(file) === undefined, StackFileError)) return false;
    const path = file.text();
    const refusal = this.#used.has(key)
      ? file.error(`cannot read ${path}: no such file or directory`).message
      : undefined;
    this.absent.push({ key, name: this.#nameOf(key, field), path, refusal });
    return true;
  }

  /** Compose does not miss the file of a secret that no service has, such as one for another profile. */
  #dataIfNeeded(key: string, field: Field, reader: ProjectReader): Buffer | undefined {
    try {
      return this.#data(field, reader);
    } catch (error) {
      if (this.#names.meaning && !this.#used.has(key) && error instanceof StackFileError) return undefined;
      throw error;
    }
  }

  #data(field: Field, reader: ProjectReader): Buffer {
    const data = this.#read(field, reader);
    const limit = LIMITS[this.#kind];
    if (data.length > limit)
      throw field.error(
        `the ${this.#kind} has ${data.length} bytes, more than the limit of ${limit} bytes; make it smaller, or mount the file from a volume instead`,
      );
    if (data.length === 0 && !this.#names.meaning) throw field.error(`the ${this.#kind} must not be empty`);
    return data;
  }

  #read(field: Field, reader: ProjectReader): Buffer {
    const file = field.get("file");
    const variable = field.get("environment");
    const content = field.child("content");
    if (file) return Buffer.from(reader.readNamed(file));
    if (variable) {
      const value = variable.node.source.variables.use(variable.text());
      if (value === undefined) throw variable.error(`the variable ${variable.text()} is not set`);
      return Buffer.from(value);
    }
    if (content) return Buffer.from(content.text());
    throw field.error(
      `the ${this.#kind} has no content; add "file: PATH", or "external: true" if it already exists in the cluster`,
    );
  }
}
