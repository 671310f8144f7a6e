/**
 * Draws whole projects: overrides, `include`, `extends`, profiles, anchors, `!reset` and `!override`.
 * It leaves out what docs/reference/compose.md lists under "Differences from Compose".
 */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are variables of Compose files
import { posix } from "node:path";
import { Draw, SHELL } from "./draw.js";
import { list, mapping, serviceKeys, type Values } from "./service-keys.js";

export interface DrawnProject {
  readonly files: Readonly<Record<string, string>>;
  /** The values of --file. */
  readonly names: readonly string[];
  readonly profiles: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  /** Whether a mistake was put in, for which the project has to be refused. */
  readonly isWrong: boolean;
}

const FOLDERS = [".", "lib", "lib/deep", "parts/a", "parts/b", "parts/c"];
const SERVICES = ["web", "api", "worker"];
/** The keys that Compose lets an override leave without a value, if an earlier file has them. */
const NULLABLE = ["user", "working_dir", "hostname", "restart", "init", "command", "environment", "volumes", "dns"];
const MISTAKES = [
  "{ services: { db: { networks: [nowhere] } } }",
  "{ services: { db: { volumes: ['nowhere:/a'] } } }",
  "{ services: { db: { secrets: [nowhere] } } }",
  "{ services: { db: { env_file: nowhere.env } } }",
  "{ services: { db: { user: '${NOWHERE:?}' } } }",
  "{ services: { db: { usr: a } } }",
  "{ services: { db: { image: !reset null } } }",
  "{ services: { db: { extends: nowhere } } }",
  "{ services: { db: { extends: { file: nowhere.yaml, service: db } } } }",
  "{ services: { db: { extends: cache }, cache: { extends: db } } }",
  "{ include: [nowhere.yaml] }",
  "{ include: [wrong.yaml] }",
  "[]",
];

/**
 * @param isCurrent whether the project is for Compose 5. Debian 13's has fewer keys, and refuses objects that are both
 * included and described
 */
export function drawFiles(seed: number, isCurrent: boolean): DrawnProject {
  return new Project(new Draw(seed), isCurrent).drawAll();
}

const keyOf = (entry: string): string => entry.split(":")[0]!;

class Project implements Values {
  readonly draw: Draw;
  readonly #isCurrent: boolean;
  readonly #files: Record<string, string> = {};
  readonly #env: Record<string, string> = { ...SHELL };
  #dotenv = "PART=root\nDOT=dot\n";
  #count = 100;
  readonly #drawn = new Set<string>();
  /** A project has only some keys, so that its files often meet in the same one. */
  readonly #keys: readonly string[];
  /** The keys that the first file gives each service, and that it still has. */
  readonly #first = new Map<string, readonly string[]>();

  constructor(draw: Draw, isCurrent: boolean) {
    this.draw = draw;
    this.#isCurrent = isCurrent;
    this.#keys = Object.keys(serviceKeys(this, 1, isCurrent)).filter(() => this.#chance(4));
  }

