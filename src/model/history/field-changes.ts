/** Collects the fields of a specification as text, and compares two such collections. The module is pure. */

import type { Duration } from "../../api/generated/google/protobuf/duration.js";
import type { FieldChange } from "../../api/generated/tswarm/v1/history.js";
import { BACKUP_LABEL } from "../backups/labels.js";
import { isHookLabel } from "../hooks/lifecycle-hooks.js";
import { PRE_START_LABEL } from "../hooks/pre-start.js";
import { isSecretHeader } from "../ingress/http-settings.js";
import { shownField } from "../network/list-text.js";
import { formatDuration } from "../text/duration.js";
import { withoutUrlPasswords } from "../text/url-passwords.js";

type Options = Readonly<Record<string, string>>;

/** Labels whose values hold passwords, such as the users of a proxy's basic authentication. */
const SECRET_LABEL = /passw|secret|token|credential|auth\.users|basic[-_.]?auth|api[-_.]?key|^tswarm\.dashboard/i;

export class Fields {
  readonly #values = new Map<string, string>();
  readonly #hidden = new Set<string>();

  /** Adds a field, unless it is empty, zero or false: protobuf does not tell those from absent ones. */
  set(field: string, value: string | number | boolean | undefined): void {
    if (value) this.#values.set(field, String(value));
  }

  /** Adds a field whose value is compared, and never shown. */
  hide(field: string, value: string): void {
    this.#values.set(field, value);
    this.#hidden.add(field);
  }

  setEach(prefix: string, options: Options = {}): void {
    for (const [key, value] of Object.entries(options)) this.set(`${prefix} ${key}`, value || '""');
  }

  hideEach(prefix: string, options: Options = {}): void {
    for (const [key, value] of Object.entries(options)) this.hide(`${prefix} ${key}`, value);
  }

  setLabels(prefix: string, labels: Options = {}): void {
    for (const [key, value] of Object.entries(labels)) {
      // Pre-start steps and hooks have environment variables, and a dump command logs in to its database.
      if (key === PRE_START_LABEL) this.hide("pre-start", value);
      else if (key === BACKUP_LABEL.dump || key === BACKUP_LABEL.load || isHookLabel(key) || SECRET_LABEL.test(key))
        this.hide(`${prefix} ${key}`, value);
      else if (isSecretHeader(key, value)) this.hide(`${prefix} ${key}`, value);
      else this.set(`${prefix} ${key}`, value || '""');
    }
  }

  setList(field: string, items: readonly string[]): void {
    this.set(field, items.join(", "));
  }

  /** Adds a command line. Words that are empty or contain spaces are quoted. */
  setWords(field: string, words: readonly string[]): void {
    this.set(field, words.map((word) => (/^[^\s"]+$/.test(word) ? word : JSON.stringify(word))).join(" "));
  }

  setDuration(field: string, duration: Duration | undefined): void {
    if (duration) this.set(field, formatDuration(duration));
  }

  /** Lists the fields that differ from the earlier ones: first those that are set now, then the removed ones. */
  since(earlier: Fields = new Fields()): FieldChange[] {
    const changes: FieldChange[] = [];
    const add = (field: string, before = "", after = "") => {
      const hidden = this.#hidden.has(field) || earlier.#hidden.has(field);
      const shown = (value: string, other: string) =>
        hidden ? "" : withoutUrlPasswords(shownField(field, value, other));
      changes.push({ field, before: shown(before, after), after: shown(after, before), hidden });
    };
    for (const [field, value] of this.#values) {
      const before = earlier.#values.get(field);
      if (before !== value) add(field, before, value);
    }
    for (const [field, before] of earlier.#values) if (!this.#values.has(field)) add(field, before);
    return changes;
  }
}
