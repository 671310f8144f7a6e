/** Tests messy files: saved on Windows, copied from web pages, or crafted to exhaust the parser. */
import test from "ava";
import { parseDocument } from "yaml";
import { loadFiles, loadText } from "./load-text.js";

/** Returns microseconds. */
function cpuTimeOf(work: () => unknown): number {
  const before = process.cpuUsage();
  work();
  return process.cpuUsage(before).user;
}

const CLEAN = `
services:
  Web:
    image: nginx
    environment: {TEXT: Grüße, TIME: 22:22, ANSWER: yes, NUMBER: 0777}
    ports:
      - 22:22
    read_only: yes
    volumes: ["./data:/data"]
configs:
  text:
    content: |
      one
        two
`;

const SAME: readonly (readonly [how: string, text: string | Uint8Array])[] = [
  ["a byte order mark", `\ufeff${CLEAN}`],
  ["line ends of Windows", CLEAN.replaceAll("\n", "\r\n")],
  ["line ends of old Macs", CLEAN.replaceAll("\n", "\r")],
  ["UTF-16 with a mark", Buffer.from(`\ufeff${CLEAN}`, "utf16le")],
  ["UTF-16 without a mark", Buffer.from(CLEAN, "utf16le")],
  ["UTF-16, big end first", Buffer.from(`\ufeff${CLEAN}`, "utf16le").swap16()],
  ["a path of Windows", CLEAN.replace("./data:", ".\\data:").replaceAll('"', "'")],
  ["a document's marks", `%YAML 1.2\n---${CLEAN}...\n`],
  ["blanks at the ends of lines", CLEAN.replace(/(services:|nginx|ports:)$/gm, "$1 \t ")],
];

for (const [how, text] of SAME) {
  test(`${how} changes nothing`, (t) => t.deepEqual(loadText(text), loadText(CLEAN)));
}

test("a second document is left out, with a warning", (t) => {
  const { warnings, ...stack } = loadText(`${CLEAN}---\nservices: {other: {image: nginx}}`);
  t.deepEqual(warnings, ["web.yaml:15: a second YAML document starts here and is ignored; use one document per file"]);
  t.deepEqual({ ...stack, warnings: [] }, loadText(CLEAN));
  t.deepEqual(loadText(`${CLEAN}---\n`), loadText(CLEAN));
});

const REFUSED: readonly (readonly [how: string, text: string | Uint8Array, message: string | RegExp])[] = [
  [
    "a code page",
    Buffer.from(CLEAN, "latin1"),
    "web.yaml:5: the line is neither UTF-8 nor UTF-16; save the file as UTF-8",
  ],
  ["a fence of Markdown", `\`\`\`yaml${CLEAN}\`\`\``, "web.yaml:1: the line is a Markdown code fence; remove it"],
  [
    "a no-break space",
    CLEAN.replace("image: ", "image:\u00a0"),
    /^web\.yaml:\d: this line or the one above has a non-breaking space, as copied from web pages; use a normal space$/,
  ],
  [
    "a key that is there twice",
    "services:\n  web: {image: a}\n  web: {image: b}",
    "web.yaml:3: services.web: duplicate key; remove one",
  ],
];

for (const [how, text, message] of REFUSED) {
  test(`${how} is refused, and named`, (t) => {
    t.throws(() => loadText(text), { message });
  });
}

const bomb = (first: string, each: (name: string) => string) =>
  Array.from({ length: 12 }, (_, at) => `x-${at}: &a${at} ${at === 0 ? first : each(`*a${at - 1}`)}`).join("\n");
const ten = (text: string) => Array(10).fill(text).join(", ");

const EXPLOSIONS: readonly (readonly [how: string, text: string, message: RegExp])[] = [
  ["aliases of aliases in lists", bomb("[x]", (name) => `[${ten(name)}]`), /more than 20000000 characters/],
  [
    "aliases of aliases in objects",
    bomb("{a: x}", (name) => `{${Array.from({ length: 10 }, (_, at) => `k${at}: ${name}`).join(", ")}}`),
    /more than 20000000 characters/,
  ],
  [
    "a long text, often",
    `x-a: &a ${"x".repeat(500_000)}\nx-b: [${Array(100).fill("*a").join(", ")}]`,
    /more than 20000000/,
  ],
  ["an alias of itself", "x-a: &a [*a]", /anchor &a is not defined above/],
  ["lists in lists", `x: ${"[".repeat(500_000)}`, /nested more than 100 levels deep/],
  ["objects in objects", `x: ${"{a: ".repeat(100_000)}`, /nested more than 100 levels deep/],
  ["entries in entries", `x:\n  ${"- ".repeat(100_000)}a`, /nested more than 100 levels deep/],
  [
    "keys below keys",
    Array.from({ length: 1200 }, (_, at) => `${" ".repeat(at)}a:`).join("\n"),
    /nested more than 100 levels deep/,
  ],
  [
    "defaults in defaults",
    `services: {web: {image: '${"${A:-".repeat(100_000)}'}}`,
    /^web\.yaml:1: services\.web\.image: /,
  ],
];

for (const [how, text, message] of EXPLOSIONS) {
  test(`${how}: a file that explodes is refused at once`, (t) => {
    const refusing = cpuTimeOf(() => t.throws(() => loadText(text), { message }));
    t.true(refusing < 2e6, `refusing took ${refusing} µs`);
  });
}

test("files that include each other are refused", (t) => {
  const files = { "a.yaml": "include: [b.yaml]\nservices: {}", "b.yaml": "include: [a.yaml]\nservices: {}" };
  t.throws(() => loadFiles(files), { message: /more than 20 files include or extend each other/ });
});

test("a file of 1 MB with 2,000 services loads soon", (t) => {
  const service = (at: number) => `
  service-${at}:
    <<: *shared
    image: registry.example.org/team/service-${at}:1.${at}
    command: ["serve", "--port", "8080"]
    environment: {DATABASE_URL: "postgres://shop@db-${at}:5432/shop", NAME: "\${NAME:-service-${at}}"}
    ports: ["${10_000 + at}:80"]
    volumes: [data-${at}:/data]
    deploy:
      replicas: 2
      labels:
        - traefik.http.routers.service-${at}.rule=Host(\`service-${at}.example.org\`)
      resources: {limits: {cpus: "0.5", memory: 64M}}`;
  const numbers = Array.from({ length: 2000 }, (_, at) => at);
  const text = [
    "x-shared: &shared {logging: {driver: json-file, options: {max-size: 10m}}}",
    `services:${numbers.map(service).join("")}`,
    `volumes:\n${numbers.map((at) => `  data-${at}:`).join("\n")}`,
  ].join("\n");
  const file = `${text}\n${"# A comment of the file.\n".repeat(Math.ceil((2 ** 20 - text.length) / 25))}`;
  t.true(file.length >= 2 ** 20);
  // Machines differ in speed and may be busy, so the measure is the CPU time that the parser alone needs.
  const parsing = cpuTimeOf(() => parseDocument(file, { schema: "failsafe", uniqueKeys: false }));
  const loading = cpuTimeOf(() => t.is(loadText(file).services.length, 2000));
  t.true(loading < 3 * parsing, `loading took ${loading} µs, and parsing ${parsing} µs`);
});
