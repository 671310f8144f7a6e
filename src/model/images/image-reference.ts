/**
 * Parses and formats image references by the grammar of github.com/distribution/reference, which Docker follows: `nginx`, `nginx:1.27`,
 * `ghcr.io/owner/app@sha256:…`.
 */

export interface ImageReference {
  /** The registry's domain: "docker.io", "localhost:5000". */
  readonly domain: string;
  /** The repository's path in the registry: "library/nginx". */
  readonly path: string;
  readonly tag?: string;
  /** The digest with its algorithm: "sha256:…". */
  readonly digest?: string;
}

const DEFAULT_DOMAIN = "docker.io";
const LEGACY_DOMAIN = "index.docker.io";
const OFFICIAL = "library/";
const DEFAULT_TAG = "latest";
/** The longest repository name that github.com/distribution/reference accepts. */
const MAX_PATH = 255;

const LABEL = "[a-zA-Z0-9](?:[a-zA-Z0-9-]*[a-zA-Z0-9])?";
const DOMAIN = new RegExp(`^(?:${LABEL}(?:\\.${LABEL})*|\\[[a-fA-F0-9:.]+\\])(?::[0-9]+)?$`);
const COMPONENT = /^[a-z0-9]+(?:(?:[._]|__|-+)[a-z0-9]+)*$/;
const TAG = /^\w[\w.-]{0,127}$/;
/** The number of hexadecimal digits for each digest algorithm that image manifests use. */
const DIGEST_LENGTHS: ReadonlyMap<string, number> = new Map([
  ["sha256", 64],
  ["sha384", 96],
  ["sha512", 128],
]);

/** Parses an image reference. @returns undefined for text that is not a reference; {@link imageProblem} tells the reason */
export function parseImage(text: string): ImageReference | undefined {
  const parsed = parse(text);
  return typeof parsed === "string" ? undefined : parsed;
}

/** Checks an image reference. @returns why the text is not an image reference, as the end of a sentence; undefined when it is one */
export function imageProblem(text: string): string | undefined {
  const parsed = parse(text);
  return typeof parsed === "string" ? parsed : undefined;
}

/** Returns the name that people use, without tag and digest: "nginx", "ghcr.io/owner/app". */
export function familiarName({ domain, path }: ImageReference): string {
  if (domain !== DEFAULT_DOMAIN) return `${domain}/${path}`;
  const official = path.startsWith(OFFICIAL) ? path.slice(OFFICIAL.length) : path;
  return official.includes("/") ? path : official;
}

/** Returns the name that is the same however the reference was written, without tag and digest: "docker.io/library/nginx". */
export function normalizedName({ domain, path }: ImageReference): string {
  return `${domain}/${path}`;
}

/** Formats a reference with the name that people use: "nginx:1.27@sha256:…". */
export function familiarText(image: ImageReference): string {
  return familiarName(image) + suffix(image);
}

/** Formats a reference with its normalized name: "docker.io/library/nginx:1.27@sha256:…". */
export function normalizedText(image: ImageReference): string {
  return normalizedName(image) + suffix(image);
}

/** Adds the tag "latest" to a reference that has neither tag nor digest. */
export function withDefaultTag(image: ImageReference): ImageReference {
  return image.tag === undefined && image.digest === undefined ? { ...image, tag: DEFAULT_TAG } : image;
}

/** Adds the digest that the reference's tag was resolved to: `nginx` becomes `nginx:latest@sha256:…`. A reference that has a digest keeps it. */
export function withDigest(image: ImageReference, digest: string): ImageReference {
  return image.digest === undefined ? { ...withDefaultTag(image), digest } : image;
}

/**
 * Shortens a reference for tables, with as many characters of the digest as of an id: `nginx:1.27@sha256:ab12cd34ef56`. Text that is not a reference
 * stays as it is.
 */
export function shortReference(text: string): string {
  const image = parseImage(text);
  if (!image) return text;
  const digest = image.digest?.replace(/(?<=:.{12}).+$/, "");
  return familiarText({ ...image, digest });
}

/**
 * Tells whether the first word of a command line was meant as an image: it has a tag, a digest or a registry. A program's name or a path is not an
 * image; `owner/app` may be either, and counts as a path.
 */
export function looksLikeImage(word: string): boolean {
  const image = parseImage(word);
  if (!image) return false;
  if (image.tag !== undefined || image.digest !== undefined) return true;
  const domain = word.includes("/") ? word.slice(0, word.indexOf("/")) : "";
  return domain === "localhost" || /:\d+$|\.[a-zA-Z]{2,}$|^\d+(\.\d+){3}$/.test(domain);
}

function suffix({ tag, digest }: ImageReference): string {
  return (tag === undefined ? "" : `:${tag}`) + (digest === undefined ? "" : `@${digest}`);
}

function parse(text: string): ImageReference | string {
  if (text === "") return "is empty";
  if (/^[a-f0-9]{64}$/.test(text)) return "is an image ID, which is local to one engine; use an image name";
  const at = text.indexOf("@");
  const digest = at < 0 ? undefined : text.slice(at + 1);
  const tagged = at < 0 ? text : text.slice(0, at);
  const colon = tagged.indexOf(":", tagged.lastIndexOf("/") + 1);
  const tag = colon < 0 ? undefined : tagged.slice(colon + 1);
  const { domain, path } = splitDomain(colon < 0 ? tagged : tagged.slice(0, colon));
  if (!DOMAIN.test(domain)) return `has an invalid registry: ${JSON.stringify(domain)}`;
  if (path !== path.toLowerCase()) return "has uppercase letters, but a repository name must be lowercase";
  if (!path.split("/").every((component) => COMPONENT.test(component))) return "is not a valid image name";
  if (path.length > MAX_PATH) return `has a name of more than ${MAX_PATH} characters`;
  if (tag !== undefined && !TAG.test(tag)) return `has an invalid tag: ${JSON.stringify(tag)}`;
  if (digest !== undefined && !isDigest(digest)) return `has an invalid digest: ${JSON.stringify(digest)}`;
  return { domain, path, ...(tag !== undefined && { tag }), ...(digest !== undefined && { digest }) };
}

/** The part before the first slash is a registry when it could not be part of a repository's name, or when it is "localhost". */
function splitDomain(name: string): Pick<ImageReference, "domain" | "path"> {
  const slash = name.indexOf("/");
  const first = name.slice(0, Math.max(slash, 0));
  const isDomain = first === "localhost" || /[.:]/.test(first) || first !== first.toLowerCase();
  const domain = !isDomain || first === LEGACY_DOMAIN ? DEFAULT_DOMAIN : first;
  const path = isDomain ? name.slice(slash + 1) : name;
  return { domain, path: domain === DEFAULT_DOMAIN && !path.includes("/") ? OFFICIAL + path : path };
}

function isDigest(text: string): boolean {
  const [algorithm = "", hex = ""] = text.split(":", 2);
  return DIGEST_LENGTHS.get(algorithm) === hex.length && text === `${algorithm}:${hex}` && /^[a-f0-9]+$/.test(hex);
}
