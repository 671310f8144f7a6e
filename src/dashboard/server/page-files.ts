/** Serves the files of the page. They are the same for every cluster and hold no data, so they need no key. */
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { getOrAdd } from "../../async/get-or-add.js";
import { acceptsGzip } from "./event-stream.js";
import { HttpError } from "./http-error.js";

const HTML = `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>tswarm</title>
<link rel="icon" href="/icon.svg" type="image/svg+xml">
<link rel="stylesheet" href="/page.css">
<script type="module" src="/page.js"></script>
</head>
<body><noscript>The dashboard needs JavaScript.</noscript></body>
</html>
`;

const ICON = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32" fill="#3b6fd4">
<circle cx="16" cy="8.5" r="6"/><circle cx="7.5" cy="23" r="6"/><circle cx="24.5" cy="23" r="6"/>
</svg>
`;

/** The content type of each path, and its text unless that is a bundle. */
const FILES: ReadonlyMap<string, { readonly type: string; readonly text?: string }> = new Map([
  ["/", { type: "text/html", text: HTML }],
  ["/icon.svg", { type: "image/svg+xml", text: ICON }],
  ["/page.js", { type: "text/javascript" }],
  ["/page.css", { type: "text/css" }],
]);

interface Loaded {
  readonly plain: Buffer;
  readonly compressed: Buffer;
  readonly etag: string;
}

export class PageFiles {
  readonly #folder: string;
  readonly #loaded = new Map<string, Loaded>();

  /** @param folder where the page's bundles are */
  constructor(folder: string) {
    this.#folder = folder;
  }

  /** @throws HttpError for a path that is not one of the files */
  serve(path: string, request: IncomingMessage, response: ServerResponse): void {
    const file = FILES.get(path);
    if (!file) throw new HttpError(404, "page not found");
    const read = () =>
      loaded(file.text === undefined ? readFileSync(join(this.#folder, path)) : Buffer.from(file.text));
    const { plain, compressed, etag } = getOrAdd(this.#loaded, path, read);
    const headers = { "Cache-Control": "no-cache", ETag: etag, Vary: "Accept-Encoding" };
    if (request.headers["if-none-match"] === etag) {
      response.writeHead(304, headers).end();
      return;
    }
    const isCompressed = acceptsGzip(request);
    if (isCompressed) response.setHeader("Content-Encoding", "gzip");
    const body = isCompressed ? compressed : plain;
    response.writeHead(200, {
      ...headers,
      "Content-Type": `${file.type}; charset=utf-8`,
      "Content-Length": body.length,
    });
    response.end(body);
  }
}

function loaded(plain: Buffer): Loaded {
  const etag = `W/"${createHash("sha256").update(plain).digest("base64url").slice(0, 22)}"`;
  return { plain, compressed: gzipSync(plain), etag };
}
