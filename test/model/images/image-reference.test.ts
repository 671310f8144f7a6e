import test from "ava";
import {
  familiarName,
  familiarText,
  imageProblem,
  looksLikeImage,
  normalizedName,
  normalizedText,
  parseImage,
  shortReference,
  withDefaultTag,
  withDigest,
} from "../../../src/model/images/image-reference.js";

const HEX = "ab12cd34".repeat(8);
const DIGEST = `sha256:${HEX}`;

for (const [text, familiar, normalized] of [
  ["nginx", "nginx", "docker.io/library/nginx"],
  ["library/nginx", "nginx", "docker.io/library/nginx"],
  ["docker.io/nginx", "nginx", "docker.io/library/nginx"],
  ["index.docker.io/library/nginx", "nginx", "docker.io/library/nginx"],
  ["index.docker.io/owner/app", "owner/app", "docker.io/owner/app"],
  ["docker.io/library/a/b", "library/a/b", "docker.io/library/a/b"],
  ["test_com/app", "test_com/app", "docker.io/test_com/app"],
  ["localhost/app", "localhost/app", "localhost/app"],
  ["localhost:5000/a/b", "localhost:5000/a/b", "localhost:5000/a/b"],
  ["HOST/app", "HOST/app", "HOST/app"],
  ["127.0.0.1:5000/app", "127.0.0.1:5000/app", "127.0.0.1:5000/app"],
  ["[fc00::1]:5000/app", "[fc00::1]:5000/app", "[fc00::1]:5000/app"],
  ["ghcr.io/a--b/c__d.e_f", "ghcr.io/a--b/c__d.e_f", "ghcr.io/a--b/c__d.e_f"],
  [`docker.io/${HEX}`, HEX, `docker.io/library/${HEX}`],
] as const) {
  test(`${text} is ${normalized}, ${familiar} to people`, (t) => {
    const image = parseImage(text)!;
    t.is(familiarName(image), familiar);
    t.is(normalizedName(image), normalized);
    const full = parseImage(`${text}:1.27@${DIGEST}`)!;
    t.is(familiarText(full), `${familiar}:1.27@${DIGEST}`);
    t.is(normalizedText(full), `${normalized}:1.27@${DIGEST}`);
    t.is(imageProblem(text), undefined);
  });
}

for (const [text, reason] of [
  ["", /empty/],
  [HEX, /image ID/],
  ["owner/App", /uppercase/],
  ["App", /uppercase/],
  ["-app", /not a valid image name/],
  ["a//b", /not a valid image name/],
  ["a/", /not a valid image name/],
  ["a..b/c", /registry/],
  ["a_.b", /not a valid image name/],
  ["https://example.com/app", /registry: "https:"/],
  ["[fc00::1]", /not a valid image name/],
  ["fc00::1:5000/app", /registry/],
  ["nginx:", /tag: ""/],
  ["nginx:-1", /tag: "-1"/],
  [`nginx:${"a".repeat(129)}`, /tag/],
  ["nginx@sha256:ab12", /digest/],
  [`nginx@sha256:${HEX.toUpperCase()}`, /digest/],
  [`nginx@md5:${HEX}`, /digest/],
  [`nginx@${DIGEST}:x`, /digest/],
  ["a".repeat(250), /255/],
] as const) {
  test(`${text.slice(0, 40) || "nothing"} is no image: ${reason.source}`, (t) => {
    t.is(parseImage(text), undefined);
    t.regex(imageProblem(text) ?? "", reason);
  });
}

test("without a tag the latest is meant, but a digest needs none", (t) => {
  const read = (text: string) => familiarText(withDefaultTag(parseImage(text)!));
  t.deepEqual(["nginx", "nginx:1", `nginx@${DIGEST}`].map(read), ["nginx:latest", "nginx:1", `nginx@${DIGEST}`]);
});

test("a digest is added beside the tag, and never replaces one that was asked for", (t) => {
  const pin = (text: string) => familiarText(withDigest(parseImage(text)!, DIGEST));
  const other = `nginx@sha256:${"0".repeat(64)}`;
  t.deepEqual(["nginx", "nginx:1", other].map(pin), [`nginx:latest@${DIGEST}`, `nginx:1@${DIGEST}`, other]);
});

test("tables show the first digits of a digest", (t) => {
  t.is(
    shortReference(`docker.io/library/nginx:1.27@${DIGEST}`),
    `nginx:1.27@${DIGEST.slice(0, "sha256:".length + 12)}`,
  );
  t.is(shortReference("nginx"), "nginx");
  t.is(shortReference("No Image"), "No Image");
});

for (const word of ["nginx:1.27", "ghcr.io/x/y", `nginx@${DIGEST}`, "localhost/x", "localhost:5000/x", "10.0.0.1/x"]) {
  test(`${word.slice(0, 40)} at the start of a command line was meant as an image`, (t) =>
    t.true(looksLikeImage(word)));
}

for (const word of ["node", "./server", "/usr/bin/x", "python3.11", "bin/server", "conf.d/run", "", "A=1", "../x:1"]) {
  test(`${word || "nothing"} at the start of a command line is no image`, (t) => t.false(looksLikeImage(word)));
}
