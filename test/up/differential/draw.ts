/** Draws the variables and commands of a service, from pieces that parsers tend to disagree on. */
import { randomNumbers } from "../../random-numbers.js";

/** The environment of both clients. */
export const SHELL = { SET: "of shell", EMPTY: "" } as const;
export const DOTENV = "SET=hidden\nDOT=of dotenv # note\nexport BOTH=\"$SET+$DOT\"\nHASH='$2y$a#b'\n";

const FORMS = ["SET", "BOTH", "HASH", "NONE", "EMPTY:-d", "EMPTY-d", "SET:+p", "NONE+p", "NONE:-$DOT", "NONE:-a$NONE"];
const BRACES = ["SET:-{a:1}", "NONE:-{a:{b:1}}", "NONE:-{{ t }}", `NONE:-\${EMPTY:-deep}`];
const TEXTS = [
  ...[...FORMS, ...BRACES].map((form) => `\${${form}}`),
  ...["a", "é", " ", "#", " #", "=", ":", "$$", "$$SET", "$DOT", "{{ title }}", "{{.Task.Slot}}", "\\n", "\\\\", "\\."],
];
const PLAIN =
  "1 1.10 0755 089 1e3 0x1F 1_000 1000000.0 0.00001 +5 -7 .5 True FALSE yes 22:22 1.2.3 ~ 123456789012345678901";

export class Draw {
  readonly #random: () => number;

  constructor(seed: number) {
    this.#random = randomNumbers(seed);
  }

  one<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.#random() * choices.length)]!;
  }

  some<T>(choices: readonly T[]): T[] {
    return choices.filter(() => this.#random() < 0.5);
  }

  text(...more: readonly string[]): string {
    return Array.from({ length: this.one([0, 1, 2, 4]) }, () => this.one([...TEXTS, ...more])).join("");
  }

  envFile(): string {
    const lines = this.some(["V1", "V2", "V3", "V4", "V5"]).map((name) => {
      const value = this.one([
        this.text("$V1", "$V3", "$V4", "a'", "\t"),
        `'${this.text("\\'", '"', "\n")}'`,
        `"${this.text('\\"', "\\$", "\\0101", "\n", "$V3")}"`,
      ]);
      return `${this.one(["", "export ", "  "])}${name}${this.one(["=", " = ", ": "])}${value}${this.one(["", " # note"])}`;
    });
    return [...this.some(["# note", "DOT", "NONE"]), ...lines, ""].join(this.one(["\n", "\r\n"]));
  }

  /** Returns the value of `environment` in YAML. */
  environment(): string {
    const names = this.some(["V1", "V2", "V6", "SET"]);
    const value = () => this.one([JSON.stringify(this.text("'", '"', "\n")), this.one(PLAIN.split(" "))]);
    return this.one([
      JSON.stringify(names.map((name) => this.one([name, `${name}=${this.text()}`]))),
      `{ ${names.map((name) => `${name}: ${value()}`).join(", ")} }`,
    ]);
  }

  command(): string | readonly string[] {
    const words = [this.text("\\ ", " $$(a b)", "`a b`"), `'${this.text('"', ";")}'`, `"${this.text('\\"', "|")}"`];
    const all = ["/probe", ...this.some(words), this.one(["", "", "end", "&& b", "2>b", "a;b"])];
    return this.one([all, all.join(" "), all.join("\n")]);
  }
}