  readonly isNew = (entry: string): boolean => !this.#drawn.has(entry) && Boolean(this.#drawn.add(entry));
  readonly tag = (): string => (this.#chance(8) ? "!override" : "");

  readonly text = (...choices: readonly string[]): string => {
    const text = this.draw.one(choices).replace("#", () => String(this.#count++));
    const name = `V${this.#count++}`;
    const form = this.draw.one(
      text.includes("$") ? ["plain", "default"] : ["plain", "plain", "default", "shell", "file"],
    );
    if (form === "shell") this.#env[name] = text;
    if (form === "file") this.#dotenv += `${name}="${text}"\n`;
    return JSON.stringify(form === "plain" ? text : `\${${name}${form === "default" ? `:-${text}` : ""}}`);
  };

  drawAll(): DrawnProject {
    const { draw } = this;
    for (const folder of FOLDERS) {
      for (const name of ["a", "b"])
        this.#files[`${folder}/${name}.env`] = `A=${name}\nFROM_${name}=${folder}\nDEFAULT=$DOT\n`;
      for (const name of ["a", "b"])
        this.#files[`${folder}/${name}.labels`] = `a=of-file\nin.${folder.replace("/", ".")}.${name}=yes\n`;
      this.#files[`${folder}/payload`] = `of ${folder}`;
    }
    this.#files["parts/a/.env"] = this.#files["parts/c/.env"] = "PART=hidden\nOWN=a\n";
    this.#files["parts/b/other.env"] = "OWN=b\n";
    this.#files["lib/deep/base.yaml"] = `services: { deep: ${this.#service("deep", [])} }`;
    const deep = draw.one([[], ["extends: { file: deep/base.yaml, service: deep }"], ["extends: near"]]);
    this.#files["lib/base.yaml"] =
      `services: { near: ${this.#service("near", [])}, base: ${this.#service("base", deep)} }`;
    const parts = draw.some(["a", "b"]);
    const included = this.#isCurrent ? parts.map((part) => `of-${part}`) : [];
    const own = [...SERVICES, ...draw.some(included)];
    const head = [`include: ${list(parts.map((part) => this.#include(part)))}`, ...this.#objects(true)];
    this.#files["compose.yaml"] = this.#document(".", own, head, included, [
      "db: { image: db }",
      "cache: { image: cache }",
    ]);
    const names = ["compose.yaml", ...draw.some(["compose.override.yaml", "lib/more.yaml"])];
    for (const name of names.slice(1)) {
      const services = draw.some([...SERVICES, ...parts.map((part) => `of-${part}`)]);
      const document = this.#document(".", services, this.#objects(false));
      const isFurther = name === "compose.override.yaml" && this.#chance(4);
      if (isFurther) this.#files["compose.yaml"] += `---\n${document}`;
      this.#files[name] = isFurther || this.#chance(8) ? "# services:\n#   web:\n" : document;
    }
    const isWrong = this.#chance(12);
    if (isWrong) this.#files["wrong.yaml"] = draw.one(MISTAKES);
    const files = { ...this.#files, ".env": this.#dotenv };
    const profiles = draw.some(["debug", "tools"]);
    return { files, names: isWrong ? [...names, "wrong.yaml"] : names, profiles, env: this.#env, isWrong };
  }

  #chance(oneIn: number): boolean {
    return this.draw.one(Array.from({ length: oneIn }, (_, at) => at === 0));
  }

  /** Writes an included project, and returns its entry. */
  #include(part: string): string {
    const folder = `parts/${part}`;
    const isNested = this.#chance(3) && (this.#isCurrent || part === "a");
    if (isNested) this.#files["parts/c/compose.yaml"] ??= this.#document("parts/c", ["of-c"], []);
    const objects = this.#isCurrent ? this.#objects(false) : [];
    const head = [...objects, ...(isNested ? ["include: [../c/compose.yaml]"] : [])];
    const services = [`of-${part}`, ...(this.#isCurrent ? this.draw.some(["of-both"]) : [])];
    this.#files[`${folder}/compose.yaml`] = this.#document(folder, services, head);
    this.#files[`${folder}/more.yaml`] = this.#chance(4) ? "" : this.#document(folder, [`of-${part}`], []);
    const path = this.text(`${folder}/compose.yaml`);
    return this.draw.one([
      path,
      `{ path: [${path}, ${folder}/more.yaml] }`,
      `{ path: ${path}, env_file: parts/b/other.env }`,
      `{ path: ${path}, project_directory: parts/c }`,
    ]);
  }

  /** @param bases the included services that can be extended */
  #document(
    folder: string,
    names: readonly string[],
    head: readonly string[],
    bases: readonly string[] = [],
    more: readonly string[] = [],
  ): string {
    const library = `{ file: ${this.text(posix.relative(folder, "lib/base.yaml"))}, service: ${this.text("base", "near")} }`;
    const shared = this.#entries("common", false);
    const services = names.map((name) => {
      const isOwn = SERVICES.includes(name);
      const wanted =
        this.#chance(3) &&
        this.draw.one([library, ...(isOwn ? ["template", ...bases.map((one) => `{ service: ${one} }`)] : [])]);
      const base = wanted && (wanted === "template" || this.isNew(`base of ${name}`)) ? [`extends: ${wanted}`] : [];
      // An included service may have the anchor too, whose entries would then be repeated.
      const hasAnchor = this.#chance(3) && !base[0]?.includes("{ service:");
      return `${name}: ${this.#service(name, base, hasAnchor ? shared : undefined)}`;
    });
    const template = names.some((name) => SERVICES.includes(name))
      ? [`template: ${this.#service("template", ["image: template"])}`]
      : [];
    const common = `x-${this.#count++}: &common ${mapping(shared)}`;
    const all = [...services, ...template, ...more];
    return [common, ...head, all.length > 0 ? "services:" : "services: {}", ...all.map((line) => `  ${line}`), ""].join(
      "\n",
    );
  }

  /** @param anchor the entries that it gets by a merge key */
  #service(name: string, given: readonly string[], anchor?: readonly string[]): string {
    const hasAnchor = anchor !== undefined;
    const tagged = anchor?.filter((entry) => entry.includes("!")).map(keyOf) ?? [];
    const isFirst = !this.#first.has(name) || name === "of-both";
    const image = isFirst && name !== "template" ? [`image: ${this.text(`${name}:\${OWN:-none}`)}`] : [];
    const entries = this.#entries(name, !hasAnchor).filter(
      (entry) => ![...tagged, ...[...given, ...image].map(keyOf)].includes(keyOf(entry)),
    );
    const reset = entries.filter((entry) => entry.includes("!reset") || entry.endsWith("null")).map(keyOf);
    this.#first.set(
      name,
      (this.#first.get(name) ?? entries.map(keyOf)).filter((key) => !reset.includes(key)),
    );
    return mapping([...(hasAnchor ? ["<<: *common"] : []), ...given, ...image, ...entries]);
  }

  #entries(name: string, mayReset: boolean): readonly string[] {
    const keys = serviceKeys(this, (SERVICES.indexOf(name) + 1) * 1000, this.#isCurrent);
    return this.draw.some(this.#keys.filter((key) => key in keys)).map((key) => {
      if (mayReset && key !== "image" && this.#chance(10))
        return `${key}: !reset ${this.draw.one(["null", "[]", "{}"])}`;
      const mayBeNull = this.#isCurrent && mayReset && SERVICES.includes(name) && NULLABLE.includes(key);
      if (mayBeNull && this.#first.get(name)?.includes(key) && this.#chance(3)) return `${key}: null`;
      const value = keys[key]!();
      return `${key}: ${/^[[{]/.test(value) ? this.tag() : ""} ${value}`;
    });
  }

  /** Draws the networks, volumes, secrets and configs: all of them, or some settings of a few. */
  #objects(isComplete: boolean): readonly string[] {
    const { draw, text } = this;
    const labels = () =>
      draw.one([`labels: [${text("a=#", "b=#")}]`, `labels: { ${draw.one(["a", "b"])}: ${text("#", "$PART-#")} }`]);
    const settings = (...choices: readonly string[]) => {
      const chosen = draw.some(choices);
      return chosen.length > 0 ? `${this.tag()} ${mapping(chosen)}` : draw.one(["{}", ...(isComplete ? ["null"] : [])]);
    };
    const subnet = `{ subnet: ${text("10.8.0.0/24", "10.9.0.0/24")} }`;
    const sections = {
      networks: [
        `front: ${settings(labels(), `attachable: ${text("true", "false")}`)}`,
        `back: ${settings(`name: ${text("one", "two")}`, `ipam: { config: [${subnet}] }`)}`,
        "shared: { external: true }",
      ],
      volumes: [
        `data: ${settings(labels(), `name: ${text("one", "$PART")}`)}`,
        `logs: ${settings("driver: local", `driver_opts: { ${draw.one(["type", "o"])}: ${text("a", "b")} }`)}`,
      ],
      secrets: [`token: { file: ${text("./payload")} }`, `key: { environment: ${text("SET", "DOT")} }`],
      configs: [`page: { file: ${text("payload")} }`, `settings: { content: ${text("a", "b $PART $$c")} }`],
    };
    return Object.entries(sections).flatMap(([section, objects]) => {
      const chosen = isComplete ? objects : draw.some(objects);
      return chosen.length > 0 ? `${section}: ${mapping(chosen)}` : [];
    });
  }
}
